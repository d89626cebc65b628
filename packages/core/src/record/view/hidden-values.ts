// Finds hidden values: values that have lost a conflict under last-writer-wins, and that no write has moved to the ledger yet.
// There are three kinds:
// - Losing siblings.
// - Losing *versions* of an object. If A sets `size` to 1 and B concurrently sets it to 2 and wins, the whole object
//   with `size` 1 is A's losing version.
// - Values produced by *late changes*: field changes (CRDT entries) that arrived after the write that replaced them.
// A `WholeValue` is a value serialized with its changes applied. A value's `sources` are the stored siblings behind it.
// If an object has several versions, each has a `version`, whose `baseDot` identifies the object, and the winning one
// lists the conflicting fields in `conflicts`. A `KeyView` has the visible `values`, and the decoded record in `parts`.

import { sameBytes } from '../../base/bytes.ts';
import { sameDot } from '../causality/dot.ts';
import { nextTimeMs } from '../causality/hybrid-clock.ts';
import { isLive, type LedgerEntry } from '../entries/record.ts';
import { digestOfJson, NO_DIGEST } from '../values/digests.ts';
import { buildFieldPath } from '../values/paths.ts';
import { readStoredFields } from '../values/stored-fields.ts';
import { isMainLosingVersionOf } from './losing-party.ts';
import type { KeyView, StoredValue, VisibleValue } from './shown-key.ts';
import { versionPreferringPut, type WholeValue, wholeValuesOf, winningVersionOf } from './whole-values.ts';

/** A list of fields, each as the names that lead to it, such as `['address', 'city']`. */
type Fields = readonly (readonly string[])[];

/** The live values that readers do not see under last-writer-wins, except those already in the record's ledger. */
export function hiddenValues(key: KeyView): readonly WholeValue[] {
  return [...losersOf(key), ...hiddenSiblings(key), ...valuesFromLateChanges(key)];
}

/**
 * The subset of `hiddenValues` produced by late changes. The store that made the replacing write did not have those
 * changes yet, so it could not move their values to the ledger.
 */
export function valuesFromLateChanges(key: KeyView): readonly WholeValue[] {
  const { lateChanges } = key.parts;
  if (lateChanges.length === 0) return [];
  const allValues = wholeValuesOf(key.withLateChanges());
  const values = [...winnerWithLateChanges(key, allValues), ...allValues].filter(({ dot }) =>
    lateChanges.some((change) => sameDot(change.dot, dot)),
  );
  // The ledger keeps one value per dot. Of values that share a dot, keep the last: the loser, which no client has read.
  return values.filter((value) => value === values.findLast(({ dot }) => sameDot(dot, value.dot)));
}

/**
 * The winning value as it would be with the late changes applied, under the dot of one such change. Empty if they make
 * no difference. The ledger needs this value because the changes may have lost a conflict before any client read them.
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
 * All values of the view except the winner, such as the losing versions of an object. A last-writer-wins view omits
 * losing siblings: `hiddenSiblings` finds those. A loser that `needsNewDot` is left out if the ledger already has it.
 * Otherwise each write would add it again, under another dot.
 */
export function losersOf(key: KeyView, allValues = wholeValuesOf(key)): readonly WholeValue[] {
  return allValues.slice(1).filter((loser) => !needsNewDot(key, loser) || !isInLedger(key, loser, allValues));
}

/**
 * Whether a losing version needs a new dot to enter the ledger, which keeps one value per dot. It does if other content
 * can have the same dot:
 * - The version shows the fields that a put lost. Such a version borrows the dot of the change that the put lost to.
 * - Its store has several losing versions, and this is not the *main* one, but one for a conflict in a nested object.
 * - It contains a losing nested object (`hasLostObject`), whose members can come from several writes.
 * - The ledger has another write under this dot. Releases up to 0.5.0 may have filed a put under a change's dot.
 */
export function needsNewDot({ record }: KeyView, { version, dot, timeMs }: WholeValue): boolean {
  if (!version) return false;
  if (!isMainLosingVersionOf(dot.store, version.loser) || version.hasLostObject) return true;
  return record.ledger.some(({ sibling }) => sameDot(sibling.dot, dot) && sibling.timeMs !== timeMs);
}

function isInLedger(key: KeyView, loser: WholeValue, allValues: readonly WholeValue[]): boolean {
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

/** The subset of `hiddenValues` stored as siblings of the winner, each with the changes applied and with the timestamp of its put. */
export function hiddenSiblings(key: KeyView): readonly WholeValue[] {
  if (key.parts.siblings.length < 2) return [];
  const visibleSiblings = key.values.flatMap(({ sources }) => sources);
  const isHidden = ({ sources: [source] }: VisibleValue): boolean =>
    source !== undefined && !visibleSiblings.some(({ dot }) => sameDot(dot, source.dot));
  const hidden = key.withLosers().values.filter(isHidden);
  return hidden.map((one) => ({ ...versionPreferringPut(one), timeMs: (one.sources[0] as StoredValue).timeMs }));
}
