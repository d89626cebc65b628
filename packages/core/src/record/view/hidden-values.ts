// Under last-writer-wins, readers see only the winner of a conflict. The losers stay in the record, *hidden*, until a
// write moves them to the ledger. This file finds them, so that they can be listed or moved.
//
// A put stores a value as a sibling. An edit of a field leaves the sibling alone, and adds a *change* (CRDT entry).
// A `KeyView` applies the changes to the siblings, and a `WholeValue` is one serialized result. There are three kinds
// of hidden value:
// - Losing siblings, from concurrent puts.
// - Losing *versions* of an object, from concurrent writes of a field. Stores A and B set `size` to 1 and 2, and B
//   wins. The whole object with `size` 1 is then A's losing version, and has the dot of A's change.
// - Values made by *late changes*, which arrived after the write that replaced them (`late-changes.ts`).
//
// The ledger keeps one value per dot, but a version is computed, and may share its dot with other content. Much of this
// file makes sure that each loser still enters the ledger, and only once.

import { sameBytes } from '../../base/bytes.ts';
import { sameDot } from '../causality/dot.ts';
import { nextTimeMs } from '../causality/hybrid-clock.ts';
import { isLive, type LedgerEntry } from '../entries/record.ts';
import { digestOfJson, NO_DIGEST } from '../values/digests.ts';
import { buildFieldPath } from '../values/paths.ts';
import { readStoredFields } from '../values/stored-fields.ts';
import type { KeyView, StoredValue, VisibleValue } from './key-view.ts';
import { isMainLosingVersionOf } from './losing-version.ts';
import { versionPreferringPut, type WholeValue, wholeValuesOf, winningVersionOf } from './whole-values.ts';

/** A list of fields, each as the names that lead to it, such as `['address', 'city']`. */
type Fields = readonly (readonly string[])[];

/** The live values that readers do not see under last-writer-wins, except those already in the record's ledger. */
export function hiddenValues(key: KeyView): readonly WholeValue[] {
  return [...losersOf(key), ...hiddenSiblings(key), ...valuesFromLateChanges(key)];
}

/**
 * The values that the key would have if its late changes were applied, and that have the dot of such a change. The
 * write that replaced the changes could not move these values to the ledger, because its store did not have them yet.
 */
export function valuesFromLateChanges(key: KeyView): readonly WholeValue[] {
  const { lateChanges } = key.parts;
  if (lateChanges.length === 0) return [];
  const allValues = wholeValuesOf(key.withLateChanges());
  const values = [...winnerWithLateChanges(key, allValues), ...allValues].filter(({ dot }) =>
    lateChanges.some((change) => sameDot(change.dot, dot)),
  );
  // A winning and a losing version can share a dot, and only one fits in the ledger. Keep the losing version, which
  // comes later in the list, because no client can have read it.
  return values.filter((value) => value === values.findLast(({ dot }) => sameDot(dot, value.dot)));
}

/**
 * The winner with the late changes applied, or nothing if they make no difference or no put stored it (`sources`).
 * `withLate` has this value under the put's dot, so it is given the dot of a late change that no other value uses. The
 * ledger needs it because the changes may have lost a conflict before any client read them.
 */
function winnerWithLateChanges(
  { values: [winner], parts }: KeyView,
  withLate: readonly WholeValue[],
): readonly WholeValue[] {
  const winnerWithLate = winner?.sources[0] && withLate.find(({ dot }) => sameDot(dot, winner.dot));
  const change = parts.lateChanges.find(
    (one) => one.kind === 'field' && !withLate.some(({ dot }) => sameDot(dot, one.dot)),
  );
  if (!winnerWithLate || !change || sameBytes(winnerWithLate.body, winningVersionOf(winner).body)) return [];
  return [{ ...winnerWithLate, dot: change.dot, timeMs: change.timeMs, writer: change.dot.store }];
}

/**
 * The values of the view after the winner, such as the losing versions of an object. Losing siblings are not part of a
 * last-writer-wins view: see `hiddenSiblings`. A loser that `needsNewDot` is left out if the ledger has its content
 * already, or each write would add it again under yet another dot.
 */
export function losersOf(key: KeyView, allValues = wholeValuesOf(key)): readonly WholeValue[] {
  return allValues.slice(1).filter((loser) => !needsNewDot(key, loser) || !isInLedger(key, loser, allValues));
}

/**
 * Whether a losing version must enter the ledger under a new dot, because its own may also stand for other content:
 * - It is a put's version: the put wrote `size` 1, and lost to a change. The put's dot identifies the winning version,
 *   so the losing one has borrowed the dot of that change.
 * - It is not the *main* version of its store, but an extra one for a conflict in a nested object (`losing-version.ts`).
 * - One of its losing fields is a nested object (`hasLostObject`), whose members can come from several writes.
 * - The ledger has a different write under this dot, as in records that releases up to 0.5.0 wrote.
 */
export function needsNewDot({ record }: KeyView, { version, dot, timeMs }: WholeValue): boolean {
  if (!version) return false;
  if (!isMainLosingVersionOf(dot.store, version.loser) || version.hasLostObject) return true;
  return record.ledger.some(({ sibling }) => sameDot(sibling.dot, dot) && sibling.timeMs !== timeMs);
}

/** Whether an earlier write has copied this losing version to the ledger, judged by the fields in conflict. */
function isInLedger(key: KeyView, loser: WholeValue, allValues: readonly WholeValue[]): boolean {
  // All versions of one object have the same `baseDot`, and the winning one comes first.
  const winner = allValues.find(
    ({ version }) => version && loser.version && sameDot(version.baseDot, loser.version.baseDot),
  );
  if (!winner?.conflicts || winner === loser || ledgerEntriesWithSameTime(key, loser).length === 0) return false;
  return !hasUnpreservedContent(key, loser, winner, winner.conflicts);
}

/**
 * Whether `loser` has the only copy of some content in these fields: the content is neither in the winner, nor in a
 * ledger entry that an earlier write made for the same loser.
 */
export function hasUnpreservedContent(key: KeyView, loser: WholeValue, winner: WholeValue, fields: Fields): boolean {
  const [winnerDigests, loserDigests] = [digestsOfFields(key, winner, fields), digestsOfFields(key, loser, fields)];
  const survivingDigests = [
    winnerDigests,
    ...ledgerEntriesWithSameTime(key, loser).map(({ sibling }) => digestsOfFields(key, sibling as StoredValue, fields)),
  ];
  // `NO_DIGEST` means that the loser lacks the field, so it has no content there to preserve.
  return !survivingDigests.some((digests) =>
    loserDigests.every((digest, at) => [NO_DIGEST, winnerDigests[at], digests[at]].includes(digest)),
  );
}

/**
 * The ledger entries that may be earlier copies of a value, and that will survive the next write. A copy can have a new
 * dot, so it is recognized by its timestamp.
 */
function ledgerEntriesWithSameTime(
  { record, viewOptions: { nowMs } }: KeyView,
  { timeMs }: WholeValue,
): readonly LedgerEntry[] {
  const unexpiredEntries = record.ledger.filter(({ keepUntilMs }) => keepUntilMs > nextTimeMs(nowMs, record));
  return unexpiredEntries.filter(({ sibling }) => sibling.timeMs === timeMs && isLive(sibling, nowMs));
}

function digestsOfFields(key: KeyView, value: StoredValue, fields: Fields): readonly number[] {
  const object = key.objectOf({ ...value, writer: value.dot.store, sources: [value] });
  if (typeof object !== 'object') return [];
  const paths = fields.map((names) => buildFieldPath(object.type, names));
  const jsonByPath = readStoredFields(object, paths);
  return paths.map((path) => digestOfJson(jsonByPath.get(path)));
}

/**
 * The losing siblings, with their changes applied. Each stands for its put: it has the put's timestamp, and the put's
 * content in any field where a change conflicts with the put.
 */
export function hiddenSiblings(key: KeyView): readonly WholeValue[] {
  if (key.parts.siblings.length < 2) return [];
  // The `sources` of a value are the siblings that it is built from. `withLosers` also has values for the losing ones.
  const visibleSiblings = key.values.flatMap(({ sources }) => sources);
  const isHidden = ({ sources: [source] }: VisibleValue): boolean =>
    source !== undefined && !visibleSiblings.some(({ dot }) => sameDot(dot, source.dot));
  const hidden = key.withLosers().values.filter(isHidden);
  return hidden.map((one) => ({ ...versionPreferringPut(one), timeMs: (one.sources[0] as StoredValue).timeMs }));
}
