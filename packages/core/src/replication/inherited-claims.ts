// Computes the claims (replication watermarks) that a store may adopt from the peers whose records it has copied.

import { type RegionName, type Sequence, type StoreId, type StoreName, storeNameOf } from '../base/ids.ts';
import type { Placement } from '../cluster/placement/layout.ts';
import { PARTITIONS, type Partition } from '../cluster/placement/partition.ts';
import type { PlacementTable } from '../cluster/placement/placement-table.ts';
import { EMPTY_VECTOR, join, sequenceIn, type VersionVector } from '../record/causality/version-vector.ts';

/** A peer whose records this store has copied, with the claims that the peer had before those records were read. */
interface Source {
  readonly store: StoreName;
  readonly claims: VersionVector;
}

/**
 * A group of this store's keys that have the same placement and the same `holders`: the sources that are replicas of
 * these keys.
 */
interface KeyGroup {
  readonly placement: Placement;
  readonly holders: readonly Source[];
}

/**
 * The claims that a store may adopt after it has copied the records of the peers `origins`, in a bootstrap or an
 * anti-entropy repair. A peer's claim about a store X holds only for the keys that the peer has. Say that half of the
 * keys came from P, which has X's writes up to 90, and the rest from Q, which has them up to 70. The result for X is
 * 70.
 *
 * In general: for each key here that X may have written, take the highest claim among the peers that have the key, and
 * then the lowest of these values. Keys that none of the peers has are ignored, because no peer could send them.
 */
export function inheritedClaims(
  self: StoreName,
  origins: readonly Source[],
  placements: readonly Placement[],
  table: PlacementTable,
): VersionVector {
  const highestClaims = origins.reduce((claims, origin) => join(claims, origin.claims), EMPTY_VECTOR);
  if (highestClaims.size === 0) return highestClaims;
  const groups = keyGroupsOf(self, origins, placements, table);
  const inherited = new Map<StoreId, Sequence>();
  for (const [id, highestClaim] of highestClaims) {
    const region = table.regionOfStore(storeNameOf(id));
    let lowestClaim = highestClaim;
    for (const { placement, holders } of groups) {
      // An id with this store's name belongs to one of its earlier disks. For such an id, keep the highest claim of any
      // peer. A lower claim would stay behind the peers' forever: the id writes no more, so no stream would raise it.
      if (storeNameOf(id) === self || !mayHold(placement, region)) continue;
      const claimOfGroup = holders.reduce((max, { claims }) => Math.max(max, sequenceIn(claims, id)), 0);
      lowestClaim = Math.min(lowestClaim, claimOfGroup) as Sequence;
    }
    if (lowestClaim > 0) inherited.set(id, lowestClaim);
  }
  return inherited;
}

/**
 * Whether a store in `region` may have held keys of this placement. The test is by region, not by store, because a new layout may
 * have moved keys between a region's stores. The region of a store that no longer exists may be unknown, and that store
 * may then have held anything.
 */
function mayHold(placement: Placement, region: RegionName | undefined): boolean {
  return placement === 'all' || region === undefined || (placement[region] ?? 0) > 0;
}

function keyGroupsOf(
  self: StoreName,
  origins: readonly Source[],
  placements: readonly Placement[],
  table: PlacementTable,
): readonly KeyGroup[] {
  const groups = new Map<string, KeyGroup>();
  for (const placement of new Map(placements.map((one) => [JSON.stringify(one), one])).values()) {
    for (let partition = 0; partition < PARTITIONS; partition++) {
      // `hosts` also includes the keys that this store is receiving in a layout change, and does not serve yet.
      if (!table.hosts(self, placement, partition as Partition)) continue;
      const replicas = new Set(table.replicas(placement, partition as Partition).map(({ store }) => store));
      const holders = origins.filter(({ store }) => replicas.has(store));
      if (holders.length === 0) continue;
      groups.set(JSON.stringify([placement, holders.map(({ store }) => store)]), { placement, holders });
    }
  }
  return [...groups.values()];
}
