import type { Coroutine } from '../../../base/coroutine.ts';
import type { StoreName } from '../../../base/ids.ts';
import type { Placement } from '../layout.ts';
import { PARTITIONS, type Partition } from '../partition.ts';
import type { PlacementTable } from '../placement-table.ts';

export interface Size {
  readonly keys: number;
  readonly bytes: number;
}

export interface MeasuredNamespace {
  readonly name: string;
  readonly placement: Placement;
  /** The namespace's keys and bytes in the store that was measured. `undefined` if its keys were not counted yet. */
  readonly usage: Size | undefined;
}

/** Namespaces with the same placement. Their keys are on the same stores. */
export interface PlacementGroup {
  readonly placement: Placement;
  readonly names: readonly string[];
  /** The average size of one partition, summed over the group's namespaces, for a single replica. */
  readonly partition: Size;
}

export const NOTHING: Size = { keys: 0, bytes: 0 };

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
  for (const members of Map.groupBy(namespaces, ({ placement }) => JSON.stringify(placement)).values()) {
    const { placement } = members[0]!;
    const held = partitionsAt(measuredAt, placement, table);
    const isKnown = ({ usage }: MeasuredNamespace) => held > 0 && usage !== undefined;
    uncounted.push(...members.filter((member) => !isKnown(member)).map(({ name }) => name));
    const total = members.filter(isKnown).reduce((sum, { usage = NOTHING }) => plus(sum, usage), NOTHING);
    const partition = held === 0 ? NOTHING : { keys: total.keys / held, bytes: total.bytes / held };
    groups.push({ placement, names: members.map(({ name }) => name), partition });
    yield;
  }
  return { groups, uncounted };
}

function partitionsAt(store: StoreName, placement: Placement, table: PlacementTable): number {
  let count = 0;
  for (let partition = 0; partition < PARTITIONS; partition++)
    if (table.hosts(store, placement, partition as Partition)) count += 1;
  return count;
}

/** Adds to the size of one store in place. It is called millions of times for large clusters, so it avoids creating objects. */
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
