// A store's backup is a growing series of files, called *segments*, in a backup target such as a bucket. Maintenance
// keeps the cost of a restore from growing with the backup's age. It removes expired segments, and combines consecutive
// older ones into *packs* (tar files). The store can keep writing new segments meanwhile.

import type { StoreName } from '@meridian/core/base/ids';
import { segmentPrefixFor } from '@meridian/core/protocol/backup-names';
import type { BackupTarget } from '../../ports/backup-target.ts';
import type { NodeContext } from '../store/context.ts';
import { removeAll } from './concurrent-requests.ts';
import { namesToPrune } from './copy-sidecars.ts';
import { listBackup, type Segment } from './listing.ts';
import { type PackPeriods, redundantOriginals, runsToPack, writePack } from './pack-segments.ts';
import { ignoreAccessDenied, WriterLog } from './writer-log.ts';

type Dependencies = Pick<NodeContext, 'clusterClock' | 'peers' | 'self' | 'store'>;

export interface MaintenanceOptions {
  /** How long restore points are retained. */
  readonly keepMs: number;
  /** The time spans, such as an hour and a day, whose segments are combined into one pack. */
  readonly periods: PackPeriods;
  /**
   * Called between steps.
   * @throws to abort the work
   */
  readonly ensureMayContinue: () => void;
}

/**
 * Prunes and packs the backups of this node's store and of its former disks. After a failed removal, nothing more is
 * removed, but packing continues, and the error is thrown at the end.
 * @throws BackupTargetError, and whatever `ensureMayContinue` throws
 */
export async function maintainBackup(
  context: Dependencies,
  target: BackupTarget,
  options: MaintenanceOptions,
): Promise<void> {
  const { keepMs, periods, ensureMayContinue } = options;
  const nowMs = context.clusterClock.wallMs();
  // A store's id is `<name>.<random>`, so this prefix also matches its former disks.
  const listing = await listBackup(target, `stores/${context.self.store}.`);
  // Until a majority of the nodes' clocks is known, `nowMs` may be just this node's clock. Prune nothing until then: if
  // that clock is far ahead, everything looks expired.
  const pruned = new Set(context.clusterClock.knowsMajorityOfClocks ? namesToPrune(listing, nowMs - keepMs) : []);
  const isKept = ({ object }: Segment): boolean => !pruned.has(object.name);
  let removalError: unknown;
  const remove = async (names: readonly string[]): Promise<void> => {
    if (removalError) return;
    await removeAll(target, names, ensureMayContinue).catch((error: unknown) => {
      removalError = error;
    });
  };
  await remove([...pruned]);
  // Also prune the log that records which processes have written this store's backup.
  if (pruned.size > 0 && !removalError)
    await WriterLog.read(target, context.self.store)
      .then((log) =>
        removeAll(target, log.namesToPrune(listing.segments.filter(isKept), nowMs - keepMs), ensureMayContinue),
      )
      .catch(ignoreAccessDenied);
  // Interrupted maintenance can leave a pack next to the segments that it was made from (its `originals`). Remove each
  // original that the pack really contains.
  for (const pack of listing.segments)
    if (pack.originals && !removalError && isKept(pack)) await remove(namesOf(await redundantOriginals(target, pack)));
  // Each `run` of consecutive segments becomes one pack. Its segments are removed only after the pack is verified.
  for (const run of runsToPack(listing.segments.filter(isKept), nowMs, periods).toReversed()) {
    ensureMayContinue();
    if (await writePack(target, run)) await remove(namesOf(run));
  }
  if (removalError) throw removalError;
}

const namesOf = (segments: readonly Segment[]): readonly string[] => segments.map(({ object }) => object.name);

/**
 * The live stores that have no segment in the target. Either their nodes do not back up to the target, or its URL means
 * a different location there.
 */
export async function findStoresMissingFrom(
  target: BackupTarget,
  { peers, store }: Dependencies,
): Promise<readonly StoreName[]> {
  const missing = new Set<StoreName>();
  for (const peer of peers.all()) {
    if (!peers.isLive(peer) || !peer.storeId || peer.storeId === store.id) continue;
    missing.add(peer.storeName);
    for await (const _object of target.list(segmentPrefixFor(peer.storeId))) {
      missing.delete(peer.storeName);
      break;
    }
  }
  return [...missing];
}
