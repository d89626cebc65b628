import type { StoreName } from '@meridian/core/base/ids';
import { segmentsOf } from '@meridian/core/protocol/backup-names';
import type { BackupTarget } from '../../ports/backup-target.ts';
import type { NodeContext } from '../store/context.ts';
import { removeAll } from './concurrent-requests.ts';
import { namesToPrune } from './copy-sidecars.ts';
import { listBackup, type Segment } from './listing.ts';
import { type PackPeriods, redundantOriginals, runsToPack, writePack } from './pack-segments.ts';
import { unlessDenied, WriterLog } from './writer-log.ts';

type Dependencies = Pick<NodeContext, 'clusterClock' | 'peers' | 'self' | 'store'>;

export interface MaintenanceOptions {
  readonly keepMs: number;
  readonly periods: PackPeriods;
  /** Is called between the steps. @throws to end the work */
  readonly ensureMayContinue: () => void;
}

/**
 * Removes what is too old among the objects of this node's store and its former disks, and packs the rest, so that the work of a restore
 * does not grow with the age of the backup. Copying goes on meanwhile. If the target refuses to remove objects, packs are still made.
 * @throws BackupTargetError, and what `ensureGoingOn` throws
 */
export async function maintainBackup(
  context: Dependencies,
  target: BackupTarget,
  options: MaintenanceOptions,
): Promise<void> {
  const { keepMs, periods, ensureMayContinue } = options;
  const nowMs = context.clusterClock.wallMs();
  const listing = await listBackup(target, `stores/${context.self.store}.`);
  // To a node whose clock is far ahead, everything is old.
  const pruned = new Set(context.clusterClock.isAgreed ? namesToPrune(listing, nowMs - keepMs) : []);
  const isKept = ({ object }: Segment): boolean => !pruned.has(object.name);
  let rejection: unknown;
  const remove = async (names: readonly string[]): Promise<void> => {
    if (rejection) return;
    await removeAll(target, names, ensureMayContinue).catch((error: unknown) => {
      rejection = error;
    });
  };
  await remove([...pruned]);
  if (pruned.size > 0 && !rejection)
    await WriterLog.read(target, context.self.store)
      .then((log) =>
        removeAll(target, log.namesToPrune(listing.segments.filter(isKept), nowMs - keepMs), ensureMayContinue),
      )
      .catch(unlessDenied);
  for (const pack of listing.segments)
    if (pack.originals && !rejection && isKept(pack)) await remove(namesOf(await redundantOriginals(target, pack)));
  for (const run of runsToPack(listing.segments.filter(isKept), nowMs, periods).toReversed()) {
    ensureMayContinue();
    if (await writePack(target, run)) await remove(namesOf(run));
  }
  if (rejection) throw rejection;
}

const namesOf = (segments: readonly Segment[]): readonly string[] => segments.map(({ object }) => object.name);

/** The live stores of which the target has no object. Their nodes do not copy to it, or mean another place by its URL. */
export async function storesNotIn(target: BackupTarget, { peers, store }: Dependencies): Promise<readonly StoreName[]> {
  const missing = new Set<StoreName>();
  for (const peer of peers.all()) {
    if (!peers.isLive(peer) || !peer.storeId || peer.storeId === store.id) continue;
    missing.add(peer.storeName);
    for await (const _object of target.list(segmentsOf(peer.storeId))) {
      missing.delete(peer.storeName);
      break;
    }
  }
  return [...missing];
}
