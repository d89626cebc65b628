import { type Count, type Fact, latestFirst, ofKind, type Stamp, sumOf, type Written } from './facts.ts';
import { decideObject, givesValue } from './fields.ts';
import { isAbsent, NEVER, numberIn, type Shown, text, type Value } from './values.ts';

/** A value that a key shows, with the facts that it is made of. */
export interface Whole extends Shown {
  readonly base: Written | undefined;
  readonly changes: readonly Fact[];
}

/** The versions of one value, which stay together when the values are ordered. */
interface Group {
  readonly order: number;
  readonly versions: readonly [Whole, ...Whole[]];
}

const LAST = -1;

/**
 * The values that count. Where the last writer wins, that is the first sibling, unless it is a tombstone. A value that had ended before the
 * key was created anew does not count.
 */
function heldValues(facts: readonly Fact[], isLww: boolean): readonly Written[] {
  const [latest] = lifetimesThatCount(facts);
  const createdAtMs = latest?.isImplied ? latest.writtenAtMs : 0;
  const values = ofKind(ofKind(facts, 'value', 'tombstone').slice(0, isLww ? 1 : undefined), 'value');
  return values.filter(({ endMs }) => endMs > createdAtMs);
}

function lifetimesThatCount(facts: readonly Fact[]) {
  const lifetimes = ofKind(facts, 'lifetime');
  const named = lifetimes.filter(({ isImplied }) => !isImplied);
  return named.length > 0 ? named : lifetimes;
}

function longest(facts: readonly { readonly endMs: number }[]): number {
  return Math.max(...facts.map(({ endMs }) => endMs));
}

/** Rule 6 for a value. */
function endOfValue(value: Written, facts: readonly Fact[]): number {
  const lifetimes = ofKind(facts, 'lifetime').filter(({ isImplied }) => !isImplied);
  return longest(lifetimes.some(({ saw }) => saw.has(value)) ? lifetimes : [value, ...lifetimes]);
}

/** Rule 6 for the counts of the key, or for the creations of one type. */
function endOfChanges(changes: readonly (Count | Stamp)[], facts: readonly Fact[], isLww: boolean): number {
  const held = heldValues(facts, isLww);
  if (held.length > 0) return Math.max(...held.map((value) => endOfValue(value, facts)));
  const lifetimes = lifetimesThatCount(facts);
  if (lifetimes.length > 0) return longest(lifetimes);
  const deletedEndMs = longest(ofKind(facts, 'tombstone'));
  if (Number.isFinite(deletedEndMs)) return deletedEndMs;
  return longest(changes.filter((change) => change === changes.find(({ store }) => store === change.store)));
}

function rootCounts(facts: readonly Fact[]): readonly Count[] {
  return ofKind(facts, 'count').filter(({ type }) => type === undefined);
}

/** Rules 5 to 7: all whole values that these standing facts make, the winner first. Under `lww` readers get only the first. */
export function wholeValues(facts: readonly Fact[], nowMs: number, isLww: boolean): readonly Whole[] {
  const isLive = ({ versions: [first] }: Group) => first.endMs > nowMs && !isAbsent(first.value);
  const held = heldValues(facts, isLww);
  const counts = rootCounts(facts);
  const countsEndMs = endOfChanges(counts, facts, isLww);
  const live = held.map((value) => withChanges(value, value.value, facts, endOfValue(value, facts))).filter(isLive);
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
    return { order: orderOf(changes), versions: [{ value: sum, endMs, base, changes }] };
  }
  const { type } = value;
  const changes = ofKind(facts, 'field', 'count', 'stamp').filter((change) => change.type === type);
  const { versions, conflicts } = decideObject(type, base, ofKind(changes, 'field', 'count'));
  const [first, ...others] = versions.map((fields): Whole => ({ value: { type, fields }, endMs, base, changes }));
  return { order: orderOf(changes), versions: [{ ...(first as Whole), conflicts }, ...others] };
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
  return values.filter((value) => value === values.find(({ base }) => base === value.base));
}

/** When the key ends, or has ended. */
export function endOfKey(facts: readonly Fact[], nowMs: number, isLww: boolean): number {
  const [winner] = wholeValues(facts, nowMs, isLww);
  if (winner) return winner.endMs;
  const ended = [...wholeValues(facts, 0, false), ...wholeValues(facts, 0, true)];
  return ended.length > 0 ? longest(ended) : NEVER;
}
