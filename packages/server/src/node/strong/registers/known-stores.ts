import { type StoreId, type StoreName, storeNameOf } from '@meridian/core/base/ids';
import type { Store } from '../../../ports/store.ts';
import type { Peers } from '../../cluster/peers.ts';

const ENTRY_PREFIX = 'known-store/';

/** What this node knows about another store. */
interface KnownStore {
  /** The name of the metadata entry that holds the other store's id. */
  readonly entryName: string;
  /** The other store's id, as it was last read from this store's disk. */
  id: StoreId | undefined;
  /** The other store's earlier ids, which this process has seen replaced by a newer one. */
  readonly formerIds: Set<StoreId>;
}

/**
 * Called before this store sends any data to the store `id`, which may be the replacement of a lost disk. It waits until earlier read
 * leases have expired (`Grantor.admitStoreAfterLeasesExpire`). `write` saves the id on disk, and is `undefined` if the
 * id is already saved.
 */
type BeforeNewStore = (id: StoreId, write: (() => Promise<void>) | undefined) => Promise<void>;

/**
 * Tracks the current id of every peer store, so that the votes of lost disks are not counted. A store
 * gets a new id when its disk is replaced.
 * A lost disk's promises are gone, so a quorum that counted them could choose a second value.
 * Invariant: once this store has learned of a replaced disk, its acceptor never again joins a quorum that counts promises
 * of the lost disk. The ids are saved on disk, so that this holds after a restart too. If several nodes share this store,
 * it also holds for the nodes that have had no contact with the replacement themselves.
 */
export class KnownStores {
  readonly #store: Store;
  readonly #peers: Peers;
  readonly #learned = new Map<StoreName, KnownStore>();
  /** This store's id, with the store name parsed from it. */
  #ownIdentity: { readonly id: StoreId; readonly name: StoreName };

  readonly #beforeNewStore: BeforeNewStore;

  constructor(store: Store, peers: Peers, beforeNewStore: BeforeNewStore) {
    this.#beforeNewStore = beforeNewStore;
    this.#store = store;
    this.#peers = peers;
    this.#ownIdentity = { id: store.id, name: storeNameOf(store.id) };
    for (const [name] of peers.otherStores()) this.#add(name);
  }

  #add(name: StoreName): KnownStore {
    const entryName = ENTRY_PREFIX + name;
    const knownStore = {
      entryName,
      id: this.#store.metadataEntry(entryName) as StoreId | undefined,
      formerIds: new Set<StoreId>(),
    };
    this.#learned.set(name, knownStore);
    return knownStore;
  }

  /** The id of the store with this name, which may be this one; `undefined` if none is known. */
  idOf = (name: StoreName): StoreId | undefined => {
    const { id: ownId } = this.#store;
    if (this.#ownIdentity.id !== ownId) this.#ownIdentity = { id: ownId, name: storeNameOf(ownId) };
    if (name === this.#ownIdentity.name) return ownId;
    // The store may have joined the cluster after this node started, and then has no entry yet.
    const knownStore = this.#learned.get(name) ?? (this.#peers.bestNodeOfStore(name) && this.#add(name));
    if (!knownStore) return this.#store.metadataEntry(ENTRY_PREFIX + name) as StoreId | undefined;
    const id = this.#store.metadataEntry(knownStore.entryName) as StoreId | undefined;
    if (id !== knownStore.id) {
      if (knownStore.id !== undefined) knownStore.formerIds.add(knownStore.id);
      knownStore.id = id;
    }
    // Prefer the id that the peer reports over the saved one, unless its disk is fenced or that id was replaced since.
    const peer = this.#peers.bestNodeOfStore(name);
    const reportedId = peer?.isFenced ? undefined : peer?.storeId;
    return reportedId === undefined || knownStore.formerIds.has(reportedId) ? id : reportedId;
  };

  /** Records the id of another store. It is durable when the promise resolves. */
  async recordStoreId(id: StoreId): Promise<void> {
    const entryName = ENTRY_PREFIX + storeNameOf(id);
    await this.#beforeNewStore(
      id,
      this.#store.metadataEntry(entryName) === id ? undefined : () => this.#store.setMetadataEntry(entryName, id),
    );
  }

  /**
   * Whether this process is certain to use the latest id of every peer store. Another node that shares this database may
   * have saved a newer id. So a saved id that differs from the id in use makes this `false`, unless the saved id is known
   * to be older. It is older if the peer reports having merged writes made under that id (its `claims`).
   */
  get areIdsCurrent(): boolean {
    return this.#peers.otherStores().every(([name]) => {
      const savedId = this.#store.metadataEntry(ENTRY_PREFIX + name) as StoreId | undefined;
      return (
        savedId === undefined ||
        savedId === this.idOf(name) ||
        this.#peers.bestNodeOfStore(name)?.claims.has(savedId) === true
      );
    });
  }
}
