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
 * Keeps a lost disk's backup from resurrecting deleted keys. Example: the lost disk's backup has key K, and Friday's
 * backup of another disk has neither K nor its tombstone. Was K lost, or deleted? If that disk's backup from Wednesday
 * has the same write of K, or a newer one, then K survived the loss and was deleted later.
 * A *copy* is one store's backup. `rows` are the merged copies at the restore point (Friday), `lost` those of the lost
 * disks, and `between` those from the time in between (Wednesday).
 * A loss's `mark` is a clock-based version number that separates the writes before the loss from those after it.
 */

/**
 * Finds the "Wednesday" copies for the "Friday" `copy`: the earlier copies of the same disk, oldest first.
 * - If the disk replaced a lost one: all its copies since the loss.
 * - If the disk survived: its last copy that is older than all the lost disks' backups, and the copies after that.
 * `segments` lists the backup's objects. In a segment, `store` is the disk's id. In `copy.point`, `id` is the disk's id
 * and `store` is the store's name.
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

/** Pages of the values that only the lost disks have, among the keys for which `copy` is a replica. */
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

/** `page` has rows that only the lost disks have. Each key stays deleted if `between` has that write or a newer one. */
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
    // An eventual key is removed from `lost`. A strong key gets a tombstone in `rows` instead, because its lost row may
    // prove that a transaction on other keys committed.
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
