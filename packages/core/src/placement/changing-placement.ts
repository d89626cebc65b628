import type { StoreName } from '../ids.ts';
import type { Replica } from './by-distance.ts';
import type { Layout } from './layout.ts';
import { type LayoutPhase, PHASE_RULES, type Side } from './layout-phases.ts';
import type { Placed } from './namespace.ts';
import type { Partition } from './partition.ts';
import type { PlacementTable } from './placement-table.ts';
import { haveSameStores, majorityOf, majorityOfBoth, type Quorum } from './quorum.ts';

/** Finds the replicas of partitions while one layout replaces another, or one placement of a namespace another. */
export class ChangingPlacement {
  readonly phase: LayoutPhase;
  readonly #before: PlacementTable;
  readonly #after: PlacementTable;
  /** Lists of the two layouts -> their union. So equal unions are the same array object, like the lists of a `PlacementTable`. */
  readonly #unions = new WeakMap<readonly Replica[], WeakMap<readonly Replica[], readonly Replica[]>>();
  readonly #quorums = new WeakMap<readonly Replica[], Quorum>();
  readonly #everyStore: { readonly before: readonly Replica[]; readonly after: readonly Replica[] };
  /** The layout in which the change began, and the one that was wanted. */
  readonly #first: 'before' | 'after';
  readonly #wanted: 'before' | 'after';

  /** `isCancelled`: the change is on its way back, so `after` is the layout in which it began. */
  constructor(before: PlacementTable, after: PlacementTable, phase: LayoutPhase, isCancelled = false) {
    this.phase = phase;
    this.#first = isCancelled ? 'after' : 'before';
    this.#wanted = isCancelled ? 'before' : 'after';
    this.#before = before;
    this.#after = after;
    this.#everyStore = { before: storesOf(before), after: storesOf(after) };
  }

  /** The replicas that serve the partition. A `quorum` of them decides. `side`: those of one layout instead. */
  replicas(placed: Placed, partition: Partition, side = PHASE_RULES[this.phase].deciding): readonly Replica[] {
    return this.#find(side, placed, partition);
  }

  /** The replicas that get all writes. */
  holders(placed: Placed, partition: Partition): readonly Replica[] {
    return this.#find(PHASE_RULES[this.phase].stored, placed, partition);
  }

  hosts(store: StoreName, placed: Placed, partition: Partition): boolean {
    return this.holders(placed, partition).some((replica) => replica.store === store);
  }

  /** `replicas` and `holders` of the catalog, which every store has. */
  everyStore(of: 'deciding' | 'stored'): readonly Replica[] {
    return this.#select(PHASE_RULES[this.phase][of], this.#everyStore.before, this.#everyStore.after);
  }

  /** The replicas of one layout: of the old one if this store has a replica there, while both decide. */
  replicasBeside(store: StoreName, placed: Placed, partition: Partition): readonly Replica[] {
    const { deciding } = PHASE_RULES[this.phase];
    const side =
      deciding === 'both' ? (this.#hosts('before', store, placed, partition) ? 'before' : 'after') : deciding;
    return this.#find(side, placed, partition);
  }

  /** The old one and the new one. */
  get layouts(): readonly Layout[] {
    return [this.#before.layout, this.#after.layout];
  }

  /** The stores that had all data when the change began. */
  storesAtFirst(): readonly StoreName[] {
    return this.#everyStore[this.#first].map(({ store }) => store);
  }

  /** Whether the store came with this change. That stays true if the change is cancelled. */
  isNew(store: StoreName): boolean {
    return !has(this.#everyStore[this.#first], store);
  }

  /** Whether the store did not have this partition when the change began, and was to get it. It may lack some of it for as long as that. */
  isGained(store: StoreName, placed: Placed, partition: Partition): boolean {
    return !this.#hosts(this.#first, store, placed, partition) && this.#hosts(this.#wanted, store, placed, partition);
  }

  /** Whether the two layouts have different replicas for this partition. */
  isMoved(placed: Placed, partition: Partition): boolean {
    return !haveSameStores(this.#find('before', placed, partition), this.#find('after', placed, partition));
  }

  /** Whether the two layouts have different stores, so that the catalog gets others. */
  get isCatalogMoved(): boolean {
    return !haveSameStores(this.#everyStore.before, this.#everyStore.after);
  }

  /**
   * Which of these replicas decide. Of a union, those that contain a majority of each layout. Then whatever was decided in the phases before
   * and after has a replica among them.
   */
  quorum(replicas: readonly Replica[]): Quorum {
    return this.#quorums.get(replicas) ?? majorityOf(replicas.length);
  }

  #hosts(side: Side, store: StoreName, placed: Placed, partition: Partition): boolean {
    return has(this.#find(side, placed, partition), store);
  }

  #find(side: Side, { placement, movingFrom = placement }: Placed, partition: Partition): readonly Replica[] {
    if (side === 'after') return this.#after.replicas(placement, partition);
    const before = this.#before.replicas(movingFrom, partition);
    return side === 'before' ? before : this.#unionOf(before, this.#after.replicas(placement, partition));
  }

  #select(side: Side, before: readonly Replica[], after: readonly Replica[]): readonly Replica[] {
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
      union = haveSameStores(before, after) ? after : [...before, ...after.filter(({ store }) => !has(before, store))];
      if (union !== after) this.#quorums.set(union, majorityOfBoth(before, after));
      unions.set(after, union);
    }
    return union;
  }
}

/** All stores, as the replicas of what every store has. */
export function storesOf(table: PlacementTable): readonly Replica[] {
  return table.allStores().map(({ name, region }) => ({ store: name, region }));
}

function has(replicas: readonly Replica[], store: StoreName): boolean {
  return replicas.some((replica) => replica.store === store);
}
