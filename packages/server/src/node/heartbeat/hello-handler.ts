import { type NodeName, type StoreId, type StoreName, storeNameOf } from '@meridian/core/base/ids';
import type { Message } from '@meridian/core/protocol/messages';
import type { Peer } from '../cluster/peer.ts';
import type { Repair } from '../repair/repair.ts';
import type { Replication } from '../replication/replication.ts';
import type { NodeContext } from '../store/context.ts';

type Dependencies = Pick<NodeContext, 'log' | 'losses' | 'peers' | 'store'>;

export interface HelloCollaborators {
  readonly replication: Pick<Replication, 'identity' | 'receiver'>;
  readonly repair: Pick<Repair, 'pendingComparisons' | 'unclaimedWrites'>;
}

/**
 * Handles a peer's hello message, which names the peer's store: subscribes to that store's changes,
 * and detects whether its disk has changed.
 */
export class HelloHandler {
  readonly #context: Dependencies;
  readonly #collaborators: HelloCollaborators;
  /** The peers whose store differs from the one in the cluster file, so that each is logged only once. */
  readonly #peersWithWrongStore = new Set<NodeName>();

  constructor(context: Dependencies, collaborators: HelloCollaborators) {
    this.#context = context;
    this.#collaborators = collaborators;
  }

  onHello(peer: Peer, hello: Message<'hello'>): void {
    const { peers } = this.#context;
    const { identity, receiver } = this.#collaborators.replication;
    const { storeName } = hello;
    if (storeName !== peer.storeName) {
      this.#reportWrongStore(peer, storeName);
      return;
    }
    const isFirstHelloOfAnyPeer = !peers.hasAnyHello;
    const formerId = peers.recordHello(peer, hello) ?? this.#formerIdOf(peer);
    if (this.fenceIfLost(peer)) return;
    // Check whether the peer knows of writes by this store that its disk lacks, as after a rollback.
    identity.checkForLostWrites(peer);
    if (!peers.sharesStore(peer)) {
      receiver.follow(peer);
      // The peer's disk was lost, or is older than the state that its peers last saw.
      if (formerId !== undefined) this.#collaborators.repair.pendingComparisons.onStoreReplaced(peer, formerId);
    }
    // The check for a rollback of this store waits to hear from the peers, so let it see whether it has heard enough.
    // The first hello from any peer may restart its timeout, because the network may have been down until now.
    identity.onFirstHello(isFirstHelloOfAnyPeer);
  }

  /** Fences the peer if an operator has declared its disk, or this store's disk, lost. Returns whether it is fenced. */
  fenceIfLost(peer: Peer): boolean {
    const { losses } = this.#context;
    peer.isFenced = losses.isOwnDiskFenced || losses.isStoreFenced(peer.storeId);
    return peer.isFenced;
  }

  #reportWrongStore({ node, storeName }: Peer, theirs: StoreName): void {
    if (this.#peersWithWrongStore.has(node)) return;
    this.#peersWithWrongStore.add(node);
    const details = { peer: node, theirs, ours: storeName };
    this.#context.log.error(
      { event: 'peer.store_mismatch', ...details },
      "a peer uses a different store than this node's cluster file assigns to it; give all nodes the same cluster file",
    );
  }

  /** If the peer's store has a new id, returns the former id under which this store replicated from it. */
  #formerIdOf(peer: Peer): StoreId | undefined {
    // How far this store has replicated from each other store, by store id.
    const { positions } = this.#context.store;
    if (peer.storeId === undefined || positions.has(peer.storeId)) return undefined;
    return [...positions.keys()].find((id) => storeNameOf(id) === peer.storeName);
  }
}
