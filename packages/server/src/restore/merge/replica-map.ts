// A restore merges *copies*: the backups of single stores. To know whether it has all the data, and what it means that
// a copy lacks a key, it must know which stores were replicas of each key when they were backed up.

import type { NamespaceId, RecordKey, StoreName } from '@meridian/core/base/ids';
import { effectivePlacement, type LayoutDefinition } from '@meridian/core/cluster/definitions/layout-definition';
import type { Definition } from '@meridian/core/cluster/definitions/namespace-definition';
import { majoritySize } from '@meridian/core/cluster/placement/by-distance';
import { layoutFingerprint, type PlacedRegion, type Placement } from '@meridian/core/cluster/placement/layout';
import { PHASE_RULES } from '@meridian/core/cluster/placement/layout-phases';
import { ALL_PARTITIONS, type Partition, partitionOf } from '@meridian/core/cluster/placement/partition';
import { PlacementTable } from '@meridian/core/cluster/placement/placement-table';
import { xxh3Hashes } from '../../adapters/system/xxh3-hashes.ts';
import type { StoreCopy } from './store-copy.ts';

/** The copies of a key's replicas. Each maps to the key's replication factor in the layout that its store knew. */
export type ReplicaCopies = ReadonlyMap<StoreCopy, number>;

/** Whether every majority of a key's replicas includes one of these copies. */
export function intersectsEveryMajority(copies: readonly StoreCopy[], replicas: ReplicaCopies): boolean {
  return copies.some((copy) => {
    const count = replicas.get(copy) ?? 0;
    return copies.length > count - majoritySize(count);
  });
}

/** Caches the hash rings of layouts, which are slow to compute. */
export class HashRingCache {
  readonly #byFingerprint = new Map<string, PlacementTable>();

  placementTableFor(placed: readonly PlacedRegion[]): PlacementTable {
    const fingerprint = layoutFingerprint({ regions: placed });
    const regions = placed.map((region) => ({ ...region, latitude: 0, longitude: 0, nodes: [] }));
    const table =
      this.#byFingerprint.get(fingerprint) ?? new PlacementTable({ version: 1, cluster: '', regions }, xxh3Hashes.text);
    this.#byFingerprint.set(fingerprint, table);
    return table;
  }
}

/** A layout, and the namespace's placement in it. A layout change has two sides: the old one and the new one. */
type Side = readonly [PlacementTable, Placement];

/**
 * Finds the `ReplicaCopies` of each key of a namespace. The stores were backed up at different times, so each copy is
 * judged by the layout that its own store knew.
 */
export class ReplicaMap {
  readonly #definition: Definition;
  readonly #sides: readonly (readonly [StoreCopy, readonly Side[]])[];
  /** The partitions to check. If no region has several stores, all have the same replicas, so one is enough. */
  readonly #partitions: readonly Partition[];
  readonly #byPartition: ReplicaCopies[] = [];

  /**
   * `definition` has the placement with which the namespace was created. `latest` is the newest layout in the backup. A
   * layout's `running` describes its last change, even a finished one, and is unset if it has never changed.
   */
  constructor(
    id: NamespaceId,
    definition: Definition,
    copies: readonly StoreCopy[],
    latest: LayoutDefinition | undefined,
    rings: HashRingCache,
  ) {
    this.#definition = definition;
    this.#sides = copies.map((copy) => {
      // A copy has no layout if it was made before the first layout was agreed. If the layout has never changed,
      // `latest` is that first layout. Otherwise the copy counts as a replica of no key.
      const layout = copy.layout ?? (latest?.running ? undefined : latest);
      return [copy, layout ? servingSides(layout, id, definition.placement, rings) : []];
    });
    const regions = this.#sides.flatMap(([, sides]) => sides.flatMap(([table]) => table.layout.regions));
    this.#partitions = regions.some(({ stores }) => stores.length > 1) ? ALL_PARTITIONS : [0 as Partition];
  }

  replicasOf(key: RecordKey): ReplicaCopies {
    if (this.#partitions.length === 1) return this.#replicasOfPartition(0 as Partition);
    return this.#replicasOfPartition(partitionOf(xxh3Hashes.text, key, this.#definition.partitionBy));
  }

  /**
   * Whether the complete copies have every key. An eventual key needs one replica. A strong key needs one from every
   * majority, because only a majority is sure to have its latest value.
   */
  get hasEveryKey(): boolean {
    return this.#partitions.every((partition) => {
      const replicas = this.#replicasOfPartition(partition);
      const byStore = new Map<StoreName, StoreCopy>();
      for (const copy of replicas.keys()) if (copy.isComplete) byStore.set(copy.point.store, copy);
      return this.#definition.mode === 'strong'
        ? intersectsEveryMajority([...byStore.values()], replicas)
        : byStore.size > 0;
    });
  }

  /** Whether the replicas of at least one partition satisfy the predicate. */
  someReplicaSet(isChosen: (replicas: ReplicaCopies) => boolean): boolean {
    return this.#partitions.some((partition) => isChosen(this.#replicasOfPartition(partition)));
  }

  /** Whether this copy's store was the only replica of some key. */
  isSoleReplicaOfAnyKey(copy: StoreCopy): boolean {
    return this.someReplicaSet((replicas) => replicas.get(copy) === 1);
  }

  #replicasOfPartition(partition: Partition): ReplicaCopies {
    const cachedReplicas = this.#byPartition[partition];
    if (cachedReplicas) return cachedReplicas;
    const replicas = new Map<StoreCopy, number>();
    for (const [copy, sides] of this.#sides)
      for (const [table, placement] of sides)
        if (table.hosts(copy.point.store, placement, partition))
          replicas.set(copy, table.replicas(placement, partition).length);
    this.#byPartition[partition] = replicas;
    return replicas;
  }
}

/**
 * The sides whose replicas can be relied on to have all their data. During a layout change, the old side qualifies
 * until it starts to delete the moved keys. The new side qualifies once it has copied them, and takes part in quorums.
 */
function servingSides(
  { regions, running }: LayoutDefinition,
  id: NamespaceId,
  initialPlacement: Placement,
  rings: HashRingCache,
): readonly Side[] {
  if (!running) return [[rings.placementTableFor(regions), initialPlacement]];
  // If the change also gives the namespace a new `placement`, `movingFrom` is the old one.
  const { placement, movingFrom = placement } = effectivePlacement(running, id, initialPlacement);
  if (running.phase === 'stable') return [[rings.placementTableFor(regions), placement]];
  // Which side keeps the data in this phase (`stored`), and which forms quorums (`deciding`): 'before', 'after' or
  // 'both'.
  const { stored, deciding } = PHASE_RULES[running.phase];
  const sides: Side[] = [];
  // Cancelling a change from layout A to B starts a change from B (`before`) back to A (`after`). If A forms quorums
  // alone, the cancellation may have come before B had copied its keys, so B does not qualify.
  if (stored !== 'after' && !(running.isCancelled && deciding === 'after'))
    sides.push([rings.placementTableFor(running.before), movingFrom]);
  if (deciding !== 'before') sides.push([rings.placementTableFor(running.after), placement]);
  return sides;
}
