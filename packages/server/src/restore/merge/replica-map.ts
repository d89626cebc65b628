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

/** The backup copies of the stores that served a key, each with the number of replicas that the key had then. */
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

/** One layout, with the namespace's placement in it. During a layout change, there is an old side and a new side. */
type Side = readonly [PlacementTable, Placement];

/**
 * Determines which stores' backups (*copies*) are replicas of each key of a namespace. For each copy, it uses the
 * layout that the store knew at the time, which may be an earlier one.
 */
export class ReplicaMap {
  readonly #definition: Definition;
  readonly #sides: readonly (readonly [StoreCopy, readonly Side[]])[];
  /** The partitions to check. If no region has several stores, all have the same replicas, so one is enough. */
  readonly #partitions: readonly Partition[];
  readonly #byPartition: ReplicaCopies[] = [];

  /**
   * `definition` has the placement with which the namespace was created. `latest` is the newest layout in the backup.
   * A layout has `running`, the state of its latest change, only if it has been changed.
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
      // A copy has no layout if it was made before the first layout was agreed. If `latest` records no change, it is
      // used instead. Otherwise the copy counts as a replica of no key.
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

  /** Whether each key is in a complete copy. The latest value of a strong key is only on a majority of its replicas. */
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

  /** Whether `isChosen` holds for the replicas of at least one partition. */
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
 * The sides whose replicas have all their keys. During a layout change, that is the old side until its replicas clean
 * up, and the new side once its replicas take part in quorums.
 */
function servingSides(
  { regions, running }: LayoutDefinition,
  id: NamespaceId,
  initialPlacement: Placement,
  rings: HashRingCache,
): readonly Side[] {
  // `running` is the state of the latest layout change, from the layout `before` to the layout `after`.
  if (!running) return [[rings.placementTableFor(regions), initialPlacement]];
  // If that change gives the namespace a new `placement`, `movingFrom` is the old one.
  const { placement, movingFrom = placement } = effectivePlacement(running, id, initialPlacement);
  if (running.phase === 'stable') return [[rings.placementTableFor(regions), placement]];
  // Which layout's replicas keep the data in this phase (`stored`), and which form its quorums (`deciding`).
  const { stored, deciding } = PHASE_RULES[running.phase];
  const sides: Side[] = [];
  // A cancelled change runs in reverse, so `before` is then the abandoned layout. If only `after` forms quorums, the
  // stores of `before` may never have received their keys.
  if (stored !== 'after' && !(running.isCancelled && deciding === 'after'))
    sides.push([rings.placementTableFor(running.before), movingFrom]);
  if (deciding !== 'before') sides.push([rings.placementTableFor(running.after), placement]);
  return sides;
}
