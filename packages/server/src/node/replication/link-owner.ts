import { compareKeys, type NodeName, type StoreName } from '@meridian/core/base/ids';
import { START_POSITION } from '@meridian/core/replication/change-stream';
import type { Peer } from '../cluster/peer.ts';
import type { NodeContext } from '../store/context.ts';

type Dependencies = Pick<NodeContext, 'clock' | 'bootstrap' | 'hashes' | 'peers' | 'self' | 'store'>;

/**
 * How long replication from a peer may stall before all nodes that share this store take over. Normally only one of
 * them replicates from that peer. After this time, every node that can reach the peer does.
 */
const STALL_MS = 5_000;
/**
 * Replaces `STALL_MS` while the peer's link to another node of this store is saturated (*full*). A large row is
 * probably in transit, and a second copy would slow it down.
 */
const FULL_LINK_STALL_MS = 30_000;
/** A peer reports how long its link has been saturated in whole seconds, and only with its next ping. */
const REPORT_LAG_MS = 2_000;

/**
 * Divides work among the nodes that share one store: which node replicates from which other store (the
 * origin), and which node runs a background task for all of them.
 * There is no election and no lease. Each node hashes the names of the live nodes, so all pick the same owner,
 * and another node takes over as soon as the owner counts as dead. If two nodes disagree about which nodes are
 * alive, both may replicate from the same origin. That wastes messages but is safe, because stream positions are
 * committed with the data, and batches after a gap are dropped.
 * There are two exceptions: every node replicates a stream that has stalled, and during a bootstrap one node reads all origins.
 */
export class LinkOwner {
  readonly #context: Dependencies;
  /**
   * For each origin that this store lags behind: how far its stream was read (`cursor`), this store's claim
   * (`applied`), and the time since which neither has moved.
   */
  readonly #behindSinceMs = new Map<
    StoreName,
    { readonly cursor: number; readonly applied: number; readonly atMs: number }
  >();

  constructor(context: Dependencies) {
    this.#context = context;
  }

  /** Whether this node, among the nodes that share its store, should replicate from the store `origin`. */
  isFollowedHere(origin: StoreName): boolean {
    const peer = this.#context.peers.bestNodeOfStore(origin);
    return this.#ownsOrigin(origin) || (peer !== undefined && this.#isStalled(origin, peer));
  }

  /** Whether this node is the one that runs `task` for its store. Always true if no other live node shares the store. */
  isTaskAssignedHere(task: string): boolean {
    return this.#winsRendezvousHash(task, this.#liveNodes());
  }

  #ownsOrigin(origin: StoreName): boolean {
    const { self, bootstrap } = this.#context;
    const nodes = this.#liveNodes();
    // During a bootstrap, one node replicates from all peers. Finishing the bootstrap needs the claims that each peer had when it was first
    // read, and only the node that read the peer knows them.
    if (!bootstrap.isBootstrapped()) return nodes[0] === self.node;
    return this.#winsRendezvousHash(origin, nodes);
  }

  /** Whether this node, among `nodes`, is the owner of `origin`, which may also be the name of a task. */
  #winsRendezvousHash(origin: string, nodes: readonly NodeName[]): boolean {
    const { self, hashes } = this.#context;
    // Rendezvous hashing: the node with the highest hash of origin and node name wins (Thaler and Ravishankar, A name-based mapping scheme
    // for rendezvous, 1996).
    const weight = (node: NodeName): bigint => hashes.text(`${origin}|${node}`);
    return nodes.every((node) => node === self.node || weight(node) < weight(self.node));
  }

  #liveNodes(): readonly NodeName[] {
    const { self, peers } = this.#context;
    const live = peers.nodesSharingOwnStore().filter((peer) => peers.isLive(peer));
    return [self.node, ...live.map(({ node }) => node)].sort(compareKeys);
  }

  #isStalled(origin: StoreName, peer: Peer): boolean {
    const { store, clock, peers } = this.#context;
    if (peers.nodesSharingOwnStore().length === 0 || !peer.isUp || !peer.storeId) return false;
    const { cursor, applied } = store.positions.get(peer.storeId) ?? START_POSITION;
    const lastPosition = this.#behindSinceMs.get(origin);
    // `peer.sequence` is the origin's latest write, as last reported.
    if (applied >= peer.sequence) this.#behindSinceMs.delete(origin);
    else if (lastPosition?.cursor !== cursor || lastPosition.applied !== applied)
      this.#behindSinceMs.set(origin, { cursor, applied, atMs: clock.monotonicMs() });
    else return this.#isStallTooLong(origin, clock.monotonicMs() - lastPosition.atMs);
    return false;
  }

  /**
   * Whether replication from `origin` has stood still for too long. The limit is higher if the origin's link to another
   * node of this store has been saturated for the whole stall. A shorter saturation does not count: a broken link also
   * fills up, but it is soon reconnected.
   */
  #isStallTooLong(origin: StoreName, stalledMs: number): boolean {
    if (stalledMs <= STALL_MS) return false;
    const { peers } = this.#context;
    const serving = peers.nodesSharingOwnStore().filter((peer) => peer.isServing && peers.isLive(peer));
    // Each entry of `troubledLinks` names a node, and says for how many seconds the link to it has been saturated.
    const isLinkFull = peers
      .nodesOf(origin)
      .flatMap(({ troubledLinks }) => troubledLinks)
      .some(
        ({ to, fullForSeconds }) =>
          fullForSeconds * 1_000 + REPORT_LAG_MS >= stalledMs && serving.some(({ node }) => node === to),
      );
    return !isLinkFull || stalledMs > FULL_LINK_STALL_MS;
  }
}
