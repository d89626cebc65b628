// Groups namespaces by placement and estimates their size per partition, as input for planning a layout change.

import type { Coroutine } from '../../../base/coroutine.ts';
import type { StoreName } from '../../../base/ids.ts';
import type { Placement } from '../layout.ts';
import { ALL_PARTITIONS, type Partition } from '../partition.ts';
import type { PlacementTable } from '../placement-table.ts';

export interface Size {
  readonly keys: number;
  readonly bytes: number;
}

/** A namespace with its size in one store, the *measured store*. */
export interface MeasuredNamespace {
  readonly name: string;
  readonly placement: Placement;
  /** Set if the namespace keeps all its keys in this partition. */
  readonly only?: Partition | undefined;
  /**
   * Set if the namespace is eventual and spans several partitions. An atomic operation on arbitrary keys
   * then works only while every store of a region holds all keys.
   */
  readonly hasLooseKeys?: boolean;
  /** The namespace's key count and size in the measured store. `undefined` if its keys have not been counted yet. */
  readonly usage: Size | undefined;
}

/** Namespaces with the same placement. Their keys are on the same stores. */
export interface PlacementGroup {
  readonly placement: Placement;
  readonly names: readonly string[];
  /** The partitions that can contain keys. */
  readonly partitions: readonly Partition[];
  /** The average size of one partition, summed over the group's namespaces, for a single replica. */
  readonly partition: Size;
}

export const ZERO_SIZE: Size = { keys: 0, bytes: 0 };

/**
 * Groups namespaces by placement, and estimates how much data each group has in one partition. The estimate is taken from a single store,
 * `measuredAt`, which is enough because hashing spreads keys evenly. Namespaces of unknown size count as empty, and are listed in
 * `uncounted`.
 */
export function* placementGroups(
  namespaces: readonly MeasuredNamespace[],
  table: PlacementTable,
  measuredAt: StoreName,
): Coroutine<{ readonly groups: readonly PlacementGroup[]; readonly uncounted: readonly string[] }> {
  const uncounted: string[] = [];
  const groups: PlacementGroup[] = [];
  for (const members of Map.groupBy(namespaces, ({ placement, only }) => JSON.stringify([placement, only])).values()) {
    const { placement, only } = members[0]!;
    const partitions = only === undefined ? ALL_PARTITIONS : [only];
    const measuredPartitionCount = partitions.filter((partition) =>
      table.hosts(measuredAt, placement, partition),
    ).length;
    const isKnown = ({ usage }: MeasuredNamespace) => measuredPartitionCount > 0 && usage !== undefined;
    uncounted.push(...members.filter((member) => !isKnown(member)).map(({ name }) => name));
    const total = members.filter(isKnown).reduce((sum, { usage = ZERO_SIZE }) => plus(sum, usage), ZERO_SIZE);
    const partition =
      measuredPartitionCount === 0
        ? ZERO_SIZE
        : { keys: total.keys / measuredPartitionCount, bytes: total.bytes / measuredPartitionCount };
    groups.push({ placement, names: members.map(({ name }) => name), partitions, partition });
    yield;
  }
  return { groups, uncounted };
}

/** Adds `more` to a store's size, in place. Called millions of times for large clusters, so it avoids allocations. */
export function addSize(sizes: Map<StoreName, { keys: number; bytes: number }>, store: StoreName, more: Size): void {
  const size = sizes.get(store);
  if (!size) {
    sizes.set(store, { ...more });
    return;
  }
  size.keys += more.keys;
  size.bytes += more.bytes;
}

export function plus(one: Size, other: Size): Size {
  return { keys: one.keys + other.keys, bytes: one.bytes + other.bytes };
}

export function rounded({ keys, bytes }: Size): Size {
  return { keys: Math.round(keys), bytes: Math.round(bytes) };
}
