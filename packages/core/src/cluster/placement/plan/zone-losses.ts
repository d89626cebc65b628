// Works out, for the plan of a layout change, which namespaces would suffer if one zone failed. A *zone* is a failure
// domain within a region.

import type { RegionName } from '../../../base/ids.ts';
import { majoritySize, type Replica } from '../by-distance.ts';
import type { PlacementTable } from '../placement-table.ts';
import type { PlacementGroup } from './placement-groups.ts';

/** The impact of an outage of all stores in one zone. Each list names the namespaces in which at least some keys are affected. */
export interface ZoneLoss {
  readonly region: RegionName;
  readonly zone: string;
  /** The region loses the majority of its replicas, so its requests wait for another region. */
  readonly slower: readonly string[];
  /** No majority of all replicas remains, so requests at the `quorum` and `strong` levels fail. */
  readonly withoutMajority: readonly string[];
  /** No replica is left. */
  readonly withoutReplica: readonly string[];
}

export function assessZoneOutages(table: PlacementTable, groups: readonly PlacementGroup[]): readonly ZoneLoss[] {
  const replicaListsByGroup = groups.map(({ placement, partitions }) => [
    ...new Set(partitions.map((partition) => table.replicas(placement, partition))),
  ]);
  return table.layout.regions.flatMap(({ name: region, stores }) =>
    [...new Set(stores.flatMap(({ zone }) => zone ?? []))].sort().map((zone) => {
      const survivorCount = (replicas: readonly Replica[]): number =>
        replicas.filter((replica) => replica.region !== region || table.zoneOf(replica.store) !== zone).length;
      const lacksMajority = (replicas: readonly Replica[]): boolean =>
        replicas.length > 0 && survivorCount(replicas) < majoritySize(replicas.length);
      const affectedNamespaces = (isAffected: (replicas: readonly Replica[]) => boolean): readonly string[] =>
        groups.flatMap(({ names }, at) => (replicaListsByGroup[at]?.some(isAffected) ? names : []));
      return {
        region,
        zone,
        slower: affectedNamespaces((replicas) =>
          lacksMajority(replicas.filter((replica) => replica.region === region)),
        ),
        withoutMajority: affectedNamespaces(lacksMajority),
        withoutReplica: affectedNamespaces((replicas) => replicas.length > 0 && survivorCount(replicas) === 0),
      };
    }),
  );
}
