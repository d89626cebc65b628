import type { NodeName } from '@meridian/core/base/ids';
import {
  type ClusterIdentity,
  clusterText,
  isSameCluster,
  mergeClusterIdentity,
  type StoreOrigin,
  withClusterName,
} from '@meridian/core/cluster/cluster-identity';
import type { KnownLayout } from '@meridian/core/cluster/definitions/known-layout';
import { ORIGIN_IDS_MAX } from '@meridian/core/protocol/messages';
import type { Clock } from '../../ports/clock.ts';
import type { Log } from '../../ports/log.ts';
import { CLUSTER_ID_METADATA, type Store } from '../../ports/store.ts';
import type { ConnectionRejection } from '../../ports/transport.ts';
import type { Peer } from './peer.ts';
import type { Peers } from './peers.ts';
import type { Rejections } from './rejections.ts';

// A production node may be started with a disk or database of the staging cluster by mistake. The two clusters' data
// must not mix. So connected nodes compare their stores' *origins*: the cluster's id and names, and the store ids that
// the store knows. A peer whose store belongs to another cluster is *foreign*, and is rejected.
//
// To decide which side has the wrong store, a node counts the votes of its *witnesses*, normally the nodes of the other
// stores. A *blank* store has never joined a cluster, and adopts the identity of its peers.
//
// If the cluster's name in the store differs from the name in the cluster file, either the store is the wrong one, or
// the operator is renaming the cluster. The store is then *unconfirmed* until a witness agrees with it, or an operator
// starts the node alone. It takes the new name once all witnesses' stores belong to the same cluster.

/**
 * If a node of another cluster uses this node's database, that is reported as a problem. The report lasts this long
 * after the last sign of such use, so that monitoring sees it.
 */
const FOREIGN_USE_MS = 300_000;
/**
 * The metadata entry with the name of the store's cluster. Stores of release 0.2.0 lack it.
 */
export const CLUSTER_ENTRY = 'cluster';
const FORMER_NAMES_ENTRY = 'former-cluster-names';

interface Dependencies {
  /** The cluster's name in the cluster file. */
  readonly nameInFile: string;
  readonly store: Store;
  readonly peers: Peers;
  /** Records why peers reject this node's connections. */
  readonly rejections: Rejections;
  /** What the nodes have agreed on: the `latest` layout and the `clusterId`. Each is `undefined` until it is known. */
  readonly layout: KnownLayout;
  readonly isNeverBootstrapped: () => boolean;
  /**
   * Whether blank witnesses are enough to rename an unconfirmed store. If not, a witness that is not blank, or an
   * operator, must confirm the store first.
   */
  readonly blanksConfirmRename: boolean;
  readonly clock: Clock;
  readonly log: Log;
}

/** Maintains the cluster identity of this node's store, and compares it with the origins of the connected peers. */
export class Membership {
  /**
   * The store has recorded a different cluster name than the cluster file has, and no peer has confirmed
   * a rename. The node must not use the store yet.
   */
  isUnconfirmed = false;
  /** Peers belong to another cluster, and it is probably this node that has the wrong store. */
  isOutvoted = false;
  readonly #dependencies: Dependencies;
  readonly #origins = new Map<NodeName, StoreOrigin>();
  readonly #foreignOrigins = new Map<NodeName, StoreOrigin>();
  #identity: ClusterIdentity;
  /** Whether the store has been confirmed, and the node is still completing its start. */
  #isResuming = false;
  /** Whether this store has matched a peer's store that is not blank. It is then no longer blank itself. */
  #hasJoinedCluster = false;
  /** Whether a witness has agreed with this store's identity since the node started. */
  #hasWitnessAgreed = false;
  #isSaving = false;
  /** Whether the shared store has had the cluster file's name at some time since this node started. */
  #wasNameStored = false;
  /** The report that another cluster has used this node's database. */
  #sharedDatabaseProblem: string | undefined;
  #sharedDatabaseAtMs = 0;
  /** The identity at the last `update`, as JSON, to detect a change. */
  #announcedIdentity = '';
  #onConfirmed: () => Promise<void> = () => Promise.resolve();

  constructor(dependencies: Dependencies) {
    const { store, nameInFile } = dependencies;
    this.#dependencies = dependencies;
    this.#identity = {
      id: store.metadataEntry(CLUSTER_ID_METADATA) ?? null,
      name: store.metadataEntry(CLUSTER_ENTRY) ?? nameInFile,
      formerNames: store.metadataEntry(FORMER_NAMES_ENTRY)?.split(' ') ?? [],
    };
  }

  /**
   * Call this once the catalog is loaded. If the store then `isUnconfirmed`, `onConfirmed` is called
   * when it is confirmed. `onConfirmed` must not reject.
   */
  start(onConfirmed: () => Promise<void>): void {
    const { nameInFile, layout, log } = this.#dependencies;
    if (this.#isBlank) this.#identity = { id: null, name: nameInFile, formerNames: [] };
    this.#identity = { ...this.#identity, id: this.id ?? layout.clusterId ?? null };
    this.isUnconfirmed = this.hasNameMismatch && this.#witnesses().length > 0;
    this.#onConfirmed = onConfirmed;
    if (this.hasNameMismatch)
      log.warn(
        { event: 'cluster.name_mismatch', store: this.#identity.name, file: nameInFile },
        'the cluster name in the store differs from the one in the cluster file; unless you are renaming the cluster, check that this node has the right store',
      );
  }

  /** Accepts an unconfirmed store, and resumes the node's start. Resolves when the node has finished starting. */
  async confirm(): Promise<void> {
    if (!this.isUnconfirmed) return;
    this.isUnconfirmed = false;
    this.#isResuming = true;
    await this.#onConfirmed();
    this.#isResuming = false;
  }

  /** Whether the node must reject requests. After a confirmation, that lasts until the node has finished starting. */
  get mustRejectRequests(): boolean {
    return this.isUnconfirmed || this.#isResuming || this.isOutvoted;
  }

  get id(): string | null {
    return this.#identity.id;
  }

  /** Whether the cluster name in the store differs from the name in the cluster file. */
  get hasNameMismatch(): boolean {
    return this.#identity.name !== this.#dependencies.nameInFile;
  }

  get #isBlank(): boolean {
    const { layout, isNeverBootstrapped } = this.#dependencies;
    return !this.#hasJoinedCluster && this.id === null && !layout.latest && isNeverBootstrapped();
  }

  get origin(): StoreOrigin {
    const { store } = this.#dependencies;
    return {
      ...this.#identity,
      isBlank: this.#isBlank,
      // The keys of `positions` are the ids of the stores from which this store has replicated.
      storeIds: [store.id, ...store.positions.keys()].slice(0, ORIGIN_IDS_MAX),
    };
  }

  /** Records and evaluates the origin that a peer has sent. */
  recordPeerOrigin(node: NodeName, origin: StoreOrigin): void {
    const { store, peers } = this.#dependencies;
    // A peer that should share this store, but has another store id (`storeIds[0]`), is on another database. Either its
    // URL is wrong, or the database was replaced. To tell which, it waits to hear whether this node still reaches the
    // original database. An idle node would not know, so query the database now.
    if (origin.storeIds[0] !== store.id && peers.nodesSharingOwnStore().some((peer) => peer.node === node))
      store.shared?.refresh().catch(() => undefined);
    this.#origins.set(node, origin);
    this.#classifyPeer(node, origin);
  }

  forget(node: NodeName): void {
    this.#origins.delete(node);
    this.#foreignOrigins.delete(node);
  }

  /** Lets a node that is waiting for confirmation report why its peers do not connect. */
  onRejected(node: NodeName, rejection: ConnectionRejection | undefined): void {
    const peer = this.#dependencies.peers.get(node);
    if (peer) this.#dependencies.rejections.record(peer, rejection);
  }

  /** Whether the peer belongs to the same cluster or to another. `undefined` while that is not known. */
  verdictOn(node: NodeName): 'same' | 'other' | undefined {
    const origin = this.#origins.get(node);
    if (!origin || this.#needsSecondWitness(origin)) return undefined;
    return this.#foreignOrigins.has(node) ? 'other' : 'same';
  }

  /** Whether every store that is not retired is connected, and belongs to this cluster. */
  get isUnanimous(): boolean {
    const witnesses = this.#witnesses();
    return storeCount(witnesses.filter(({ node }) => this.verdictOn(node) === 'same')) === storeCount(witnesses);
  }

  /**
   * Re-evaluates the membership from the current information. Returns whether the identity has changed,
   * so that the peers must be notified.
   */
  update(): boolean {
    const { blanksConfirmRename, layout, nameInFile } = this.#dependencies;
    if (this.id === null && layout.clusterId) this.#identity = { ...this.#identity, id: layout.clusterId };
    const mayRename = blanksConfirmRename || !this.isUnconfirmed;
    // The rename needs all stores. If a majority were enough, two staging disks in a production cluster of three would
    // agree with each other, and take the production name from the cluster file.
    if (this.hasNameMismatch && mayRename && this.isUnanimous)
      this.#identity = withClusterName(this.#identity, nameInFile);
    const text = JSON.stringify([this.#isBlank, this.id, this.#identity.name, this.#identity.formerNames]);
    const isChanged = text !== this.#announcedIdentity;
    this.#announcedIdentity = text;
    if (isChanged) for (const [node, origin] of this.#origins) this.#classifyPeer(node, origin);
    this.#countVotes();
    if (!this.hasNameMismatch || (this.#hasWitnessAgreed && !this.isOutvoted)) void this.confirm();
    this.#checkStoredName();
    if (!this.isUnconfirmed) this.#save();
    return isChanged;
  }

  /** Describes this store's cluster, and the cluster in which its node runs. */
  describeClusterMismatch(): string {
    const { nameInFile } = this.#dependencies;
    const other = [...this.#foreignOrigins.values()].find(({ name }) => name === nameInFile);
    return `${clusterText(this.#identity)}, not ${other ? clusterText(other) : nameInFile}`;
  }

  problems(): readonly string[] {
    const rejections = this.isOutvoted
      ? []
      : [...this.#foreignOrigins].map(([node, origin]) => this.#describeRejection(node, origin));
    return this.#sharedDatabaseProblem ? [...rejections, this.#sharedDatabaseProblem] : rejections;
  }

  /**
   * Detects a node of another cluster that uses this node's database. Such a node normally fails to start
   * (`adapters/postgres/presence.ts`). If it does start, the only sign is that it overwrites the stored cluster name.
   * `#save` restores the name, and the foreign node overwrites it again for as long as it runs.
   */
  #checkStoredName(): void {
    const { store, nameInFile, clock, log } = this.#dependencies;
    if (!store.shared || this.#isBlank || this.hasNameMismatch) return;
    if (clock.monotonicMs() - this.#sharedDatabaseAtMs >= FOREIGN_USE_MS) this.#sharedDatabaseProblem = undefined;
    const stored = store.metadataEntry(CLUSTER_ENTRY) ?? nameInFile;
    this.#wasNameStored ||= stored === nameInFile;
    // A database that was rolled back may have a former name.
    if (!this.#wasNameStored || stored === nameInFile || this.#identity.formerNames.includes(stored)) return;
    this.#sharedDatabaseAtMs = clock.monotonicMs();
    if (this.#sharedDatabaseProblem) return;
    this.#sharedDatabaseProblem = `a node of the cluster ${stored} has used this database of ${nameInFile} in the last five minutes; give each cluster its own database, and check the data`;
    log.error({ event: 'cluster.database_shared', cluster: stored }, this.#sharedDatabaseProblem);
  }

  #describeRejection(node: NodeName, origin: StoreOrigin): string {
    return `it rejects ${node}, whose store belongs to the cluster ${clusterText(origin)}, not ${clusterText(this.#identity)}; restart the node that has the wrong store with its own, or an empty one`;
  }

  #classifyPeer(node: NodeName, origin: StoreOrigin): void {
    const { nameInFile, log } = this.#dependencies;
    if (this.#needsSecondWitness(origin)) return;
    const ownOrigin = this.origin;
    if (isSameCluster(ownOrigin, origin, nameInFile)) {
      this.#foreignOrigins.delete(node);
      this.#identity = mergeClusterIdentity(ownOrigin, origin, nameInFile);
      this.#hasJoinedCluster ||= !origin.isBlank;
      return;
    }
    if (!this.#foreignOrigins.has(node))
      log.error(
        { event: 'cluster.foreign_peer', peer: node },
        this.#describeRejection(node, origin).replace('it', 'this node'),
      );
    this.#foreignOrigins.set(node, origin);
  }

  /**
   * A blank store does not adopt the cluster name of a single store that contradicts the cluster file.
   * It waits until a second store agrees.
   */
  #needsSecondWitness({ name }: StoreOrigin): boolean {
    if (name === this.#dependencies.nameInFile || !this.#isBlank) return false;
    return storeCount(this.#witnesses().filter(({ node }) => this.#origins.get(node)?.name === name)) < 2;
  }

  /**
   * Sets `isOutvoted`. Normally the foreign stores must outnumber this store and the stores that agree with it. But one
   * foreign store is enough if this store is already in doubt: no witness has agreed with it yet, or its cluster name
   * differs from the file's.
   */
  #countVotes(): void {
    this.isOutvoted = false;
    if (this.#hasWitnessAgreed && this.#foreignOrigins.size === 0) return;
    const witnesses = this.#witnesses();
    const agreeingStoreCount = storeCount(
      witnesses.filter(
        ({ node }) => this.verdictOn(node) === 'same' && !(this.hasNameMismatch && this.#origins.get(node)?.isBlank),
      ),
    );
    // A store that contradicts its own cluster file is no evidence against this store.
    const opposingStoreCount = storeCount(
      witnesses.filter(({ node }) => this.#foreignOrigins.get(node)?.name === this.#dependencies.nameInFile),
    );
    this.#hasWitnessAgreed ||= agreeingStoreCount > 0;
    this.isOutvoted =
      opposingStoreCount > (this.hasNameMismatch || !this.#hasWitnessAgreed ? 0 : agreeingStoreCount + 1);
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
    const { store } = this.#dependencies;
    const { id, name, formerNames } = this.#identity;
    const stored = store.metadataEntry(FORMER_NAMES_ENTRY)?.split(' ') ?? [];
    const metadata = new Map<string, string>();
    if (id !== null && store.metadataEntry(CLUSTER_ID_METADATA) === undefined) metadata.set(CLUSTER_ID_METADATA, id);
    if (formerNames.some((former) => !stored.includes(former))) metadata.set(FORMER_NAMES_ENTRY, formerNames.join(' '));
    // If this node's `name` is already stored as a former name, another node of a shared store has renamed the cluster.
    // This node must not undo that.
    const isOutdated = this.hasNameMismatch && stored.includes(name) && !metadata.has(FORMER_NAMES_ENTRY);
    if (store.metadataEntry(CLUSTER_ENTRY) !== name && !isOutdated) metadata.set(CLUSTER_ENTRY, name);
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
