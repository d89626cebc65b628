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
  /** The time spans, such as an hour and a day, whose files are combined into one pack. */
  readonly periods: PackPeriods;
  /**
   * Called between steps.
   * @throws to abort the work
   */
  readonly ensureMayContinue: () => void;
}

/**
 * Prunes the expired backup objects of this node's store and its former disks, and combines the rest into *packs* (tar
 * files), so that the cost of a restore does not grow with the age of the backup. Copying continues meanwhile. Packs
 * are made even if the target rejects removals.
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
  // `nowMs` is the median of the nodes' clocks, but only once a majority of them is known. Do not prune before that: if
  // this node's own clock is far ahead, all objects look expired.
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
  // A pack's `originals` are the separate files in its range, such as those that an interrupted pass has not removed.
  // Remove those that the pack really contains.
  for (const pack of listing.segments)
    if (pack.originals && !removalError && isKept(pack)) await remove(namesOf(await redundantOriginals(target, pack)));
  // A *run* is a series of consecutive backup files (segments) that become one pack. `writePack` returns true once it
  // has written and verified the pack.
  for (const run of runsToPack(listing.segments.filter(isKept), nowMs, periods).toReversed()) {
    ensureMayContinue();
    if (await writePack(target, run)) await remove(namesOf(run));
  }
  if (removalError) throw removalError;
}

const namesOf = (segments: readonly Segment[]): readonly string[] => segments.map(({ object }) => object.name);

/** The live stores that have no object in the target. Their nodes either do not copy to it, or resolve its URL to a different location. */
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
