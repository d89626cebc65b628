import type { NodeName, StoreName } from '../../base/ids.ts';
import type { Replica } from './by-distance.ts';
import type { Layout } from './layout.ts';
import { type LayoutPhase, type LayoutSide, PHASE_RULES } from './layout-phases.ts';
import type { NamespacePlacement } from './namespace.ts';
import type { Partition } from './partition.ts';
import type { PlacementTable } from './placement-table.ts';
import { haveSameStores, jointQuorum, majorityQuorum, type Quorum } from './quorum.ts';
import { votersOf } from './voters.ts';

type BySide = Readonly<Record<'before' | 'after', readonly Replica[]>>;

/**
 * Finds the replicas of partitions while the cluster moves from one layout to another, or a namespace to another placement. The
 * phase of the change decides whether the old replicas, the new ones or both get writes and form quorums (`PHASE_RULES`). An
 * instance describes one phase. A *side* selects the old layout (`before`), the new one (`after`) or `both`.
 * In `PHASE_RULES`, `stored` is the side that gets every write, and `deciding` the side that serves and forms quorums.
 * The parameter `placed` is a namespace's placement, with its previous placement (`movingFrom`) if that is changing.
 */
export class ChangingPlacement {
  readonly phase: LayoutPhase;
  /** The nodes that only the old layout has. They reject requests once the change is over. */
  readonly removedNodes: ReadonlySet<NodeName>;
  readonly #oldTable: PlacementTable;
  readonly #newTable: PlacementTable;
  /** Caches the union of an old and a new list of replicas, so that the same two lists always give the same array object. */
  readonly #unions = new WeakMap<readonly Replica[], WeakMap<readonly Replica[], readonly Replica[]>>();
  /** The joint quorum of each union in `#unions` whose old and new replicas differ. */
  readonly #quorums = new WeakMap<readonly Replica[], Quorum>();
  readonly #everyStore: BySide;
  readonly #voters: BySide;
  /**
   * Data always moves from the old layout (`before`) to the new (`after`). In a change from A to B, the *original*
   * layout A is `before`, and the *requested* layout B is `after`. Once it is cancelled, B is `before` and A `after`.
   */
  readonly #originalSide: 'before' | 'after';
  readonly #requestedSide: 'before' | 'after';

  /** `isCancelled` means that the layout change is being rolled back, so that `after` is the original layout. */
  constructor(before: PlacementTable, after: PlacementTable, phase: LayoutPhase, isCancelled = false) {
    this.phase = phase;
    this.#originalSide = isCancelled ? 'after' : 'before';
    this.#requestedSide = isCancelled ? 'before' : 'after';
    this.#oldTable = before;
    this.#newTable = after;
    this.#everyStore = { before: allStoresAsReplicas(before), after: allStoresAsReplicas(after) };
    this.#voters = { before: votersOf(before.layout.regions), after: votersOf(after.layout.regions) };
    const oldNodes = before.layout.regions.flatMap(({ nodes }) => nodes.map(({ name }) => name));
    this.removedNodes = new Set(oldNodes.filter((name) => !after.node(name)));
  }

  /**
   * Whether clients should leave this node, because the change removes it. That begins only once the keys are copied:
   * copying can take hours, and the new nodes serve no keys of their own until then.
   */
  isDeparting(node: NodeName): boolean {
    return PHASE_RULES[this.phase].deciding !== 'before' && this.removedNodes.has(node);
  }

  /** The replicas that serve the partition in this phase, and form its quorums. Pass `side` to get those of one particular layout. */
  replicas(
    placed: NamespacePlacement,
    partition: Partition,
    side = PHASE_RULES[this.phase].deciding,
  ): readonly Replica[] {
    return this.#replicasOn(side, placed, partition);
  }

  /** The replicas that get every write of the partition in this phase, whether or not they serve it. */
  holders(placed: NamespacePlacement, partition: Partition): readonly Replica[] {
    return this.#replicasOn(PHASE_RULES[this.phase].stored, placed, partition);
  }

  /** Whether the store is one of the partition's `holders`. */
  hosts(store: StoreName, placed: NamespacePlacement, partition: Partition): boolean {
    return this.holders(placed, partition).some((replica) => replica.store === store);
  }

  /** All stores of the layouts that serve requests (`deciding`) or get writes (`stored`) in this phase. */
  stores(of: 'deciding' | 'stored'): readonly Replica[] {
    return this.#select(PHASE_RULES[this.phase][of], this.#everyStore);
  }

  /** The stores that form the quorums for the metadata in this phase. */
  voters(): readonly Replica[] {
    return this.#select(PHASE_RULES[this.phase].deciding, this.#voters);
  }

  /**
   * The replicas that serve the partition, all from one layout. In a phase in which both layouts serve it, the old layout is chosen if
   * `store` is one of the old replicas, and otherwise the new layout.
   */
  replicasInLayoutOf(store: StoreName, placed: NamespacePlacement, partition: Partition): readonly Replica[] {
    const { deciding } = PHASE_RULES[this.phase];
    const side =
      deciding === 'both' ? (this.#hosts('before', store, placed, partition) ? 'before' : 'after') : deciding;
    return this.#replicasOn(side, placed, partition);
  }

  /** The old layout and the new one, in that order. */
  get layouts(): readonly Layout[] {
    return [this.#oldTable.layout, this.#newTable.layout];
  }

  /** The stores of the original layout. Together they held all data when the layout change started. */
  originalStores(): readonly StoreName[] {
    return this.#everyStore[this.#originalSide].map(({ store }) => store);
  }

  /** Whether the store was added by this change. That stays true if the change is cancelled. */
  isAddedStore(store: StoreName): boolean {
    return !includesStore(this.#everyStore[this.#originalSide], store);
  }

  /** Whether the change gives the store a partition that it did not hold before. It may lack some of those rows until the change ends. */
  gainsPartition(store: StoreName, placed: NamespacePlacement, partition: Partition): boolean {
    return (
      !this.#hosts(this.#originalSide, store, placed, partition) &&
      this.#hosts(this.#requestedSide, store, placed, partition)
    );
  }

  /** Whether the two layouts have different replicas for this partition. */
  isPartitionMoved(placed: NamespacePlacement, partition: Partition): boolean {
    return !haveSameStores(this.#replicasOn('before', placed, partition), this.#replicasOn('after', placed, partition));
  }

  /** Whether the two layouts have different voters. */
  get isCatalogMoved(): boolean {
    return !haveSameStores(this.#voters.before, this.#voters.after);
  }

  /**
   * The quorum for a list of replicas that this object returned. If the list combines old and new replicas, a quorum needs a majority of
   * the old ones and a majority of the new ones (a joint quorum). It therefore overlaps every quorum of the previous and of the next phase.
   */
  quorum(replicas: readonly Replica[]): Quorum {
    return this.#quorums.get(replicas) ?? majorityQuorum(replicas.length);
  }

  #hosts(side: LayoutSide, store: StoreName, placed: NamespacePlacement, partition: Partition): boolean {
    return includesStore(this.#replicasOn(side, placed, partition), store);
  }

  #replicasOn(
    side: LayoutSide,
    { placement, movingFrom = placement }: NamespacePlacement,
    partition: Partition,
  ): readonly Replica[] {
    if (side === 'after') return this.#newTable.replicas(placement, partition);
    const before = this.#oldTable.replicas(movingFrom, partition);
    return side === 'before' ? before : this.#unionOf(before, this.#newTable.replicas(placement, partition));
  }

  #select(side: LayoutSide, { before, after }: BySide): readonly Replica[] {
    if (side === 'both') return this.#unionOf(before, after);
    return side === 'before' ? before : after;
  }

  #unionOf(before: readonly Replica[], after: readonly Replica[]): readonly Replica[] {
    let unions = this.#unions.get(before);
    if (!unions) {
      unions = new WeakMap();
      this.#unions.set(before, unions);
    }
    let union = unions.get(after);
    if (!union) {
      union = haveSameStores(before, after)
        ? after
        : [...before, ...after.filter(({ store }) => !includesStore(before, store))];
      if (union !== after) this.#quorums.set(union, jointQuorum(before, after));
      unions.set(after, union);
    }
    return union;
  }
}

/** All stores of a layout as a list of replicas, for data that every store holds. */
export function allStoresAsReplicas(table: PlacementTable): readonly Replica[] {
  return table.allStores().map(({ name, region }) => ({ store: name, region }));
}

function includesStore(replicas: readonly Replica[], store: StoreName): boolean {
  return replicas.some((replica) => replica.store === store);
}
