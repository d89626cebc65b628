import type { Store } from '../../ports/store.ts';
import type { Bootstrap } from './bootstrap/bootstrap.ts';
import type { Catalog } from './catalog/catalog.ts';
import { CLEAN_ENTRY } from './metadata/layout-metadata.ts';

interface Dependencies {
  readonly bootstrap: Bootstrap;
  readonly catalog: Catalog;
  readonly layoutFingerprint: () => number;
  readonly store: Store;
}

/**
 * An *old copy* is a row of a key that the store no longer holds. No delete reaches it, and garbage collection does not
 * wait for it. So it outlives the key's tombstones, and revives the key if it is ever copied or served. A store is
 * *clean* if it is known to have none. `layout/old-copy-removal.ts` erases them.
 */
export class OldCopies {
  readonly #dependencies: Dependencies;

  constructor(dependencies: Dependencies) {
    this.#dependencies = dependencies;
  }

  /**
   * An online change cleans every store that takes part. A store that has missed one is bootstrapped again, which
   * clears the entry. The entry is valid only for what it names: the store's id and first layout.
   */
  get isClean(): boolean {
    const { catalog, layoutFingerprint, store } = this.#dependencies;
    const [id, fingerprint] = store.metadataEntry(CLEAN_ENTRY)?.split(' ') ?? [];
    return id === store.id && (catalog.layout.epoch > 0 || fingerprint === String(layoutFingerprint()));
  }

  /** Runs `erase`, and then records that the store is clean, unless the layout has changed or a bootstrap has run meanwhile. */
  async cleanWith(erase: () => Promise<void>): Promise<void> {
    const { bootstrap, catalog, layoutFingerprint, store } = this.#dependencies;
    const state = (): string =>
      [store.id, catalog.layout.epoch, bootstrap.startedCount, bootstrap.isBootstrapped()].join();
    const stateBefore = state();
    await erase();
    if (bootstrap.isBootstrapped() && state() === stateBefore)
      await store.setMetadataEntry(CLEAN_ENTRY, `${store.id} ${layoutFingerprint()}`);
  }
}
