import { type StoreId, type StoreName, storeNameOf } from '@meridian/core/base/ids';
import type { NodeContext } from '../store/context.ts';
import {
  entryWithComparison,
  isComparedSinceRetirement,
  parseRetirementComparisons,
  RETIREMENT_ENTRY,
} from '../store/metadata/retirement-metadata.ts';

type Dependencies = Pick<NodeContext, 'appliedSequences' | 'bootstrap' | 'catalog' | 'peers' | 'store'>;

/** The state when a comparison began. `onCompared` ignores the comparison if `id` or `bootstrapCount` has changed. */
interface ComparisonStart {
  /** The layout version of the latest retirement. */
  readonly version: number;
  /** This store's id. */
  readonly id: StoreId;
  /** How many bootstraps this process had started. */
  readonly bootstrapCount: number;
}

/**
 * Determines when this store has all the surviving writes of a retired store.
 *
 * A request waits for the writes that its session token names. If their store has been retired, no stream will deliver
 * them, but they may have reached some other replica. So after a retirement, this store runs an anti-entropy
 * *comparison* with each surviving store. A write that is still missing after that is lost, and requests stop waiting
 * for it.
 *
 * A retirement is identified by the layout version that recorded it. A metadata entry stores, for each surviving store,
 * the latest retirement after which it was compared.
 */
export class RetirementComparisons {
  readonly #context: Dependencies;
  /** The comparisons that were due at the last call of `hasNewlyDue`, as `<store name> <layout version>`. */
  #previouslyDue = new Set<string>();

  constructor(context: Dependencies) {
    this.#context = context;
  }

  /**
   * Whether this store has every surviving write of the retired disk `id` to the keys that the caller needs.
   * `isRelevantStore` must return true for every replica of those keys.
   */
  hasAllSurvivingWrites(id: StoreId, isRelevantStore: (store: StoreName) => boolean): boolean {
    const { bootstrap, catalog } = this.#context;
    // The store must be retired, and not have returned, both in the latest layout (`absentRetiredStores`) and in the
    // layout on this node's disk (`isRetiredAndAway`). An id that the retirement does not list may be the store's new
    // id, after a return that this node has not learned of yet.
    const retired = catalog.layout.absentRetiredStores().find(({ ids }) => ids.includes(id));
    if (!retired || !catalog.layout.isRetiredAndAway(storeNameOf(id)) || !bootstrap.isBootstrapped()) return false;
    return !this.#storesNotComparedSince(retired.since).some(isRelevantStore);
  }

  /** The stores that are *due*: not compared since the latest retirement, and ready for it (`#wouldBeFinal`). */
  storesToCompare(): readonly StoreName[] {
    const version = this.#latestRetirementVersion();
    return version === 0 ? [] : this.#storesNotComparedSince(version).filter((name) => this.#wouldBeFinal(name));
  }

  /** Whether a comparison has become due since the last call, so that anti-entropy should run at once. */
  hasNewlyDue(): boolean {
    const before = this.#previouslyDue;
    this.#previouslyDue = new Set(this.storesToCompare().map((name) => `${name} ${this.#latestRetirementVersion()}`));
    return [...this.#previouslyDue].some((entry) => !before.has(entry));
  }

  /** Call it just before a comparison with `other`, and pass the result to `onCompared`. */
  begin(other: StoreName): ComparisonStart | undefined {
    const { bootstrap, store } = this.#context;
    if (!this.storesToCompare().includes(other)) return undefined;
    return { version: this.#latestRetirementVersion(), id: store.id, bootstrapCount: bootstrap.startedCount };
  }

  /**
   * Records on disk that the comparison with `other` is done, unless this store has taken a new id or begun a bootstrap
   * since the comparison began. Retries if the metadata entry was changed concurrently, as by another node that shares
   * the store. Then wakes the requests with a session token that were waiting (`onProgress`).
   */
  async onCompared(other: StoreName, comparisonStart: ComparisonStart | undefined): Promise<void> {
    const { appliedSequences, bootstrap, store } = this.#context;
    while (comparisonStart?.id === store.id && comparisonStart.bootstrapCount === bootstrap.startedCount) {
      const before = store.metadataEntry(RETIREMENT_ENTRY);
      const after = entryWithComparison(
        before,
        comparisonStart.id,
        [other, comparisonStart.version],
        this.#survivors(),
      );
      if (await store.replaceMetadataEntry(RETIREMENT_ENTRY, before, after)) return appliedSequences.onProgress();
      await store.shared?.refresh();
    }
  }

  /** The layout version of the latest retirement whose store has not returned, or 0. */
  #latestRetirementVersion(): number {
    return Math.max(0, ...this.#context.catalog.layout.absentRetiredStores().map(({ since }) => since));
  }

  #survivors(): readonly StoreName[] {
    const { catalog, peers } = this.#context;
    return peers.otherStores().flatMap(([name]) => (catalog.layout.isRetiredAndAway(name) ? [] : name));
  }

  #storesNotComparedSince(version: number): readonly StoreName[] {
    const { store } = this.#context;
    const compared = parseRetirementComparisons(store.metadataEntry(RETIREMENT_ENTRY), store.id);
    return this.#survivors().filter((name) => !isComparedSinceRetirement(compared, name, version));
  }

  /**
   * Whether a comparison with `other` that began now would be final. It is not if that peer can still reach a retired
   * store, because the peer may then receive more of that store's writes afterwards.
   */
  #wouldBeFinal(other: StoreName): boolean {
    const { bootstrap, catalog, peers } = this.#context;
    const unreachable = peers.bestNodeOfStore(other)?.layout?.unreachable;
    if (!unreachable || !peers.isStoreLive(other) || !bootstrap.isBootstrapped()) return false;
    return catalog.layout
      .absentRetiredStores()
      .every(({ store }) => unreachable.includes(store) || peers.nodesOf(store).length === 0);
  }
}
