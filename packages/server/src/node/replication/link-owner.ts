import { compareKeys, type NodeName, type StoreName } from '@meridian/core/ids';
import { START_POSITION } from '@meridian/core/replication/change-stream';
import type { Peer } from '../cluster/peer.ts';
import type { NodeContext } from '../context.ts';

/** If a link makes no progress for this long, every node that reaches the origin follows it too. */
const STANDSTILL_MS = 5_000;

/**
 * Decides which node of a shared store follows which other store, and which one does a task for all. All live nodes compute the same result. When one stops, another
 * takes over as soon as the first counts as dead. If two nodes disagree about who is alive, both follow: that costs messages and
 * harms nothing, because positions are stored with the data and batches after a gap are dropped.
 */
export class LinkOwner {
  readonly #context: NodeContext;
  /** For each origin that is ahead: the position of this store, and since when it has not changed. */
  readonly #behindSinceMs = new Map<
    StoreName,
    { readonly cursor: number; readonly applied: number; readonly atMs: number }
  >();

  constructor(context: NodeContext) {
    this.#context = context;
  }

  /** Whether this node follows the origin. */
  isFollowedHere(origin: StoreName): boolean {
    const peer = this.#context.peers.ofStore(origin);
    return this.#isMine(origin) || (peer !== undefined && this.#standsStill(origin, peer));
  }

  /** Whether this node does a task that one node of the store has to do. */
  isDoneHere(task: string): boolean {
    return this.#hasHighest(task, this.#liveNodes());
  }

  #isMine(origin: StoreName): boolean {
    const { self, filling } = this.#context;
    const nodes = this.#liveNodes();
    // One node reads everything for a store that is being filled, because it must know what each origin claimed at the start.
    if (!filling.isFilled()) return nodes[0] === self.node;
    return this.#hasHighest(origin, nodes);
  }

  #hasHighest(origin: string, nodes: readonly NodeName[]): boolean {
    const { self, hashes } = this.#context;
    // The highest hash of both names wins (Thaler and Ravishankar, A name-based mapping scheme for rendezvous, 1996).
    const weight = (node: NodeName): bigint => hashes.text(`${origin}|${node}`);
    return nodes.every((node) => node === self.node || weight(node) < weight(self.node));
  }

  #liveNodes(): readonly NodeName[] {
    const { self, peers } = this.#context;
    const live = peers.sharingStore().filter((peer) => peers.isLive(peer));
    return [self.node, ...live.map(({ node }) => node)].sort(compareKeys);
  }

  #standsStill(origin: StoreName, peer: Peer): boolean {
    const { store, clock, peers } = this.#context;
    if (peers.sharingStore().length === 0 || !peer.isUp || !peer.storeId) return false;
    const { cursor, applied } = store.positions.get(peer.storeId) ?? START_POSITION;
    const since = this.#behindSinceMs.get(origin);
    if (applied >= peer.sequence) this.#behindSinceMs.delete(origin);
    else if (since?.cursor !== cursor || since.applied !== applied)
      this.#behindSinceMs.set(origin, { cursor, applied, atMs: clock.monotonicMs() });
    else return clock.monotonicMs() - since.atMs > STANDSTILL_MS;
    return false;
  }
}
