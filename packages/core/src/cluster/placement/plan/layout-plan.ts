// Plans a layout change: the data that it would move, its duration, and its effect on balance and redundancy.

import type { Coroutine } from '../../../base/coroutine.ts';
import type { RegionName, StoreName } from '../../../base/ids.ts';
import type { Replica } from '../by-distance.ts';
import { layoutFingerprint } from '../layout.ts';
import type { Partition } from '../partition.ts';
import type { PlacementTable } from '../placement-table.ts';
import {
  addToStoreSize,
  type DataSize,
  groupByPlacement,
  type MeasuredNamespace,
  type PlacementGroup,
  roundSize,
  sumSizes,
  ZERO_SIZE,
} from './placement-groups.ts';
import { estimateBalance, type RegionBalance } from './store-balance.ts';
import { assessZoneOutages, type ZoneLoss } from './zone-losses.ts';

/**
 * The assumed ingest rate of a store in keys per second, for estimating the duration of a change. It includes the time in which
 * the old replicas check and delete their copies. The benchmark `join` measures it with small values.
 */
export const BOOTSTRAP_KEYS_PER_SECOND = 10_000;
/**
 * The assumed ingest rate of a store in bytes per second: a link of 100 Mbit/s. With large values,
 * this rate determines the estimated duration of a change.
 */
export const BOOTSTRAP_BYTES_PER_SECOND = 12_500_000;

export interface LayoutChange {
  readonly before: PlacementTable;
  readonly after: PlacementTable;
  readonly namespaces: readonly MeasuredNamespace[];
  /** The store in which the namespaces were measured. */
  readonly measuredStore: StoreName;
  /** Whether a store's data is lost, so that it cannot be the source of a move. */
  readonly isLost: (store: StoreName) => boolean;
}

/** The data that the replica `to` must receive, and a replica `from` that has it. */
export interface Move extends DataSize {
  readonly from: Replica;
  readonly to: Replica;
  readonly partitions: number;
}

/** A group of partitions that have fewer replicas after the change. During the change, all old replicas are kept. */
export interface ReducedRedundancy {
  readonly namespaces: readonly string[];
  readonly partitions: number;
  readonly replicasBefore: number;
  readonly replicasAfter: number;
}

/** What a layout change would move, and how balanced the stores would be. All sizes are estimates. */
export interface LayoutPlan {
  readonly moves: readonly Move[];
  /**
   * The total traffic of the change. It can exceed the sum of `moves`, because a store reads the data that it gains
   * from every old replica, not just from one. `seconds` is the time until the slowest store has all its data,
   * assuming that no store ingests more than `keysPerSecond` and `bytesPerSecond`.
   */
  readonly refill: DataSize & {
    readonly seconds: number;
    readonly keysPerSecond: number;
    readonly bytesPerSecond: number;
  };
  /** The partitions that would have fewer replicas after the change. */
  readonly thinner: readonly ReducedRedundancy[];
  readonly regions: readonly {
    readonly name: RegionName;
    /** The region's balance before the change. `undefined` if the region is new. */
    readonly before: RegionBalance | undefined;
    /** The region's balance after the change. `undefined` if the new layout omits the region. */
    readonly after: RegionBalance | undefined;
  }[];
  /** The impact of losing each zone of the new layout. */
  readonly zones: readonly ZoneLoss[];
  /** The namespaces in which multi-key operations work before the change, but would not afterwards. */
  readonly spread: readonly string[];
  /** The namespaces whose size is unknown. The plan's numbers of keys and bytes do not include them. */
  readonly uncounted: readonly string[];
}

/** Computes what a layout change would move. For a change that would lose data, `problem` gives the reason. */
export function* planLayout(
  change: LayoutChange,
): Coroutine<{ readonly plan: LayoutPlan } | { readonly problem: string }> {
  const { before, after, namespaces, measuredStore, isLost } = change;
  const { groups, uncounted } = yield* groupByPlacement(namespaces, before, measuredStore);
  const changes: PartitionChange[] = [];
  for (const group of groups) {
    changes.push(...partitionChanges(before, after, group, isLost));
    yield;
  }
  const problem = findTooFewStores(before, after, groups) ?? findLostOnlyCopies(changes);
  if (problem !== undefined) return { problem };
  const isSame = layoutFingerprint(before.layout) === layoutFingerprint(after.layout);
  const [balanceBefore, balanceAfter] = [yield* estimateBalance(before, groups), yield* estimateBalance(after, groups)];
  const names = new Set([...balanceBefore.keys(), ...balanceAfter.keys()]);
  const plan = {
    moves: computeMoves(changes),
    refill: estimateTraffic(isSame ? [] : changes),
    thinner: findReducedRedundancy(changes),
    regions: [...names].map((name) => ({ name, before: balanceBefore.get(name), after: balanceAfter.get(name) })),
    zones: assessZoneOutages(after, groups),
    spread: namespaces
      .filter((namespace) => breaksMultiKeyOperations(before, after, namespace))
      .map(({ name }) => name),
    uncounted,
  };
  return { plan };
}

/**
 * Whether the change would break the namespace's atomic multi-key operations. In an eventual namespace that spans
 * several partitions, these work only while each store of a region holds all keys. For example, they work with two
 * replicas on two stores, and break when a third store is added.
 */
function breaksMultiKeyOperations(
  before: PlacementTable,
  after: PlacementTable,
  { placement, isEventualAcrossPartitions }: MeasuredNamespace,
): boolean {
  return (
    isEventualAcrossPartitions === true &&
    before.layout.regions.some(({ name, stores }) => {
      const replicas = placement === 'all' ? 1 : (placement[name] ?? 0);
      return replicas >= stores.length && replicas < after.storesOf(name).length;
    })
  );
}

/** The old and new replicas of one partition, for a group of namespaces that have the same placement. */
interface PartitionChange {
  readonly group: PlacementGroup;
  readonly partition: Partition;
  /** The partition's replicas before the change, without stores whose data is lost. */
  readonly before: readonly Replica[];
  readonly after: readonly Replica[];
}

/** Lists the partitions whose replicas differ between the two layouts, for one group of namespaces with the same placement. */
function partitionChanges(
  before: PlacementTable,
  after: PlacementTable,
  group: PlacementGroup,
  isLost: (store: Replica['store']) => boolean,
): readonly PartitionChange[] {
  const changes: PartitionChange[] = [];
  for (const partition of group.partitions) {
    const oldReplicas = before.replicas(group.placement, partition).filter(({ store }) => !isLost(store));
    const newReplicas = after.replicas(group.placement, partition);
    const isSame =
      oldReplicas.length === newReplicas.length &&
      newReplicas.every((to) => oldReplicas.some(({ store }) => store === to.store));
    if (!isSame) changes.push({ group, partition, before: oldReplicas, after: newReplicas });
  }
  return changes;
}

/**
 * Finds a namespace that needs more replicas in a region than the region would have stores left, and describes the
 * problem. Removing a region entirely passes this check, because the other regions keep their replicas.
 */
function findTooFewStores(
  before: PlacementTable,
  after: PlacementTable,
  groups: readonly PlacementGroup[],
): string | undefined {
  for (const { placement, names } of groups) {
    if (placement === 'all') continue;
    for (const [region, wantedReplicas] of Object.entries(placement)) {
      const stores = after.storesOf(region as RegionName).length;
      if (stores === 0 || stores >= wantedReplicas || stores >= before.storesOf(region as RegionName).length) continue;
      return `The placement of ${formatNames(names)} needs ${wantedReplicas} replicas in ${region}, but the new layout leaves only ${stores} of that region's stores. Keep more stores there.`;
    }
  }
  return undefined;
}

function findLostOnlyCopies(changes: readonly PartitionChange[]): string | undefined {
  const partitionsLeftWithoutReplica = changes.filter(({ before, after }) => before.length > 0 && after.length === 0);
  if (partitionsLeftWithoutReplica.length === 0) return undefined;
  const names = [...new Set(partitionsLeftWithoutReplica.flatMap(({ group }) => group.names))];
  const holders = new Map(
    partitionsLeftWithoutReplica.flatMap(({ before }) => before.map(({ store, region }) => [store, region] as const)),
  );
  const regions = [...new Set(holders.values())];
  return `The only copy of keys in ${formatNames(names)} is on stores that the new layout leaves out: ${formatNames([...holders.keys()])} in ${formatNames(regions)}. Keep those stores, or first move the data to a namespace with replicas elsewhere.`;
}

function computeMoves(changes: readonly PartitionChange[]): readonly Move[] {
  const moves = new Map<string, { from: Replica; to: Replica; partitions: Set<number>; size: DataSize }>();
  for (const { group, partition, before, after } of changes)
    for (const to of after) {
      if (before.length === 0 || before.some(({ store }) => store === to.store)) continue;
      const sameRegionReplicas = before.filter(({ region }) => region === to.region);
      const from = chooseSource(sameRegionReplicas.length > 0 ? sameRegionReplicas : before, partition);
      const link = `${from.store} ${to.store}`;
      const move = moves.get(link) ?? { from, to, partitions: new Set(), size: ZERO_SIZE };
      move.partitions.add(partition);
      move.size = sumSizes(move.size, group.sizePerPartition);
      moves.set(link, move);
    }
  return [...moves.values()]
    .map(({ from, to, partitions, size }) => ({ from, to, partitions: partitions.size, ...roundSize(size) }))
    .sort((one, other) => other.bytes - one.bytes || other.partitions - one.partitions);
}

/** Chooses the source of a partition's move, so that the load is spread over all replicas that have it. */
function chooseSource(sources: readonly Replica[], partition: number): Replica {
  return sources[partition % sources.length]!;
}

function estimateTraffic(changes: readonly PartitionChange[]): LayoutPlan['refill'] {
  const received = new Map<StoreName, DataSize>();
  for (const { group, before, after } of changes)
    for (const { store } of after)
      if (!before.some((replica) => replica.store === store))
        for (const _source of before) addToStoreSize(received, store, group.sizePerPartition);
  const sizes = [...received.values()];
  const seconds = sizes.map(({ keys, bytes }) =>
    Math.max(keys / BOOTSTRAP_KEYS_PER_SECOND, bytes / BOOTSTRAP_BYTES_PER_SECOND),
  );
  const total = sizes.reduce(sumSizes, ZERO_SIZE);
  return {
    ...roundSize(total),
    seconds: Math.ceil(Math.max(0, ...seconds)),
    keysPerSecond: BOOTSTRAP_KEYS_PER_SECOND,
    bytesPerSecond: BOOTSTRAP_BYTES_PER_SECOND,
  };
}

function findReducedRedundancy(changes: readonly PartitionChange[]): readonly ReducedRedundancy[] {
  const reductions = changes.filter(({ before, after }) => after.length < before.length);
  const similarChanges = Map.groupBy(reductions, ({ group, before, after }) =>
    JSON.stringify([group.placement, before.length, after.length]),
  );
  return [...similarChanges.values()]
    .map((members) => {
      const { before, after } = members[0]!;
      // A single-partition namespace has a group of its own, so several groups can share a placement and a partition.
      const groups = new Set(members.map(({ group }) => group));
      return {
        namespaces: [...groups].flatMap(({ names }) => names),
        partitions: new Set(members.map(({ partition }) => partition)).size,
        replicasBefore: before.length,
        replicasAfter: after.length,
      };
    })
    .sort((one, other) => one.replicasAfter - other.replicasAfter);
}

const NAMES_LISTED = 5;

function formatNames(names: readonly string[]): string {
  const rest = names.length - NAMES_LISTED;
  return rest > 0 ? `${names.slice(0, NAMES_LISTED).join(', ')} and ${rest} more` : names.join(', ');
}
