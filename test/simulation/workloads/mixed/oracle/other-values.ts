// Rule 8: what becomes of the values that a write does not replace, if it replaces changes that they share.

import { type Fact, type FieldChange, formOf, ofKind, type Seen } from './facts.ts';
import { type Whole, wholeValues } from './shown.ts';
import { describe, isObject, isWithin, type Value } from './values.ts';

export interface OtherValues {
  readonly folded: readonly Whole[];
  readonly rewritten: readonly Whole[];
}

/** The versions of one value, the winner first. */
type Versions = readonly [Whole, ...Whole[]];

function versionsIn(facts: readonly Fact[], nowMs: number): readonly Versions[] {
  const values = wholeValues(facts, nowMs, false);
  return [...Map.groupBy(values, ({ changes }) => changes).values()] as unknown as Versions[];
}

/** Stored values keep their place, but the changes of each type must be in one value that is written anew. */
function keeping(values: readonly Versions[], saved: Set<Value['type']>, facts: readonly Fact[]): readonly Versions[] {
  return values.filter(([winner]) => {
    const { value, changes, base } = winner;
    const isSaved = changes.length === 0 || saved.has(value.type);
    if (showsChanges(winner, facts)) saved.add(value.type);
    return isSaved && base;
  });
}

/** Whether a value has changes, and its writer had read none of them. */
function showsChanges({ base, changes }: Whole, facts: readonly Fact[]): boolean {
  return (
    changes.length > 0 && !(base && ofKind(changes, 'field').some((change) => formOf(base, facts).past.has(change)))
  );
}

export function othersBesideContent(content: Value | undefined, facts: readonly Fact[], nowMs: number): OtherValues {
  const values = versionsIn(facts, nowMs);
  const named = content && values.flat().find(({ value }) => describe(value) === describe(content));
  const kept = keeping(
    values.filter((versions) => !versions.includes(named!)),
    new Set(),
    facts,
  );
  return {
    folded: kept.map(([winner]) => winner),
    rewritten: values.flatMap((versions) => (kept.includes(versions) ? [] : versions.filter((one) => one !== named))),
  };
}

/** `isBehind` says that the store lacks some of what the client has read. */
export function othersBesideOne(
  seen: Seen,
  isPut: boolean,
  all: readonly Fact[],
  nowMs: number,
  isBehind: boolean,
): OtherValues {
  const isSeen = (fact: Fact) => seen.facts.has(fact);
  const facts = all.filter((fact) => isSeen(fact) || (fact.kind !== 'count' && !isNewRival(fact, seen, all)));
  const isNamed = ([{ base, value }]: Versions) => base === seen.own && (base !== undefined || value.type !== 'text');
  const values = versionsIn(facts, nowMs);
  const [found] = values.filter(isNamed).length === 1 ? values.filter(isNamed) : [];

  const asRead = versionsIn(
    facts.filter((fact) => isSeen(fact) || fact.kind !== 'field'),
    nowMs,
  ).find(isNamed);
  const own = seen.version === undefined ? undefined : asRead?.find(({ version }) => version === seen.version);
  const isSettled =
    !isBehind &&
    ofKind(all, 'value', 'tombstone').every(isSeen) &&
    !ofKind(all, 'field').some(
      (edit) => !isSeen(edit) && (meetsSeenValue(edit, seen, all) || (seen.own && !edit.saw.has(seen.own))),
    ) &&
    versionsIn(all, nowMs).find(isNamed)?.length === 1 &&
    !ofKind(all, 'fold').some(({ of }) => of === seen.own);
  const mayShowMore =
    isBehind &&
    ofKind(found?.[0].changes ?? [], 'field', 'count').some((one) => isSeen(one) && seen.inherited?.has(one));
  const named = !mayShowMore && (seen.version === undefined || own || isSettled) ? found : undefined;
  const stays = ({ loser }: Whole) =>
    own && loser !== own.loser && (own.loser !== undefined || asRead?.some((one) => one.loser === loser));
  const staying = named?.filter(stays) ?? [];
  const hasTurned = named && own && own === asRead?.[0] && staying.length < Math.min(asRead.length, named.length) - 1;
  const versions = hasTurned ? [named[0], ...staying] : staying;
  const isUntouched = ([{ changes }]: Versions) =>
    changes.length > 0 && !ofKind(changes, 'field', 'count').some(isSeen);
  const saved = [...values.filter(isUntouched), ...(named && (isPut || versions.length > 0) ? [named] : [])];
  const others = values.filter(
    (one) => one !== named && (one[0].base || !isUntouched(one) || isSeen(one[0].changes[0]!)),
  );
  const kept = keeping(
    others,
    new Set(saved.filter(([winner]) => showsChanges(winner, facts)).map(([{ value }]) => value.type)),
    facts,
  );
  return {
    folded: kept.map(([winner]) => winner),
    rewritten: [...versions, ...others.filter((one) => !kept.includes(one)).flat()],
  };
}

function meetsSeenValue({ type, path }: FieldChange, seen: Seen, all: readonly Fact[]): boolean {
  return ofKind(all, 'field', 'count').some(
    (one) =>
      seen.facts.has(one) &&
      (one.kind === 'count' || (one.to !== undefined && !isObject(one.to))) &&
      one.type === type &&
      (isWithin(one.path, path) || isWithin(path, one.path)),
  );
}

/** Whether an unseen change competes with seen ones, and hides no stored value that they do not hide. */
function isNewRival(fact: Fact, seen: Seen, all: readonly Fact[]): boolean {
  if (fact.kind !== 'field') return false;
  const rivals = ofKind(all, 'field').filter(
    (one) => seen.facts.has(one) && one.type === fact.type && one.path.join() === fact.path.join(),
  );
  const isHidden = (value: Fact) => !all.includes(value) || rivals.some(({ saw }) => saw.has(value));
  return rivals.length > 0 && [...fact.saw].every(isHidden);
}
