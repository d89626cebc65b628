import { type Sequence, type StoreName, storeNameOf } from '@meridian/core/base/ids';
import type { VersionVector } from '@meridian/core/record/causality/version-vector';
import type { Store } from '../../../ports/store.ts';
import type { Catalog } from '../catalog/catalog.ts';
import { changePositions } from '../metadata/positions.ts';

/**
 * Avoids a needless second bootstrap after a lost disk was replaced. The new disk's first bootstrap may finish without
 * some unreachable stores. This class lists those *skipped* stores, each until it has reported its claims (replication
 * watermarks).
 * A skipped store may report a higher claim about the lost disk than this store has. That normally proves that this
 * store lacks writes, and starts another bootstrap. But a store that shares no key with this one has none of those
 * writes, so this store only inherits the claim. Another bootstrap would gain nothing. It would also take this store
 * out of its quorums, which would be reported as a lost majority if another disk were replaced meanwhile.
 * The list is kept only in memory, because after a restart the disk may really be an older copy.
 */
export class SkippedStores {
  readonly #store: Store;
  readonly #catalog: Catalog;
  #names = new Set<StoreName>();

  constructor(store: Store, catalog: Catalog) {
    this.#store = store;
    this.#catalog = catalog;
  }

  /** Replaces the list. It stays empty for a shared store, whose database can lose commits while this node runs. */
  reset(names: readonly StoreName[] = []): void {
    this.#names = new Set(this.#store.shared ? [] : names);
  }

  /**
   * Unlists a store, once it has reported claims about this store's earlier ids that do not exceed this store's own.
   */
  forget(name: StoreName): void {
    this.#names.delete(name);
  }

  /** Whether stores were skipped, and none of them can have a key of this store. */
  get areUnrelated(): boolean {
    const catalog = this.#catalog;
    if (this.#names.size === 0 || catalog.change || catalog.layout.hasRetired) return false;
    // Skip the first list, which is for the cluster's definitions (such as namespace settings). Every store has all of
    // those, and fetches any that it has missed.
    const [, ...ofKeys] = catalog.replicaListsOf(storeNameOf(this.#store.id));
    return !ofKeys.some((replicas) => replicas.some(({ store }) => this.#names.has(store)));
  }

  /** Inherits a peer's claims about the earlier ids of this store, as the bootstrap would have done. */
  inherit(claims: VersionVector): Promise<void> {
    const ownId = this.#store.id;
    const earlier = [...claims].filter(([id]) => id !== ownId && storeNameOf(id) === storeNameOf(ownId));
    return changePositions(this.#store, (view) =>
      (this.areUnrelated ? earlier : []).map(([id, sequence]) => {
        const applied = Math.max(sequence, view.position(id)?.applied ?? 0) as Sequence;
        return [id, { cursor: applied, applied, isFilled: true }];
      }),
    );
  }
}
