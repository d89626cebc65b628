import { type StoreId, type StoreName, storeNameOf } from '@meridian/core/base/ids';
import type { AnnouncedRollback } from '@meridian/core/protocol/extra-fields';
import { vectorOf } from '@meridian/core/protocol/vector-entries';
import { join, sequenceIn, type VersionVector } from '@meridian/core/record/causality/version-vector';
import { claimsOf, type Peer } from '../cluster/peer.ts';
import type { NodeContext } from '../store/context.ts';

// Detects stores that have come back with an older (rolled-back) disk. A disk counts as older only if some node has seen a write
// of its store that the disk lacks. Stores send only durable writes, so neither a crash nor a move can make a disk appear older.

type Dependencies = Pick<NodeContext, 'appliedSequences' | 'bootstrap' | 'losses' | 'peers' | 'store'>;

/**
 * For each store id, the highest sequence that any store has merged. Omits the disks that an operator has accepted as
 * lost.
 */
export function seenByAny({ appliedSequences, losses, peers }: Dependencies): VersionVector {
  const witnesses = [...peers.all()].filter((peer) => !peers.isRetired(peer) && !peer.isFenced);
  const seen = witnesses.reduce((all, { applied }) => join(all, applied), appliedSequences.claims());
  return new Map([...seen].filter(([id]) => !losses.isStoreFenced(id)));
}

/** The stores that have come back with an older disk, and have not caught up yet. This store may be among them. */
export function olderStores({ bootstrap, peers, store }: Dependencies, seen: VersionVector): readonly StoreName[] {
  const ifOlder = (id: StoreId | undefined, reported: AnnouncedRollback | undefined): readonly StoreName[] => {
    if (!id || !reported) return [];
    // A store that suspects a rollback reports whether that is proven, and how many writes of its former ids it has.
    // Its current id is left out of the check, by treating all writes seen under that id as present.
    const [isProven, held] = reported;
    return isProven || lacksOwnWrites(id, vectorOf([...held, [id, sequenceIn(seen, id)]]), seen)
      ? [storeNameOf(id)]
      : [];
  };
  const others = peers.otherStores().flatMap(([name]) => peers.ofStore(name) ?? []);
  return [
    ...ifOlder(store.id, bootstrap.rollback),
    ...others.flatMap((peer) => (peer.isBootstrapped ? [] : ifOlder(peer.storeId, peer.rollback))),
  ];
}

/**
 * Whether a peer lacks some of its own writes, and has not detected that. This is certain only if its last ping is
 * newer than `seen`.
 */
export function seemsOlder(peer: Peer, seen: VersionVector): boolean {
  const report = claimsOf(peer);
  return peer.isBootstrapped && report !== undefined && lacksOwnWrites(report.id, report.claims, seen);
}

function lacksOwnWrites(ownId: StoreId, held: VersionVector, seen: VersionVector): boolean {
  return [...seen].some(([id, sequence]) => storeNameOf(id) === storeNameOf(ownId) && sequence > sequenceIn(held, id));
}
