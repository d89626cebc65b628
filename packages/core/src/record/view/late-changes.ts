// Finds the *late changes* of a record under last-writer-wins, so that readers can ignore them.
//
// An edit of a field adds a *change* (CRDT entry) to the record. A put or delete replaces the changes that its client
// has seen, which it lists in the vector `causal.seen`. But it removes only those that its store has, because a change
// that has lost a conflict must first be copied to the ledger. The others arrive *late*, and are added to the record:
// 1. A client reads the change `status: paid` at store A, and puts a new value at B, which lacks the change.
// 2. `paid` reaches B. It does not show, because the winning value has seen it.
// 3. The value is deleted, or loses to a write that has not seen `paid`. Nothing in the winner hides `paid` any more.
// This file handles step 3. See "Deciding a field" in docs/internals/changes.md.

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
 * A record's changes form a *table*, which is encoded in *pages*. This caches whether a page has late changes. Without
 * it, each read would decode all pages of a record in which a field edit has survived a concurrent delete.
 */
const pageSearchCache = new Memo<boolean>(4 * 1024 * 1024, () => 0);
/**
 * Per table, the `seen` vector (as text) for which `lateChanges` last found nothing. One read searches its record
 * several times, and even a hit in `pageSearchCache` compares all bytes of the page.
 */
const emptySearches = new WeakMap<CrdtTable, string>();

/**
 * The field edits in `table` that a tombstone or a losing value has seen. Other changes are never hidden as late:
 * - A TTL stays, or the key could outlive the time at which stores remove its record.
 * - An increment of the key itself is cancelled by `impliedMarks` in `entries/early-marks.ts` instead.
 */
export function lateChanges(siblings: readonly Sibling[], table: CrdtTable): readonly CrdtEntry[] {
  const seen = seenByDeletesAndLosers(siblings, table.keyLevelChanges);
  if (seen.size === 0) return NONE;
  // An edit leaves changes at its fields, and one at `KEY_PATH` with the object's `type`. A *mark* is not an edit: it
  // records how much of a counter was overwritten, and must stay.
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

/**
 * The writes that the tombstones and losing values have seen: the join of their `causal.seen`, with three exceptions.
 * `ofKey` are the changes that apply to the key as a whole. Every edit leaves one.
 */
function seenByDeletesAndLosers(siblings: readonly Sibling[], ofKey: readonly CrdtEntry[]): VersionVector {
  const [winner] = siblings;
  let seen = EMPTY_VECTOR;
  for (const { body, causal, timeMs } of siblings) {
    // Exception 1: the sibling has seen the winning value, and lost only because the winner's clock was fast. Say that
    // the winner is `{"a":"secret"}`, and the sibling has also seen a change that removes `a`. That change has erased
    // the content, so the winner is stored as `{"a":0}`. If the change were hidden, readers would get the 0.
    if (!causal || (winner?.body && covers(causal.seen, winner.dot))) continue;
    // Exception 2: the winner has seen all that this value has seen, and so hides those changes itself.
    if (body && descends(recordedAsSeen(winner), causal.seen)) continue;
    // Exception 3, which saves a search of the pages: the key was deleted and created again, and all edits belong to
    // the new lifetime (*incarnation*). That is so if the sibling has seen none of them, and their lifetime started
    // (`firstMs`) no earlier than the sibling was written, and after the sibling's own lifetime started (`lastMs`).
    const nextLifetimeFromMs = Math.max(timeMs, causal.incarnation.lastMs + 1);
    const mayBeInSiblingLifetime = (one: CrdtEntry): boolean =>
      one.kind !== 'mark' && (incarnationOf(one).firstMs < nextLifetimeFromMs || covers(causal.seen, one.dot));
    if (ofKey.some(mayBeInSiblingLifetime)) seen = join(seen, causal.seen);
  }
  return seen;
}
