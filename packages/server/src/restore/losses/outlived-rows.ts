import type { NamespaceId, RecordKey } from '@meridian/core/base/ids';
import { versionByClock } from '@meridian/core/cluster/definitions/namespace-changes';
import { decodeRegister, encodeRegister, isRegisterBytes } from '@meridian/core/consensus/codec/register-codec';
import type { Segment } from '../../node/backup/listing.ts';
import type { MergedRows } from '../merge/merged-rows.ts';
import type { KeyedRow } from '../merge/row-table.ts';
import type { StoreCopy } from '../merge/store-copy.ts';
import { endOfPreviousCopy, type StorePoint } from '../points/restore-point.ts';
import {
  ignoreEmptyRegister,
  type KnownLoss,
  lossMayAffect,
  newerRowAcrossLoss,
  withIntentApplied,
} from './lost-disks.ts';

/*
 * A restore recovers the writes of lost disks from those disks' last backups (`lost-disks.ts`). This file keeps that
 * recovery from resurrecting keys that outlived the loss, and were deleted afterwards.
 *
 * Example: a disk is lost on Monday, and its last *copy* (backup of one store) has key K. We restore to Friday, whose
 * copy of another disk has neither K nor a tombstone. Either K was lost on Monday, or it was deleted and its tombstone
 * garbage collected. That other disk's copy from Wednesday can tell: if it has Monday's write of K, or a newer one, K
 * was deleted.
 *
 * The functions work on three sets of merged copies: `lost` (Monday), `between` (Wednesday) and `rows` (Friday), which
 * becomes the result of the restore. A loss's `mark` is the time at which it was detected, converted to a key version
 * (`versionByClock`). All writes from before the loss have lower versions.
 */

/**
 * Finds the "Wednesday" copies for the "Friday" `copy`: earlier copies of the same disk, oldest first.
 * - If the disk replaced a lost one, these are its copies since the loss.
 * - If the disk survived, a write that it had before the loss has survived too. So the search goes further back, and
 *   ends with the disk's last copy that is older than all copies in `lost`.
 * `segments` lists the backup's objects. A segment's `store` is a store id, which identifies a disk. A point's `store`
 * is a store name.
 */
export function findCopiesSinceLoss(
  lost: MergedRows,
  loss: KnownLoss,
  copy: StoreCopy,
  segments: readonly Segment[],
): readonly StorePoint[] {
  const diskSegments = segments.filter(({ store, atMs }) => store === copy.point.id && atMs <= copy.point.atMs);
  const hasSurvived = !loss.stores.includes(copy.point.store);
  const between: StorePoint[] = [];
  for (let one = endOfPreviousCopy(copy.point, diskSegments); one; one = endOfPreviousCopy(one, diskSegments)) {
    if (hasSurvived || versionByClock(one.atMs) >= loss.mark) between.unshift(one);
    if (hasSurvived ? one.atMs < lost.earliestAtMs : versionByClock(one.atMs) < loss.mark) break;
  }
  return between.filter((one) => !wasRolledBack(one, copy));
}

/**
 * Whether the disk was rolled back to a snapshot between the `earlier` copy and the given later one. Example: `earlier`
 * has writes up to sequence 100 (`upTo`), and the node later started at 80. A key that the later copy lacks may then
 * have been lost, and not deleted.
 */
function wasRolledBack(earlier: StorePoint, { summary }: StoreCopy): boolean {
  // The disk's sequence number when its node last started, and the time of that start.
  const start = summary?.start;
  return start !== undefined && start.atMs > earlier.atMs && earlier.segments.some(({ upTo }) => upTo > start.sequence);
}

/**
 * Yields pages of the keys in doubt, with their rows from `lost`: keys that have a value in `lost` and nothing in
 * `rows`, although `copy` is one of their replicas. A committed transaction's pending write (intent) counts as a value.
 */
export async function* rowsOnlyOnLostDisks(
  rows: MergedRows,
  lost: MergedRows,
  loss: KnownLoss,
  copy: StoreCopy,
): AsyncGenerator<readonly [NamespaceId, readonly KeyedRow[]]> {
  for (const { id } of await rows.namespaces()) {
    if (!lossMayAffect(loss, id)) continue;
    const replicas = await rows.replicaMap(id, [copy]);
    for await (const page of lost.table.pages(id)) {
      const found = await rows.table.get(page.map(([key]) => key));
      const rowsOnlyInLost: KeyedRow[] = [];
      for (const [at, [key, storedRow]] of page.entries()) {
        if (ignoreEmptyRegister(found[at]) || !replicas.replicasOf(key).has(copy)) continue;
        const row = await withIntentApplied(id, lost, storedRow);
        if (rows.hasValue(row)) rowsOnlyInLost.push([key, row]);
      }
      if (rowsOnlyInLost.length > 0) yield [id, rowsOnlyInLost];
    }
  }
}

/** Takes a page from `rowsOnlyOnLostDisks`, and excludes its deleted keys from the recovery. */
export async function preventResurrection(
  [id, page]: readonly [NamespaceId, readonly KeyedRow[]],
  { rows, lost, between }: Readonly<Record<'rows' | 'lost' | 'between', MergedRows>>,
  { mark }: KnownLoss,
): Promise<void> {
  const found = await between.table.get(page.map(([key]) => key));
  const [tombstones, droppedRows] = [new Map<RecordKey, Uint8Array>(), new Map<RecordKey, undefined>()];
  for (const [at, [key, row]] of page.entries()) {
    const storedRow = ignoreEmptyRegister(found[at]);
    const betweenRow = storedRow && (await withIntentApplied(id, between, storedRow));
    // Skip the key unless `between` has the lost write or a newer one.
    if (!betweenRow || newerRowAcrossLoss(betweenRow, row, lost.atMs) !== betweenRow) continue;
    // An eventual key is simply removed from `lost`. A strong key's row must stay there, because a transaction counts
    // as committed only if the rows of all its keys record it. A tombstone in `rows` overrides the row instead.
    if (isRegisterBytes(betweenRow)) tombstones.set(key, tombstoneAfter(betweenRow, mark));
    else droppedRows.set(key, undefined);
  }
  await rows.table.replace(tombstones);
  await lost.table.replace(droppedRows);
}

/**
 * Builds a tombstone from a strong key's "Wednesday" `row`. If `row` still has a value, no backup has the delete
 * itself. The delete is then treated as a write since the loss, and gets a version above `mark`.
 */
function tombstoneAfter(row: Uint8Array, mark: number): Uint8Array {
  const state = decodeRegister(row);
  if (!state.accepted?.value) return row;
  const { version: last, body, writer, timeMs, session, requests } = state.accepted.value;
  const version = body ? Math.max(last, mark) + 1 : last;
  const value = { version, writer, timeMs, body: null, contentType: '', expiresAtMs: null, session, requests };
  return encodeRegister({ ...state, accepted: { ballot: state.accepted.ballot, value }, committed: undefined });
}
