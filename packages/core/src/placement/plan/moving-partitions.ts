import type { Replica } from '../by-distance.ts';
import { PARTITIONS, type Partition } from '../partition.ts';
import type { PlacementTable } from '../placement-table.ts';
import type { PlacementGroup } from './placement-groups.ts';

/** What a change of the layout does to one partition of the namespaces with one placement. */
export interface PartitionChange {
  readonly group: PlacementGroup;
  readonly partition: Partition;
  /** The replicas before, without lost stores. */
  readonly before: readonly Replica[];
  readonly after: readonly Replica[];
}

/** The partitions that get other replicas. */
export function partitionChanges(
  before: PlacementTable,
  after: PlacementTable,
  group: PlacementGroup,
  isLost: (store: Replica['store']) => boolean,
): readonly PartitionChange[] {
  const changes: PartitionChange[] = [];
  for (let at = 0; at < PARTITIONS; at++) {
    const partition = at as Partition;
    const present = before.replicas(group.placement, partition).filter(({ store }) => !isLost(store));
    const next = after.replicas(group.placement, partition);
    const isSame =
      present.length === next.length && next.every((to) => present.some(({ store }) => store === to.store));
    if (!isSame) changes.push({ group, partition, before: present, after: next });
  }
  return changes;
}
