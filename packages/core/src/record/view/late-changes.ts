// Finds *late changes*: field changes (CRDT entries) that arrive after the write that replaced them.
// They occur under last-writer-wins. There, a put removes only the changes that its store has, because a change that
// has lost a conflict must first be copied to the ledger. For example:
// 1. A client reads the change `status: paid` at store A, and puts a new value at B, which lacks that change.
// 2. `paid` reaches B, and is added to the record. The put lists it as seen (in `causal.seen`), which hides it.
// 3. The put is deleted, or loses a conflict to a write that has not seen `paid`. Now `paid` would show again.
// So readers also ignore the changes that a tombstone or a losing value lists as seen.

import { incarnationOf } from '../causality/causal-metadata.ts';
import { type Dot, sameDot } from '../causality/dot.ts';
import { covers, descends, EMPTY_VECTOR, join, type VersionVector } from '../causality/version-vector.ts';
import type { CrdtEntry } from '../entries/crdt-entry.ts';
import { type CrdtTable, decodePageChanges } from '../entries/crdt-table.ts';
import type { Sibling, VersionedRecord } from '../entries/record.ts';
import { Memo } from '../objects/memo.ts';
import { KEY_PATH } from '../values/paths.ts';

const NONE: readonly never[] = [];

/**
 * A record stores its changes in pages. This caches whether a page has late changes. If a field edit has survived a
 * concurrent delete, the record keeps the tombstone, so each read would otherwise decode all pages.
 */
const pageSearchCache = new Memo<boolean>(4 * 1024 * 1024, () => 0);
/**
 * Per table (all changes of one record), the `seen` vector, as text, for which `lateChanges` last found nothing. One
 * read searches its record several times, and even a hit in `pageSearchCache` compares all bytes of the page.
 */
const emptySearches = new WeakMap<CrdtTable, string>();

/**
 * The field edits that a delete or a losing value has seen, but that the record still contains. TTLs are excluded: without its
 * TTL, the key could outlive the time at which stores remove its record. Increments of the key itself, rather than
 * of a field, are excluded too: `impliedMarks` in `entries/early-marks.ts` cancels those.
 */
export function lateChanges(siblings: readonly Sibling[], table: CrdtTable): readonly CrdtEntry[] {
  const seen = seenByDeletesAndLosers(siblings, table.keyLevelChanges);
  if (seen.size === 0) return NONE;
  // A key-level entry with a `type` records the last edit of an object's fields. A *mark* records how much of a counter
  // was overwritten, and must stay.
  const isFieldEdit = (one: CrdtEntry): boolean => (one.path === KEY_PATH ? 'type' in one : one.kind !== 'mark');
  const isLate = (one: CrdtEntry): boolean => isFieldEdit(one) && covers(seen, one.dot);
  const label = [...seen].join();
  if (emptySearches.get(table) === label) return NONE;
  const pages = table.pages.filter((page) =>
    pageSearchCache.get(`${label} ${page.firstPath}`, [page.bytes], () => page.changes.some(isLate)),
  );
  if (pages.length === 0) emptySearches.set(table, label);
  return decodePageChanges(pages).filter(isLate);
}

/**
 * Whether a losing value has seen writes that neither the record nor the winner has seen. Such a loser must stay a
 * sibling: only its `causal.seen` can hide those writes when they arrive, and ledger entries have no `causal`.
 */
export function awaitsLateChanges({ vector, siblings }: VersionedRecord, loser: Dot): boolean {
  const seenByRecordOrWinner = join(vector, recordedAsSeen(siblings[0]));
  return !descends(seenByRecordOrWinner, recordedAsSeen(siblings.find(({ dot }) => sameDot(dot, loser))));
}

function recordedAsSeen(sibling: Sibling | undefined): VersionVector {
  return sibling?.causal?.seen ?? EMPTY_VECTOR;
}

/** Joins the `causal.seen` of tombstones and losing values. `ofKey` has the changes of the key as a whole. */
function seenByDeletesAndLosers(siblings: readonly Sibling[], ofKey: readonly CrdtEntry[]): VersionVector {
  const [winner] = siblings;
  let seen = EMPTY_VECTOR;
  for (const { body, causal, timeMs } of siblings) {
    // Skip a sibling that has seen the winner, and lost only because the winner's clock was fast. The changes that this
    // sibling saw must stay visible. When they overwrote fields of the winner, they may have erased the old content, so
    // hiding them could expose placeholders.
    if (!causal || (winner?.body && covers(causal.seen, winner.dot))) continue;
    // The winner already hides the changes that it has seen.
    if (body && descends(recordedAsSeen(winner), causal.seen)) continue;
    // Skip a sibling if all key-level changes belong to a later lifetime (incarnation) of the key. This avoids
    // searching the pages of a key that was simply deleted and created again.
    const nextLifetimeFromMs = Math.max(timeMs, causal.incarnation.lastMs + 1);
    const mayBeInSiblingLifetime = (one: CrdtEntry): boolean =>
      one.kind !== 'mark' && (incarnationOf(one).firstMs < nextLifetimeFromMs || covers(causal.seen, one.dot));
    if (ofKey.some(mayBeInSiblingLifetime)) seen = join(seen, causal.seen);
  }
  return seen;
}
