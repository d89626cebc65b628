import type { RecordKey, Sequence, StoreId } from '@meridian/core/base/ids';
import type { Replica } from '@meridian/core/cluster/placement/by-distance';
import type { CancelTimer } from '../../ports/clock.ts';
import type { Peer } from '../cluster/peer.ts';
import { FLOW } from '../links/traffic.ts';
import { hedgeDelayFor, liveReplicas } from '../routing/peer-reads.ts';
import type { ClusterView, NodeContext } from '../store/context.ts';

type Dependencies = ClusterView &
  Pick<NodeContext, 'calls' | 'clock' | 'bootstrap' | 'layoutFingerprint' | 'links' | 'sharedCalls'>;

/** What a write needs of the streams that carry this store's changes. */
export interface OwnStreams {
  /** Whether the peer's stream has the write with this sequence, or will have it with its next batch. */
  carries(peer: Peer, sequence: Sequence): boolean;
  /** Sends the next batch now. */
  hurry(peer: Peer): void;
}

/** A write of this store that is durable here. */
export interface ClaimedWrite {
  readonly key: RecordKey;
  readonly store: StoreId;
  readonly sequence: Sequence;
  /** The size of its record. */
  readonly bytes: number;
  readonly replicas: readonly Replica[];
  /** How many of the other replicas must have it. */
  readonly needed: number;
  readonly leftMs: number;
}

interface Waiter {
  readonly write: ClaimedWrite;
  readonly epoch: number;
  readonly confirmed: Peer[];
  cancelTimer: CancelTimer;
  /** `undefined` once it was called. */
  end: ((peers: readonly Peer[] | undefined) => void) | undefined;
}

/** A write waits for claims only if calls could still be tried this many times afterwards. */
const TRIES_LEFT_MIN = 3;
/** A record up to this size is cheap to send twice. */
const LARGE_BYTES = 32 * 1024;

/**
 * Lets a write learn from the streams that other replicas have it. The stream carries the record anyway, and the follower's claim says that
 * it is on its disk. That holds only for keys that the follower holds, so it is relied on only while the layout stays the same.
 */
export class AwaitedClaims {
  readonly #context: Dependencies;
  readonly #streams: OwnStreams;
  /** In the order of their sequences. */
  readonly #waiters = new WeakMap<Peer, Waiter[]>();

  constructor(context: Dependencies, streams: OwnStreams) {
    this.#context = context;
    this.#streams = streams;
  }

  /** Resolves with enough peers that have the write on disk. With `undefined`, at once or later, the record must be sent by calls. */
  wait(write: ClaimedWrite): Promise<readonly Peer[] | undefined> | undefined {
    const { catalog, store, bootstrap, clock, links } = this.#context;
    if (catalog.change || store.shared || write.store !== store.id || !bootstrap.isBootstrapped()) return undefined;
    const peers = liveReplicas(this.#context, write.key).filter((peer) => this.#canConfirm(peer, write));
    const farthest = peers[write.needed - 1];
    if (!farthest || write.leftMs < (1 + TRIES_LEFT_MIN) * hedgeDelayFor(farthest)) return undefined;
    return new Promise((end) => {
      const endsAtMs = clock.monotonicMs() + write.leftMs;
      const onTimeout = (): void => {
        const leftMs = Math.min(hedgeDelayFor(farthest), endsAtMs - clock.monotonicMs());
        const isMoving = write.bytes > LARGE_BYTES && peers.some(({ node }) => links.isSending(node, FLOW.stream));
        // A call would send the record a second time, and only slow down the first.
        if (isMoving && leftMs > 0) waiter.cancelTimer = clock.timer(leftMs, onTimeout);
        else finish(waiter, undefined);
      };
      const cancelTimer = clock.timer(hedgeDelayFor(farthest), onTimeout);
      const waiter: Waiter = { write, epoch: catalog.layout.epoch, confirmed: [], cancelTimer, end };
      peers.forEach((peer, at) => {
        const waiters = this.#waiters.get(peer) ?? [];
        this.#waiters.set(peer, waiters);
        // A peer that has stopped answering must not keep the writes that others have confirmed.
        while (waiters[0] && !waiters[0].end) waiters.shift();
        waiters.push(waiter);
        if (at < write.needed) this.#streams.hurry(peer);
      });
    });
  }

  #canConfirm(peer: Peer, write: ClaimedWrite): boolean {
    const { replicas, sequence } = write;
    // A call passes what waits for the link.
    if (write.bytes <= LARGE_BYTES && this.#context.links.queuedBytes(peer.node, FLOW.stream) > 0) return false;
    const { epoch } = this.#context.catalog.layout;
    if (!peer.isBootstrapped || peer.progress.epoch !== epoch) return false;
    // Until the first online change, each node places keys by its own cluster file.
    if (epoch === 0 && peer.layout?.file !== this.#context.layoutFingerprint) return false;
    return replicas.some(({ store }) => store === peer.storeName) && this.#streams.carries(peer, sequence);
  }

  /** The peer's store has all writes of the store `origin` up to `claim` on its disk. */
  onClaim(peer: Peer, origin: StoreId, claim: Sequence): void {
    const waiters = this.#waiters.get(peer);
    if (!waiters?.length) return;
    const { catalog } = this.#context;
    const left: Waiter[] = [];
    for (const waiter of waiters) {
      const { write, epoch, confirmed, end } = waiter;
      if (!end) continue;
      if (write.store !== origin || catalog.layout.epoch !== epoch) finish(waiter, undefined);
      else if (write.sequence > claim) left.push(waiter);
      else if (confirmed.push(peer) === write.needed) finish(waiter, confirmed);
    }
    this.#waiters.set(peer, left);
  }
}

function finish(waiter: Waiter, peers: readonly Peer[] | undefined): void {
  waiter.cancelTimer();
  waiter.end?.(peers);
  waiter.end = undefined;
}
