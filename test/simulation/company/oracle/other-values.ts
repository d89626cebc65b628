// Rule 8: what becomes of the values that a write does not replace, if it replaces changes that they share.

import { type Fact, ofKind, type Seen } from './facts.ts';
import { type Whole, wholeValues } from './shown.ts';
import { describe, type Value } from './values.ts';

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
function keeping(values: readonly Versions[], saved: Set<Value['type']>): readonly Versions[] {
  return values.filter(([{ value, changes, base }]) => {
    const isSaved = changes.length === 0 || saved.has(value.type);
    if (changes.length > 0) saved.add(value.type);
    return isSaved && base;
  });
}

export function othersBesideContent(content: Value, facts: readonly Fact[], nowMs: number): OtherValues {
  const values = versionsIn(facts, nowMs);
  const named = values.flat().find(({ value }) => describe(value) === describe(content));
  const kept = keeping(
    values.filter((versions) => !versions.includes(named!)),
    new Set(),
  );
  return {
    folded: kept.map(([winner]) => winner),
    rewritten: values.flatMap((versions) => (kept.includes(versions) ? [] : versions.filter((one) => one !== named))),
  };
}

export function othersBesideOne(seen: Seen, isPut: boolean, all: readonly Fact[], nowMs: number): OtherValues {
  const isSeen = (fact: Fact) => seen.facts.has(fact);
  const fieldOf = (fact: Fact) => fact.kind === 'field' && [fact.type, ...fact.path].join();
  const seenFields = new Set(ofKind(all, 'field').filter(isSeen).map(fieldOf));
  const facts = all.filter((fact) => isSeen(fact) || (fact.kind !== 'count' && !seenFields.has(fieldOf(fact))));
  const isNamed = ([{ base, value }]: Versions) => base === seen.own && (base !== undefined || value.type !== 'text');
  const values = versionsIn(facts, nowMs);
  const [named] = values.filter(isNamed).length === 1 ? values.filter(isNamed) : [];

  const asRead = versionsIn(
    facts.filter((fact) => isSeen(fact) || fact.kind !== 'field'),
    nowMs,
  ).find(isNamed);
  const losers = named?.slice(1).filter(({ loser }) => asRead?.some((one) => one.loser === loser)) ?? [];
  const isUntouched = ([{ changes }]: Versions) =>
    changes.length > 0 && !ofKind(changes, 'field', 'count').some(isSeen);
  const saved = [...values.filter(isUntouched), ...(named && (isPut || losers.length > 0) ? [named] : [])];
  const others = values.filter(
    (one) => one !== named && (one[0].base || !isUntouched(one) || isSeen(one[0].changes[0]!)),
  );
  const kept = keeping(
    others,
    new Set(saved.filter(([{ changes }]) => changes.length > 0).map(([{ value }]) => value.type)),
  );
  return {
    folded: kept.map(([winner]) => winner),
    rewritten: [...losers, ...others.filter((one) => !kept.includes(one)).flat()],
  };
}
