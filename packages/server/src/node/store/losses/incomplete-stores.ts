import type { StoreId } from '@meridian/core/base/ids';
import { INCOMPLETE_IDS_MAX } from '@meridian/core/protocol/calls/repair';
import type { Store } from '../../../ports/store.ts';

/** The metadata entry with the ids, oldest first, separated by spaces. */
const INCOMPLETE_STORES_ENTRY = 'incomplete-stores';

/**
 * The ids of stores that are known to have lost rows, as after a partial restore of a database. Their claims
 * (replication watermarks) still say that they have those rows.
 * A missing record in such a store does not prove a delete. Pings spread the ids, and each store keeps them on disk.
 * A refill (copying the rows from other replicas again) gives the store a new id. The old id stays listed, because
 * backups made under that id still exist.
 */
export class IncompleteStores {
  readonly #store: Store;
  #ids: readonly StoreId[] = [];
  #entry: string | undefined;

  constructor(store: Store) {
    this.#store = store;
  }

  /** The metadata entry is read each time, because another node of a shared store may have written it. */
  ids(): readonly StoreId[] {
    const entry = this.#store.metadataEntry(INCOMPLETE_STORES_ENTRY);
    if (entry !== this.#entry) this.#ids = union(idsIn(entry), this.#ids);
    this.#entry = entry;
    return this.#ids;
  }

  /** A mismatch in this store counts at once, before `MismatchReport` has listed the id. */
  has(id: StoreId | undefined): boolean {
    if (id === this.#store.id && this.#store.shared?.hasMismatch) return true;
    return id !== undefined && this.ids().includes(id);
  }

  get includesThisStore(): boolean {
    return this.has(this.#store.id);
  }

  /** Takes effect immediately, and is durable when the promise resolves. */
  async add(ids: readonly StoreId[]): Promise<void> {
    this.#ids = union(this.ids(), ids);
    const saved = idsIn(this.#entry);
    if (ids.every((id) => saved.includes(id))) return;
    await this.#store.update([], (view) => ({
      writes: [],
      metadataEntries: new Map([
        [INCOMPLETE_STORES_ENTRY, union(idsIn(view.metadataEntry(INCOMPLETE_STORES_ENTRY)), ids).join(' ')],
      ]),
      result: undefined,
    }));
  }
}

function idsIn(entry: string | undefined): readonly StoreId[] {
  return entry ? (entry.split(' ') as StoreId[]) : [];
}

function union(older: readonly StoreId[], newer: readonly StoreId[]): readonly StoreId[] {
  return [...new Set([...older, ...newer])].slice(-INCOMPLETE_IDS_MAX);
}
