import type { NodeName, StoreId } from '@meridian/core/base/ids';
import { type ClusterIdentity, clusterText, isSameCluster } from '@meridian/core/cluster/cluster-identity';
import type { KnownLayout } from '@meridian/core/cluster/definitions/known-layout';
import type { Log } from '../../ports/log.ts';
import { CLUSTER_ID_METADATA, type Store } from '../../ports/store.ts';
import type { ConnectionRejection } from '../../ports/transport.ts';
import type { Peer } from './peer.ts';
import type { Peers } from './peers.ts';
import type { Rejections } from './rejections.ts';

// A store opens only under its own cluster's name (`layout/former-cluster.ts`), but two clusters can have the same name.
// Their data must not mix. So connected nodes compare their stores' cluster ids. A peer whose store belongs to another
// cluster is *foreign*, and is rejected.
//
// To decide which side has the wrong store, a node counts the votes of its *witnesses*, normally the nodes of the other
// stores. A store without a cluster id takes that of its peers.

/** The metadata entry with the name of the store's cluster. A new store lacks it. */
export const CLUSTER_ENTRY = 'cluster';

/** What a node tells a new peer about its store. */
export interface StoreOrigin extends ClusterIdentity {
  readonly storeId: StoreId | undefined;
}

interface Dependencies {
  /** The cluster's name. */
  readonly name: string;
  readonly store: Store;
  readonly peers: Peers;
  /** Records why peers reject this node's connections. */
  readonly rejections: Rejections;
  readonly layout: KnownLayout;
  readonly log: Log;
}

/** Maintains the cluster identity of this node's store, and compares it with the origins of the connected peers. */
export class Membership {
  /** Peers belong to another cluster, and it is probably this node that has the wrong store. */
  isOutvoted = false;
  readonly #dependencies: Dependencies;
  readonly #origins = new Map<NodeName, StoreOrigin>();
  readonly #foreignOrigins = new Map<NodeName, StoreOrigin>();
  #id: string | null;
  /** Whether a witness has agreed with this store's identity since the node started. */
  #hasWitnessAgreed = false;
  #isSaving = false;
  /** The id at the last `update`, to detect a change. */
  #announcedId: string | null;

  constructor(dependencies: Dependencies) {
    this.#dependencies = dependencies;
    this.#id = dependencies.store.metadataEntry(CLUSTER_ID_METADATA) ?? null;
    this.#announcedId = this.#id;
  }

  get id(): string | null {
    this.#id ??= this.#dependencies.layout.clusterId ?? null;
    return this.#id;
  }

  get origin(): StoreOrigin {
    const { name, store } = this.#dependencies;
    return { id: this.id, name, storeId: store.id };
  }

  /** Records and evaluates the origin that a peer has sent. */
  recordPeerOrigin(node: NodeName, origin: StoreOrigin): void {
    const { store, peers } = this.#dependencies;
    // A peer that should share this store, but has another store id, is on another database. Either its URL is wrong,
    // or the database was replaced. To tell which, it waits to hear whether this node still reaches the original
    // database. An idle node would not know, so query the database now.
    if (origin.storeId !== store.id && peers.nodesSharingOwnStore().some((peer) => peer.node === node))
      store.shared?.refresh().catch(() => undefined);
    this.#origins.set(node, origin);
    this.#classifyPeer(node, origin);
  }

  forget(node: NodeName): void {
    this.#origins.delete(node);
    this.#foreignOrigins.delete(node);
  }

  /** Records a rejection that arrives before the node has started. */
  onRejected(node: NodeName, rejection: ConnectionRejection | undefined): void {
    const peer = this.#dependencies.peers.get(node);
    if (peer) this.#dependencies.rejections.record(peer, rejection);
  }

  /** Whether the peer belongs to the same cluster or to another. `undefined` while that is not known. */
  verdictOn(node: NodeName): 'same' | 'other' | undefined {
    if (!this.#origins.has(node)) return undefined;
    return this.#foreignOrigins.has(node) ? 'other' : 'same';
  }

  /** Whether every store that is not retired is connected, and belongs to this cluster. */
  get isUnanimous(): boolean {
    const witnesses = this.#witnesses();
    return storeCount(witnesses.filter(({ node }) => this.verdictOn(node) === 'same')) === storeCount(witnesses);
  }

  /** Re-evaluates the membership. Returns whether the cluster id has changed, so that the peers must be notified. */
  update(): boolean {
    const isChanged = this.id !== this.#announcedId;
    this.#announcedId = this.id;
    if (isChanged) for (const [node, origin] of this.#origins) this.#classifyPeer(node, origin);
    this.#countVotes();
    this.#save();
    return isChanged;
  }

  /** Describes this store's cluster, and the cluster in which its node runs. */
  describeClusterMismatch(): string {
    const { name } = this.#dependencies;
    const other = [...this.#foreignOrigins.values()].find((origin) => origin.name === name);
    return `${clusterText(this.origin)}, not ${other ? clusterText(other) : name}`;
  }

  problems(): readonly string[] {
    if (this.isOutvoted) return [];
    return [...this.#foreignOrigins].map(([node, origin]) => this.#describeRejection(node, origin));
  }

  #describeRejection(node: NodeName, origin: StoreOrigin): string {
    return `it rejects ${node}, whose store belongs to the cluster ${clusterText(origin)}, not ${clusterText(this.origin)}; restart the node that has the wrong store with its own, or an empty one`;
  }

  #classifyPeer(node: NodeName, origin: StoreOrigin): void {
    if (isSameCluster(this.origin, origin)) {
      this.#foreignOrigins.delete(node);
      this.#id ??= origin.id;
      return;
    }
    if (!this.#foreignOrigins.has(node))
      this.#dependencies.log.error(
        { event: 'cluster.foreign_peer', peer: node },
        this.#describeRejection(node, origin).replace('it', 'this node'),
      );
    this.#foreignOrigins.set(node, origin);
  }

  /**
   * Sets `isOutvoted`. Normally the foreign stores must outnumber this store and the stores that agree with it. But one
   * foreign store is enough if no witness has agreed with this store yet.
   */
  #countVotes(): void {
    this.isOutvoted = false;
    if (this.#hasWitnessAgreed && this.#foreignOrigins.size === 0) return;
    const witnesses = this.#witnesses();
    const agreeingStoreCount = storeCount(witnesses.filter(({ node }) => this.verdictOn(node) === 'same'));
    // A store that contradicts its own cluster file is no evidence against this store.
    const opposingStoreCount = storeCount(
      witnesses.filter(({ node }) => this.#foreignOrigins.get(node)?.name === this.#dependencies.name),
    );
    this.#hasWitnessAgreed ||= agreeingStoreCount > 0;
    this.isOutvoted = opposingStoreCount > (this.#hasWitnessAgreed ? agreeingStoreCount + 1 : 0);
  }

  /**
   * The peers that can vouch for this store. Nodes that share the store may share the mistake, so they
   * count only if it is the only store.
   */
  #witnesses(): readonly Peer[] {
    const { peers, layout } = this.#dependencies;
    // A retired store that has not returned has no vote.
    const others = peers.otherStores().flatMap(([name, nodes]) => (layout.isRetiredAndAway(name) ? [] : nodes));
    return others.length > 0 ? others : peers.nodesSharingOwnStore();
  }

  #save(): void {
    const { store, name } = this.#dependencies;
    const { id } = this;
    const metadata = new Map<string, string>();
    if (id !== null && store.metadataEntry(CLUSTER_ID_METADATA) === undefined) metadata.set(CLUSTER_ID_METADATA, id);
    if (store.metadataEntry(CLUSTER_ENTRY) !== name) metadata.set(CLUSTER_ENTRY, name);
    if (metadata.size === 0 || this.#isSaving) return;
    this.#isSaving = true;
    // After a failure, such as on a full disk, the next tick retries.
    const end = (): void => {
      this.#isSaving = false;
    };
    store.update([], () => ({ writes: [], metadataEntries: metadata, result: undefined })).then(end, end);
  }
}

function storeCount(peers: readonly Peer[]): number {
  return new Set(peers.map(({ storeName }) => storeName)).size;
}
