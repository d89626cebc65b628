import { type Sequence, type StoreName, storeNameOf } from '@meridian/core/base/ids';
import type { VersionVector } from '@meridian/core/record/causality/version-vector';
import type { Store } from '../../../ports/store.ts';
import type { Catalog } from '../catalog/catalog.ts';
import { updateStreamPositions } from '../metadata/positions.ts';

/**
 * Avoids a needless second bootstrap after a lost disk was replaced. The new disk's first bootstrap may finish without
 * some unreachable stores. This class lists those *skipped* stores, each until it has reported its claims (replication
 * watermarks).
 *
 * Suppose that this store has the lost disk's writes up to sequence 70, and a skipped store then claims 90. Normally
 * that proves that writes are missing here, and starts another bootstrap. But if the two stores share no key, the
 * skipped store has none of those writes, so this store only raises its own claim to 90.
 * Another bootstrap would gain nothing. It would also take this store out of its quorums. If another disk were replaced
 * meanwhile, the cluster would then report that a majority of replicas had lost their data.
 *
 * The list is kept only in memory, because after a restart the disk may really have been rolled back.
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
   * Removes a store from the list, once its reported claims show that it has seen no write of the lost disk (an
   * earlier id of this store) that is missing here.
   */
  forget(name: StoreName): void {
    this.#names.delete(name);
  }

  /** Whether stores were skipped, and none of them can have a key of this store. */
  get shareNoKeysWithThisStore(): boolean {
    const catalog = this.#catalog;
    if (this.#names.size === 0 || catalog.layoutChange || catalog.layout.hasRetiredStores) return false;
    // The cluster's definitions (such as namespace settings) do not count, because a store fetches any that it has missed.
    const keyReplicaLists = catalog.replicaListsIncluding(storeNameOf(this.#store.id));
    return !keyReplicaLists.some((replicas) => replicas.some(({ store }) => this.#names.has(store)));
  }

  /** Inherits a peer's claims about the earlier ids of this store, as the bootstrap would have done. */
  inheritClaims(claims: VersionVector): Promise<void> {
    const ownId = this.#store.id;
    const formerIdClaims = [...claims].filter(([id]) => id !== ownId && storeNameOf(id) === storeNameOf(ownId));
    return updateStreamPositions(this.#store, (view) =>
      (this.shareNoKeysWithThisStore ? formerIdClaims : []).map(([id, sequence]) => {
        // `applied` is the claim, `cursor` is where a stream would resume, and `isFilled` marks the id as fully read.
        const applied = Math.max(sequence, view.position(id)?.applied ?? 0) as Sequence;
        return [id, { cursor: applied, applied, isFilled: true }];
      }),
    );
  }
}
