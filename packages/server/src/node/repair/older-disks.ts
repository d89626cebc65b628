import { type StoreId, type StoreName, storeNameOf } from '@meridian/core/base/ids';
import { vectorOf } from '@meridian/core/protocol/fields';
import type { AnnouncedRollback } from '@meridian/core/protocol/ping';
import { join, sequenceIn, type VersionVector } from '@meridian/core/record/causality/version-vector';
import { lastClaimReport, type Peer } from '../cluster/peer.ts';
import type { NodeContext } from '../store/context.ts';

// Detects stores that have come back with an older (rolled-back) disk. A disk counts as older only if some node has
// seen a write of its store that the disk lacks. Stores send only durable writes, so a disk does not appear older just
// because its node crashed or its files were moved.

type Dependencies = Pick<NodeContext, 'appliedSequences' | 'bootstrap' | 'losses' | 'peers' | 'store'>;

/**
 * For each store id, the highest sequence that any store has merged. Omits fenced disks, which an operator has
 * accepted as lost.
 */
export function highestClaimsInCluster({ appliedSequences, losses, peers }: Dependencies): VersionVector {
  const trustedPeers = [...peers.all()].filter((peer) => !peers.isRetired(peer) && !peer.isFenced);
  const highestSeen = trustedPeers.reduce((all, { claims }) => join(all, claims), appliedSequences.claims());
  return new Map([...highestSeen].filter(([id]) => !losses.isStoreFenced(id)));
}

/** The stores that have come back with an older disk, and have not caught up yet. This store may be among them. */
export function findRolledBackStores(
  { bootstrap, peers, store }: Dependencies,
  highestSeen: VersionVector,
): readonly StoreName[] {
  const nameIfRolledBack = (
    id: StoreId | undefined,
    rollbackReport: AnnouncedRollback | undefined,
  ): readonly StoreName[] => {
    if (!id || !rollbackReport) return [];
    // A store that suspects a rollback takes a new id. It reports whether the rollback is proven, and how many writes
    // of its former ids it has. If it has 90 writes of a former id, and a peer has merged 100, it was rolled back.
    // Only the former ids are checked: for the current id, the store is assumed to have all writes that were seen.
    const { isProven, held } = rollbackReport;
    return isProven || lacksOwnWrites(id, vectorOf([...held, [id, sequenceIn(highestSeen, id)]]), highestSeen)
      ? [storeNameOf(id)]
      : [];
  };
  const others = peers.otherStores().flatMap(([name]) => peers.bestNodeOfStore(name) ?? []);
  return [
    ...nameIfRolledBack(store.id, bootstrap.rollback),
    ...others.flatMap((peer) => (peer.isBootstrapped ? [] : nameIfRolledBack(peer.storeId, peer.rollback))),
  ];
}

/**
 * Whether a peer lacks some of its own writes, and has not detected that. This is certain only if its last ping was
 * sent after `highestSeen` was computed. An earlier ping may simply predate those writes.
 */
export function seemsRolledBack(peer: Peer, highestSeen: VersionVector): boolean {
  const report = lastClaimReport(peer);
  return peer.isBootstrapped && report !== undefined && lacksOwnWrites(report.id, report.claims, highestSeen);
}

/** Whether, under any id of the store `ownId`, the cluster has seen more writes than its disk has (`presentWrites`). */
function lacksOwnWrites(ownId: StoreId, presentWrites: VersionVector, highestSeen: VersionVector): boolean {
  return [...highestSeen].some(
    ([id, sequence]) => storeNameOf(id) === storeNameOf(ownId) && sequence > sequenceIn(presentWrites, id),
  );
}
