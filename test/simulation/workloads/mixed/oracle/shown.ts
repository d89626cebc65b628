import {
  type Count,
  type Fact,
  formOf,
  type Incarnation,
  latestFirst,
  ofKind,
  type Stamp,
  sumOf,
  type Written,
} from './facts.ts';
import { decideObject, givesValue } from './fields.ts';
import { isAbsent, NEVER, numberIn, type Shown, text, type Value } from './values.ts';

/** A value that a key shows, with the facts that it is made of. */
export interface Whole extends Shown {
  readonly base: Written | undefined;
  readonly changes: readonly Fact[];
  /** The party that has lost fields, if this is its version. */
  readonly loser?: string | undefined;
  /** What it has in the fields that are in conflict, if there are any. */
  readonly version?: string | undefined;
  /** The conflicts that its PUT wins. Only the winning version of a value has them. */
  readonly wonByPut?: readonly string[];
  /** The value if its PUT wins wherever it competes. Only the winning version of a value has it. */
  readonly asPut?: () => Value;
}

/** The versions of one value, which stay together when the values are ordered. */
interface Group {
  readonly order: number;
  readonly versions: readonly [Whole, ...Whole[]];
}

const LAST = -1;

/** The values that count. Where the last writer wins, that is the first sibling, unless it is a tombstone. */
export function heldValues(facts: readonly Fact[], isLww: boolean): readonly Written[] {
  return ofKind(ofKind(facts, 'value', 'tombstone').slice(0, isLww ? 1 : undefined), 'value');
}

/** The losers that have seen more than the last writer and `known` together. */
export function losersAheadOf(known: ReadonlySet<Fact>, facts: readonly Fact[]): readonly Written[] {
  const [winner, ...losers] = ofKind(facts, 'value', 'tombstone');
  return ofKind(losers, 'value').filter(({ past }) => !past.isSubsetOf(known.union(winner?.past ?? known)));
}

/** Rule 9: an incarnation that showed nothing when the next one began is over. */
export function presentIncarnation(facts: readonly Fact[]): Incarnation {
  const incarnations = facts
    .filter((fact) => fact.kind !== 'fold' && !('path' in fact && fact.type))
    .map(({ incarnation }) => incarnation);
  const isApart = (atMs: number) => !incarnations.some(([firstMs, lastMs]) => firstMs < atMs && atMs <= lastMs);
  const [first = 0, ...later] = [...new Set(incarnations.map(([firstMs]) => firstMs))]
    .filter(isApart)
    .sort((a, b) => a - b);
  const sinceMs = later.reduce((fromMs, nextMs) => {
    const old = facts.filter(
      ({ kind, incarnation }) => kind === 'fold' || (incarnation[1] >= fromMs && incarnation[0] < nextMs),
    );
    // A hash or set that was written whole keeps its incarnation going, even without entries.
    const hasValue = ofKind(old, 'value').some((value) => endOfValue(value, old) > nextMs);
    return hasValue || [false, true].some((isLww) => valuesOfIncarnation(old, nextMs, isLww).length > 0)
      ? fromMs
      : nextMs;
  }, first);
  return [sinceMs, Math.max(0, ...incarnations.map(([, lastMs]) => lastMs))];
}

/** All whole values that these standing facts make, the winner first. Under `lww` readers get only the first. */
export function wholeValues(
  facts: readonly Fact[],
  nowMs: number,
  isLww: boolean,
  hidesLate = isLww,
): readonly Whole[] {
  const [sinceMs] = presentIncarnation(facts);
  const replacers = hidesLate ? [...ofKind(facts, 'tombstone'), ...losersAheadOf(new Set(), facts)] : [];
  // The last writer wins whatever its incarnation is, so a former sibling still hides earlier ones.
  const present = facts.flatMap((fact): Fact[] => {
    // Rule 7: the edits of fields that a delete or a loser has seen do not show, even if they arrive after it.
    if ((fact.kind === 'field' || fact.kind === 'stamp') && replacers.some(({ past }) => past?.has(fact))) return [];
    if (fact.kind === 'fold' || fact.incarnation[1] >= sinceMs) return [fact];
    return fact.kind === 'value' || fact.kind === 'tombstone' ? [{ ...fact, kind: 'tombstone', endMs: NEVER }] : [];
  });
  return valuesOfIncarnation(present, nowMs, isLww);
}

function ttlsThatCount(facts: readonly Fact[]) {
  const ttls = ofKind(facts, 'ttl');
  const named = ttls.filter(({ isImplied }) => !isImplied);
  return named.length > 0 ? named : ttls;
}

function longest(facts: readonly { readonly endMs: number }[]): number {
  return Math.max(...facts.map(({ endMs }) => endMs));
}

/** Rule 6 for a value. */
function endOfValue(value: Written, facts: readonly Fact[]): number {
  const ttls = ofKind(facts, 'ttl').filter(({ isImplied }) => !isImplied);
  return longest(ttls.some(({ saw }) => saw.has(value)) ? ttls : [formOf(value, facts), ...ttls]);
}

/** Rule 6 for the counts of the key, or for the creations of one type. */
function endOfChanges(changes: readonly (Count | Stamp)[], facts: readonly Fact[], isLww: boolean): number {
  const held = heldValues(facts, isLww);
  if (held.length > 0) return Math.max(...held.map((value) => endOfValue(value, facts)));
  const ttls = ttlsThatCount(facts);
  if (ttls.length > 0) return longest(ttls);
  const deletedEndMs = longest(ofKind(facts, 'tombstone').filter(({ endMs }) => endMs !== NEVER));
  if (Number.isFinite(deletedEndMs)) return deletedEndMs;
  return longest(changes.filter((change) => change === changes.find(({ store }) => store === change.store)));
}

function rootCounts(facts: readonly Fact[]): readonly Count[] {
  return ofKind(facts, 'count').filter(({ type }) => type === undefined);
}

/** Rules 5 to 7. */
function valuesOfIncarnation(facts: readonly Fact[], nowMs: number, isLww: boolean): readonly Whole[] {
  const isLive = ({ versions: [first] }: Group) => first.endMs > nowMs && !isAbsent(first.value);
  const held = heldValues(facts, isLww);
  const counts = rootCounts(facts);
  const countsEndMs = endOfChanges(counts, facts, isLww);
  const live = held
    .map((value) => withChanges(value, formOf(value, facts).value, facts, endOfValue(value, facts)))
    .filter(isLive);
  const own: Group[] = [];
  if (counts.length > 0 && live.every(({ versions }) => numberIn(versions[0].value) === undefined))
    own.push(withChanges(undefined, text(0), facts, countsEndMs));
  for (const type of ['json', 'hash', 'set'] as const) {
    if (held.some(({ value }) => value.type === type)) continue;
    const creations = ofKind(facts, 'stamp').filter((stamp) => stamp.type === type && stamp.creates);
    const object = withChanges(undefined, { type, fields: {} }, facts, endOfChanges(creations, facts, isLww));
    const hasFields = ofKind(object.versions[0].changes, 'field', 'count').some(givesValue);
    if (creations.length > 0) own.push(object);
    else if (hasFields && live.length > 0) own.push({ ...object, order: LAST });
  }
  return [...live, ...own.filter(isLive)].sort(latestFirst).flatMap(({ versions }) => versions);
}

function withChanges(base: Written | undefined, value: Value, facts: readonly Fact[], endMs: number): Group {
  const orderOf = (changes: readonly Fact[]) => Math.max(base?.order ?? LAST, changes[0]?.order ?? LAST);
  if (value.type === 'text') {
    const number = numberIn(value);
    const changes = number === undefined ? [] : rootCounts(facts);
    const sum = changes.length > 0 ? text((number ?? 0) + sumOf(changes)) : value;
    return { order: orderOf(changes), versions: [{ value: sum, endMs, base, changes, asPut: () => sum }] };
  }
  const { type } = value;
  const changes = ofKind(facts, 'field', 'count', 'stamp').filter((change) => change.type === type);
  const { versions, losers, names, conflicts, wonByPut, asPut } = decideObject(
    type,
    base,
    base && formOf(base, facts),
    ofKind(changes, 'field', 'count'),
  );
  const [first, ...others] = versions.map(
    (fields, at): Whole => ({
      value: { type, fields },
      endMs,
      base,
      changes,
      loser: losers[at - 1],
      version: names[at] || undefined,
    }),
  );
  return {
    order: orderOf(changes),
    versions: [{ ...(first as Whole), conflicts, wonByPut, asPut: () => ({ type, fields: asPut() }) }, ...others],
  };
}

/** What readers get. */
export function shownValues(facts: readonly Fact[], nowMs: number, isLww: boolean): readonly Whole[] {
  const values = wholeValues(facts, nowMs, isLww);
  return isLww ? values.slice(0, 1).map((winner) => ({ ...winner, conflicts: undefined })) : values;
}

/** The live siblings that lose where the last writer wins, each with the changes applied. */
export function hiddenValues(facts: readonly Fact[], nowMs: number): readonly Whole[] {
  const [winner] = heldValues(facts, true);
  const values = wholeValues(facts, nowMs, false).filter(({ base }) => base && base !== winner);
  return values.flatMap((one) => (one.asPut ? { ...one, value: one.asPut() } : []));
}

/** When the key ends, or has ended. */
export function endOfKey(facts: readonly Fact[], nowMs: number, isLww: boolean): number {
  const [winner] = wholeValues(facts, nowMs, isLww);
  if (winner) {
    const ttls = ofKind(facts, 'ttl').filter(({ incarnation }) => incarnation[1] >= presentIncarnation(facts)[0]);
    const ending = ttls.every(({ isImplied }) => isImplied) ? ttls.filter(({ endMs }) => endMs !== NEVER) : [];
    return winner.endMs === NEVER && !winner.base && ending.length > 0 ? longest(ending) : winner.endMs;
  }
  const ended = [...wholeValues(facts, 0, false, isLww), ...wholeValues(facts, 0, true, isLww)];
  if (ended.length > 0 || !isLww) return ended.length > 0 ? longest(ended) : NEVER;
  // Where the last writer wins, a deleted key can be deleted again, and keeps its end.
  const [sinceMs] = presentIncarnation(facts);
  const present = ofKind(facts, 'ttl', 'tombstone').filter(({ incarnation }) => incarnation[1] >= sinceMs);
  const endMs = endOfChanges([], present, isLww);
  return endMs > 0 ? endMs : NEVER;
}
