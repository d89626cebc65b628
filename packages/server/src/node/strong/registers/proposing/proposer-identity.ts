import { type NamespaceId, namespaceIdOf, type RecordKey, type StoreId, type StoreName } from '@meridian/core/base/ids';
import { type ProposerId, proposerIdFor, RoundNumbers } from '@meridian/core/consensus/paxos/ballot';
import { type Floor, highestFloor, NO_FLOOR } from '@meridian/core/consensus/paxos/floor';
import type { Random } from '../../../../ports/random.ts';
import type { Store } from '../../../../ports/store.ts';
import { StatusCache } from '../intents/status-cache.ts';
import type { KnownStores } from '../known-stores.ts';

/** The length of an *incarnation*: a random id for one run of the process. */
const INCARNATION_LENGTH = 16;

/** This node's identity as a Paxos proposer: its proposer id, its counter of rounds, and what it knows of transactions and of other stores' ids. */
export class ProposerIdentity {
  readonly rounds = new RoundNumbers();
  readonly statusCache: StatusCache;
  /** The stores of which some acceptor has known another id than this node. */
  readonly disputedStores = new Set<StoreName>();
  readonly #store: Store;
  readonly #knownStores: KnownStores;
  /** A random id of this run of the process. */
  readonly #incarnation: string;
  readonly #floors = new Map<NamespaceId, Floor>();
  #cachedId: { readonly store: StoreId; readonly proposer: ProposerId } | undefined;

  constructor(store: Store, knownStores: KnownStores, random: Random, statusesMax?: number) {
    this.statusCache = new StatusCache(statusesMax);
    this.#store = store;
    this.#knownStores = knownStores;
    this.#incarnation = random.id(INCARNATION_LENGTH);
  }

  /** The proposer id. It changes with each start of the process and with each new id of the store, so that no ballot is used twice. */
  get id(): ProposerId {
    const { id } = this.#store;
    if (this.#cachedId?.store !== id) this.#cachedId = { store: id, proposer: proposerIdFor(id, this.#incarnation) };
    return this.#cachedId.proposer;
  }

  /**
   * Returns the highest floor in the key's namespace that this node has learned from other replicas' rejections.
   * A store's *floor* is the highest ballot round and version among the deleted keys that it has garbage-collected from
   * a namespace. For a key without a row, the store rejects proposals that do not exceed the floor.
   */
  highestRemoteFloor(key: RecordKey): Floor {
    return (this.#floors.size > 0 && this.#floors.get(namespaceIdOf(key))) || NO_FLOOR;
  }

  recordRemoteFloor(key: RecordKey, floor: Floor): void {
    this.#floors.set(namespaceIdOf(key), highestFloor([floor, this.highestRemoteFloor(key)]));
  }

  storeIdOf(name: StoreName): StoreId | undefined {
    return this.#knownStores.idOf(name);
  }
}
