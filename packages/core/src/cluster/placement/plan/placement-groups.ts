// Groups namespaces by placement and estimates their size per partition, as input for planning a layout change.

import type { Coroutine } from '../../../base/coroutine.ts';
import type { StoreName } from '../../../base/ids.ts';
import type { Placement } from '../layout.ts';
import { ALL_PARTITIONS, type Partition } from '../partition.ts';
import type { PlacementTable } from '../placement-table.ts';

export interface DataSize {
  readonly keys: number;
  readonly bytes: number;
}

/** A namespace with its size in one store, the *measured store*. */
export interface MeasuredNamespace {
  readonly name: string;
  readonly placement: Placement;
  /** Set if the namespace keeps all its keys in this partition. */
  readonly onlyPartition?: Partition | undefined;
  /**
   * Set if the namespace is eventual and spans several partitions. An atomic operation on arbitrary keys
   * then works only while every store of a region holds all keys.
   */
  readonly isEventualAcrossPartitions?: boolean;
  /** The namespace's key count and size in the measured store. `undefined` if its keys have not been counted yet. */
  readonly usage: DataSize | undefined;
}

/** Namespaces with the same placement. Their keys are on the same stores. */
export interface PlacementGroup {
  readonly placement: Placement;
  readonly names: readonly string[];
  /** The partitions that can contain keys. */
  readonly partitions: readonly Partition[];
  /** The average size of one partition, summed over the group's namespaces, for a single replica. */
  readonly sizePerPartition: DataSize;
}

export const ZERO_SIZE: DataSize = { keys: 0, bytes: 0 };

/**
 * Groups namespaces by placement, and estimates how much data each group has in one partition. The estimate is taken from a single store,
 * `measuredAt`, which is enough because hashing spreads keys evenly. Namespaces of unknown size count as empty, and are listed in
 * `uncounted`.
 */
export function* groupByPlacement(
  namespaces: readonly MeasuredNamespace[],
  table: PlacementTable,
  measuredAt: StoreName,
): Coroutine<{ readonly groups: readonly PlacementGroup[]; readonly uncounted: readonly string[] }> {
  const uncounted: string[] = [];
  const groups: PlacementGroup[] = [];
  for (const members of Map.groupBy(namespaces, ({ placement, onlyPartition }) =>
    JSON.stringify([placement, onlyPartition]),
  ).values()) {
    const { placement, onlyPartition } = members[0]!;
    const partitions = onlyPartition === undefined ? ALL_PARTITIONS : [onlyPartition];
    const measuredPartitionCount = partitions.filter((partition) =>
      table.hosts(measuredAt, placement, partition),
    ).length;
    const isKnown = ({ usage }: MeasuredNamespace) => measuredPartitionCount > 0 && usage !== undefined;
    uncounted.push(...members.filter((member) => !isKnown(member)).map(({ name }) => name));
    const total = members.filter(isKnown).reduce((sum, { usage = ZERO_SIZE }) => sumSizes(sum, usage), ZERO_SIZE);
    const sizePerPartition =
      measuredPartitionCount === 0
        ? ZERO_SIZE
        : { keys: total.keys / measuredPartitionCount, bytes: total.bytes / measuredPartitionCount };
    groups.push({ placement, names: members.map(({ name }) => name), partitions, sizePerPartition });
    yield;
  }
  return { groups, uncounted };
}

/** Adds `more` to a store's size, in place. Called millions of times for large clusters, so it avoids allocations. */
export function addToStoreSize(
  sizes: Map<StoreName, { keys: number; bytes: number }>,
  store: StoreName,
  more: DataSize,
): void {
  const size = sizes.get(store);
  if (!size) {
    sizes.set(store, { ...more });
    return;
  }
  size.keys += more.keys;
  size.bytes += more.bytes;
}

export function sumSizes(one: DataSize, other: DataSize): DataSize {
  return { keys: one.keys + other.keys, bytes: one.bytes + other.bytes };
}

export function roundSize({ keys, bytes }: DataSize): DataSize {
  return { keys: Math.round(keys), bytes: Math.round(bytes) };
}
