import { type Sequence, type StoreName, storeNameOf } from '@meridian/core/base/ids';
import type { VersionVector } from '@meridian/core/record/causality/version-vector';
import type { Store } from '../../../ports/store.ts';
import type { Catalog } from '../catalog/catalog.ts';
import { changePositions } from '../metadata/positions.ts';

/**
 * The stores that the first bootstrap of a new disk has not read. Each stays listed until it has
 * reported its claims (replication watermarks).
 * Such a store may have replicated further from the lost disk than the others. That normally proves that this disk lacks writes,
 * and starts another bootstrap. But a store that shares no key with this store has none of those writes. Leaving the quorums for
 * another bootstrap would gain nothing, and would be reported as a lost majority if another disk were replaced meanwhile.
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

  /** A database can lose commits without a restart, so nothing is kept for a shared store. */
  reset(names: readonly StoreName[] = []): void {
    this.#names = new Set(this.#store.shared ? [] : names);
  }

  /** Call this when a peer's claims about this store's earlier ids do not exceed this store's own claims. */
  forget(name: StoreName): void {
    this.#names.delete(name);
  }

  /** Whether stores were skipped, and none of them can have a key of this store. */
  get areUnrelated(): boolean {
    const catalog = this.#catalog;
    if (this.#names.size === 0 || catalog.change || catalog.layout.hasRetired) return false;
    // Ignores the replicas of definitions: every store has all definitions, and fetches any that it has missed.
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
