import { type StoreId, type StoreName, storeNameOf } from '@meridian/core/base/ids';
import type { Store } from '../../../ports/store.ts';
import type { Peers } from '../../cluster/peers.ts';

const ENTRY_PREFIX = 'known-store/';

/** What this node knows about another store. */
interface KnownStore {
  /** The name of the metadata entry that holds the other store's id. */
  readonly entryName: string;
  /** The saved id that was last read from that entry. */
  id: StoreId | undefined;
  /** The ids that this process has seen in that entry before. They belong to replaced disks. */
  readonly formerIds: Set<StoreId>;
}

/**
 * Runs `write`, which saves the id, and then waits until the read leases from before the id was saved have expired
 * (`Grantor.admitStoreAfterLeasesExpire`). `write` is `undefined` if the id is already saved.
 */
type BeforeNewStore = (id: StoreId, write: (() => Promise<void>) | undefined) => Promise<void>;

/**
 * Tracks the current id of every other store, so that Paxos never counts the promises of a lost disk.
 *
 * Suppose that store B promises a ballot, loses its disk, and returns with a new id. The new B does not know of the
 * promise, so a quorum that still counted it could choose a second value. To prevent that, each Paxos message lists the
 * replicas' ids, and an acceptor rejects a message whose ids differ from those that `idOf` returns.
 *
 * The ids are saved in metadata entries. So they survive a restart, and nodes that share a store see each other's
 * updates, even without any contact with the new B.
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
    // The id that the peer itself reports wins over the saved id, unless it belongs to a fenced or replaced disk.
    const peer = this.#peers.bestNodeOfStore(name);
    const reportedId = peer?.isFenced ? undefined : peer?.storeId;
    return reportedId === undefined || knownStore.formerIds.has(reportedId) ? id : reportedId;
  };

  /** Saves another store's id durably. This must finish before that store is sent any data for its bootstrap. */
  async recordStoreId(id: StoreId): Promise<void> {
    const entryName = ENTRY_PREFIX + storeNameOf(id);
    await this.#beforeNewStore(
      id,
      this.#store.metadataEntry(entryName) === id ? undefined : () => this.#store.setMetadataEntry(entryName, id),
    );
  }

  /**
   * Whether `idOf` is certain to return every store's latest id. If the saved id differs from what `idOf` returns,
   * another node of this store may have saved a newer id than the peer last reported here. That is ruled out if the
   * peer has a claim for the saved id: it has then merged that id's writes, so the saved id is its predecessor.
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
