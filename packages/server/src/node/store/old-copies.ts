import { layoutFingerprint, type PlacedRegion } from '@meridian/core/cluster/placement/layout';
import type { Store } from '../../ports/store.ts';
import type { Bootstrap } from './bootstrap/bootstrap.ts';
import type { Catalog } from './catalog/catalog.ts';
import { CLEAN_ENTRY } from './metadata/layout-metadata.ts';

/** The regions of `OldCopies.formerLayout`, as JSON. */
const FORMER_LAYOUT_ENTRY = 'former-layout';
/** Names the offline change for which the store has checked its rows, by the layouts before and after it. */
const CHECKED_ENTRY = 'checked-for-change';

interface Dependencies {
  readonly bootstrap: Bootstrap;
  readonly catalog: Catalog;
  readonly layoutFingerprint: number;
  readonly store: Store;
}

/**
 * An *old copy* is a row of a key that the store no longer holds. No delete reaches it, and garbage collection does not
 * wait for it. So it outlives the key's tombstones, and revives the key if it is ever copied or served. A store is
 * *clean* if it is known to have none.
 *
 * This class keeps what the store knows about its old copies. `layout/old-copy-removal.ts` erases them, and
 * `layout/offline-handover.ts` keeps them out of an offline change.
 */
export class OldCopies {
  readonly #dependencies: Dependencies;

  constructor(dependencies: Dependencies) {
    this.#dependencies = dependencies;
  }

  /**
   * An online change cleans every store that takes part. A store that has missed one, or was changed offline, is
   * bootstrapped again, which clears the entry. The entry is valid only for what it names: the store's id and
   * cluster file.
   */
  get isClean(): boolean {
    const { catalog, layoutFingerprint: file, store } = this.#dependencies;
    const [id, cleanedFile] = store.metadataEntry(CLEAN_ENTRY)?.split(' ') ?? [];
    return id === store.id && (catalog.layout.epoch > 0 || cleanedFile === String(file));
  }

  /** Runs `erase`, and then records that the store is clean, unless the layout has changed or a bootstrap has run meanwhile. */
  async cleanWith(erase: () => Promise<void>): Promise<void> {
    const { bootstrap, catalog, layoutFingerprint: file, store } = this.#dependencies;
    const state = (): string =>
      [store.id, catalog.layout.epoch, bootstrap.startedCount, bootstrap.isBootstrapped()].join();
    const stateBefore = state();
    await erase();
    if (bootstrap.isBootstrapped() && state() === stateBefore)
      await store.setMetadataEntry(CLEAN_ENTRY, `${store.id} ${file}`);
  }

  /**
   * Whether the cluster file replaces the agreed layout, and this store has yet to check its rows for that change. Until
   * then it neither supplies rows nor copies any.
   */
  get isCheckPending(): boolean {
    const change = this.offlineChange;
    return change !== undefined && this.#dependencies.store.metadataEntry(CHECKED_ENTRY) !== change;
  }

  /** Identifies the offline change that this node's cluster file makes, if it makes one. */
  get offlineChange(): string | undefined {
    const { bootstrap, catalog, layoutFingerprint: file } = this.#dependencies;
    const { latest } = catalog.layout;
    return latest && bootstrap.isClusterFileDisputed ? `${layoutFingerprint(latest)} ${file}` : undefined;
  }

  /** Whether the running bootstrap copies rows for an offline change. If a check is pending, that was another change. */
  get isCopyingForOfflineChange(): boolean {
    const { bootstrap, store } = this.#dependencies;
    return !bootstrap.isBootstrapped() && Boolean(store.metadataEntry(CHECKED_ENTRY));
  }

  recordChecked(change: string): Promise<void> {
    return this.#dependencies.store.setMetadataEntry(CHECKED_ENTRY, change);
  }

  /** The last layout of a cluster file under which this store is known to have had all its data. */
  get formerLayout(): readonly PlacedRegion[] | undefined {
    const entry = this.#dependencies.store.metadataEntry(FORMER_LAYOUT_ENTRY);
    return entry ? (JSON.parse(entry) as readonly PlacedRegion[]) : undefined;
  }

  /** Does nothing unless the store is bootstrapped under `regions`. Call it before the bootstrap restarts. */
  async recordFormerLayout(regions: readonly PlacedRegion[]): Promise<void> {
    const { bootstrap, store } = this.#dependencies;
    if (!bootstrap.isBootstrappedUnder(layoutFingerprint({ regions }))) return;
    const placed = regions.map(({ name, stores, formerStores = [] }) => ({ name, stores, formerStores }));
    const entry = JSON.stringify(placed);
    if (store.metadataEntry(FORMER_LAYOUT_ENTRY) !== entry) await store.setMetadataEntry(FORMER_LAYOUT_ENTRY, entry);
  }

  /** Whether the entry of a finished offline change is still on disk, where a later change could take it for its own. */
  get remembersFinishedChange(): boolean {
    const { bootstrap, store } = this.#dependencies;
    return (
      Boolean(store.metadataEntry(CHECKED_ENTRY)) && bootstrap.isBootstrapped() && !bootstrap.isClusterFileDisputed
    );
  }

  async forgetFinishedChange(): Promise<void> {
    await this.recordAgreedLayout();
    await this.recordChecked('');
  }

  /** Makes the agreed layout the `formerLayout` of the next offline change. */
  async recordAgreedLayout(): Promise<void> {
    const { latest } = this.#dependencies.catalog.layout;
    if (latest && !latest.running) await this.recordFormerLayout(latest.regions);
  }
}
