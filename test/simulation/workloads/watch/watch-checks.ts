import { compareKeys, NO_SEQUENCE, plainKeyOf, type RecordKey, recordKey, type StoreId } from '@meridian/core/base/ids';
import { isRegisterBytes } from '@meridian/core/consensus/codec/register-codec';
import { isIdempotencyRecordKey } from '@meridian/core/consensus/transactions/idempotency-records';
import { descends } from '@meridian/core/record/causality/version-vector';
import { isPlainRecord } from '@meridian/core/record/view/key-parts';
import { isShown } from '@meridian/core/record/view/whole-values';
import type { Checkpoint } from '@meridian/core/replication/watch/checkpoint';
import type { SourceOffset } from '@meridian/core/replication/watch/offset';
import { isInScope, type WatchScope } from '@meridian/core/replication/watch/scope';
import { decompress } from '@meridian/server/adapters/compression/codings';
import type { ReturnedValue } from '@meridian/server/node/service/key-values';
import type { KeyEvent } from '@meridian/server/node/service/watch';
import { decodedRow, unseenFrom } from '../../cluster/decoded.ts';
import { isWhole, type Member } from '../../cluster/member.ts';
import type { SimulatedCluster } from '../../cluster/simulated-cluster.ts';
import { EPOCH_MS } from '../../ports/virtual-time.ts';
import { vectorOfVersion, versionOf, type WatcherCopy, watchBroken } from './watcher-copy.ts';

/** A source may show values by a clock that is this far ahead. */
const CLOCK_AHEAD_MS = 2_000;

type Held = Pick<WatcherCopy, 'plain' | 'unnamed' | 'hasMovedSinceReset'>;

/** A cursor says that its watcher has every row up to its offsets, or something later. This reads the disks to see whether that is so. */
export function checkCursor(
  cluster: SimulatedCluster,
  checkpoint: Checkpoint,
  scope: WatchScope,
  copy: Held,
  holdersOf: (key: RecordKey) => readonly Member[],
): void {
  const sources = [...checkpoint.offsets].flatMap(([id, offset]) => {
    const member = memberWith(cluster, id);
    return member ? [{ member, offset }] : [];
  });
  // After a change of the layout, a store can have rows of which it is not the source.
  const hasChanged = cluster.alive.some(({ process }) => process!.node.layoutProgress.epoch > 0);
  if (sources.length < checkpoint.offsets.size || (hasChanged && sources.length > 1)) return;
  const prefix = recordKey(checkpoint.namespace, '');
  const missedAt = new Map<Member, Map<RecordKey, string>>();
  for (const { member, offset } of sources) {
    const missed = new Map<RecordKey, string>();
    missedAt.set(member, missed);
    for (const [key, bytes, sequence] of member.disk.durableRows()) {
      if (
        sequence > offset.sequence ||
        !key.startsWith(prefix) ||
        !isInScope(plainKeyOf(key), scope) ||
        isIdempotencyRecordKey(key)
      )
        continue;
      const what = whatIsMissed(cluster, checkpoint, offset, plainKeyOf(key), bytes, copy);
      const where = `a cursor at ${offset.sequence} of ${member.name}`;
      if (what) missed.set(key, `${where} is past ${what} of ${plainKeyOf(key)} at ${sequence}`);
    }
  }
  // Several sources may be replicas of a key, and the cursor does not say which of them is read for it.
  const mayServe = ({ disk, storeName }: Member, key: RecordKey): boolean =>
    disk.durableRecord(key) !== undefined || holdersOf(key).some((holder) => holder.storeName === storeName);
  for (const [key, complaint] of [...missedAt.values()].flatMap((missed) => [...missed]))
    if ([...missedAt].every(([member, missed]) => missed.has(key) || !mayServe(member, key)))
      throw watchBroken(complaint);
}

/** The watermark says the same of all other stores. This checks it as if the watcher moved to each of them now, which it seldom does. */
export function checkWatermark(
  cluster: SimulatedCluster,
  checkpoint: Checkpoint,
  scope: WatchScope,
  copy: WatcherCopy,
): void {
  const timeMs = Math.min(...[...checkpoint.offsets.values()].map((offset) => offset.timeMs));
  const moved = { plain: copy.plain, unnamed: copy.unnamed, hasMovedSinceReset: true };
  for (const [id, sequence] of checkpoint.watermark?.sequences ?? []) {
    const offset = { sequence, timeMs, expiredUpTo: NO_SEQUENCE, untracedRemovalTimeSum: null, initialScanFrom: null };
    checkCursor(cluster, { ...checkpoint, offsets: new Map([[id, offset]]) }, scope, moved, () => []);
  }
}

function memberWith({ alive }: SimulatedCluster, id: StoreId): Member | undefined {
  return alive.find((member) => member.process!.store.id === id && isWhole(member));
}

function whatIsMissed(
  cluster: SimulatedCluster,
  { isLww }: Checkpoint,
  offset: SourceOffset,
  key: string,
  bytes: Uint8Array,
  copy: Held,
) {
  const record = decodedRow(bytes);
  if (!record || (offset.initialScanFrom !== null && compareKeys(key, offset.initialScanFrom) >= 0)) return undefined;
  const version = isRegisterBytes(bytes) ? vectorOfVersion(record.siblings[0]!.dot.sequence) : record.vector;
  const held = copy.unnamed?.has(key) ? undefined : copy.plain.get(key);
  // Without the version of a deleted key, the client could not know an older value that comes after a move.
  if (!held && !copy.hasMovedSinceReset) return 'the row';
  if (unseenFrom(bytes) < offset.timeMs)
    return held?.type === 'put' && descends(version, versionOf(held)) ? 'the end' : undefined;
  if (held && descends(versionOf(held), version)) return undefined;
  const isShownAt = (nowMs: number) => isShown(record, { nowMs, isLww, decompress });
  if (!isShownAt(EPOCH_MS + cluster.time.nowMs + CLOCK_AHEAD_MS)) return undefined;
  const isExcused = !isShownAt(Number.MAX_SAFE_INTEGER) && cluster.excusesByClock('cursor-past-expiring-value');
  return isExcused ? undefined : 'a change';
}

/** A value that a watcher is shown was flagged as chosen on a disk. */
export function checkChosen(cluster: SimulatedCluster, { namespace }: Checkpoint, { key, version }: KeyEvent): void {
  const rows = cluster.members.map(({ disk }) => disk.durableRecord(recordKey(namespace, key)));
  if (version === undefined || rows.includes(undefined) || !cluster.members.every(isWhole)) return;
  if (rows.every((row) => (decodedRow(row!)?.siblings[0]?.dot.sequence ?? 0) < version))
    throw watchBroken(`version ${version} of ${key} was shown before it was known to be chosen`);
}

/**
 * Whether a key was written, has expired and was removed by some of its replicas, all while most clocks were ahead. The others show it
 * again once the clocks are right. A watcher that has its state from the former never hears of it. `rows` has an entry for each replica.
 */
export function isRemovedByWrongClock({ time }: SimulatedCluster, rows: readonly (Uint8Array | undefined)[]): boolean {
  const isOfFuture = (row: Uint8Array) =>
    Number.isFinite(unseenFrom(row)) &&
    decodedRow(row)?.siblings.some(({ timeMs }) => timeMs > EPOCH_MS + time.nowMs + CLOCK_AHEAD_MS);
  const kept = rows.filter((row) => row !== undefined);
  return kept.length > 0 && kept.length < rows.length && kept.every(isOfFuture);
}

/** Says how the last event of a key differs from what a read shows, when all is quiet. `rows` are those of its replicas. */
export function differenceOf(
  cluster: SimulatedCluster,
  held: KeyEvent | undefined,
  read: readonly ReturnedValue[],
  rows: readonly Uint8Array[],
) {
  const values = held?.type === 'put' ? held.values : [];
  const textOf = (of: readonly ReturnedValue[]) =>
    of.map(({ body }) => Buffer.from(body).toString('latin1', 0, 40)).join(' | ');
  if (textOf(values) === textOf(read) && values.length === read.length) return undefined;
  // No event is promised if a wrong clock has let a value expire for a while.
  const nowMs = EPOCH_MS + cluster.time.nowMs;
  const mayHaveExpired = rows.some((row) => {
    const record = decodedRow(row);
    if (!record || unseenFrom(row) <= nowMs) return false;
    const hasTtl = !isPlainRecord(record) || record.siblings.some(({ expiresAtMs }) => expiresAtMs !== null);
    const isSameVersion = held && (held.version !== undefined || descends(versionOf(held), record.vector));
    return isSameVersion && hasTtl && cluster.excusesByClock('no-event-when-shown-again');
  });
  return mayHaveExpired ? undefined : `has "${textOf(values)}", but a read shows "${textOf(read)}"`;
}
