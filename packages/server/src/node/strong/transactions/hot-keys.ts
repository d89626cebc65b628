import type { NodeName, RecordKey } from '@meridian/core/base/ids';
import { isIdempotencyRecordKey } from '@meridian/core/consensus/transactions/idempotency-records';
import type { Peer } from '../../cluster/peer.ts';
import { AgedMap } from '../../runtime/aged-map.ts';
import type { NodeContext } from '../../store/context.ts';
import type { StatusNotices } from './status-notices.ts';

type Dependencies = Pick<NodeContext, 'clock' | 'peers' | 'self'>;

const HOT_MS = 5_000;
const KEYS_MAX = 10_000;
/** Round-trip times are compared in buckets of this width, so that jitter rarely changes which node is the meeting node. */
const DISTANCE_STEP_MS = 20;

interface Asked {
  readonly by: NodeName;
  readonly atMs: number;
}

/**
 * Tracks hot keys, on which transactions from several nodes conflict, and chooses the *meeting node*, to which all transactions on hot keys
 * are sent. Nodes need not agree on the hot keys or on the meeting node, because these affect only speed and fairness.
 */
export class HotKeys {
  readonly #context: Dependencies;
  readonly #notices: StatusNotices;
  readonly #hot = new AgedMap<RecordKey, { readonly untilMs: number }>();
  readonly #lastAsked = new AgedMap<RecordKey, Asked>();

  constructor(context: Dependencies, notices: StatusNotices) {
    this.#context = context;
    this.#notices = notices;
  }

  mark(key: RecordKey): void {
    if (isIdempotencyRecordKey(key)) return;
    if (!this.isHot(key)) this.#notices.tellDistance(key);
    putBounded(this.#hot, key, { untilMs: this.#context.clock.monotonicMs() + HOT_MS });
  }

  isHot(key: RecordKey): boolean {
    return (this.#hot.get(key)?.untilMs ?? Number.NEGATIVE_INFINITY) > this.#context.clock.monotonicMs();
  }

  /** Records that node `by` has sent a transaction on a hot key here. The key stays hot for as long as different nodes keep using it. */
  onAsked(key: RecordKey, by: NodeName): void {
    const atMs = this.#context.clock.monotonicMs();
    const before = this.#lastAsked.get(key);
    if (!before || before.by !== by || atMs - before.atMs > HOT_MS) this.mark(key);
    putBounded(this.#lastAsked, key, { by, atMs });
  }

  /** Returns the meeting node, which is the live node with the shortest round trip to a majority, or `undefined` if this node is it. */
  meetingPeer(): Peer | undefined {
    const { peers, self } = this.#context;
    const stepOf = (node: NodeName): number =>
      Math.floor((this.#notices.roundMs.get(node) ?? Number.POSITIVE_INFINITY) / DISTANCE_STEP_MS);
    let best: Peer | undefined;
    for (const peer of peers.all()) {
      if (!peers.isLive(peer) || peers.isQuiet(peer) || !peer.isServing || !this.#notices.roundMs.has(peer.node))
        continue;
      const other = best?.node ?? self.node;
      if (stepOf(peer.node) < stepOf(other) || (stepOf(peer.node) === stepOf(other) && peer.node < other)) best = peer;
    }
    return best;
  }
}

function putBounded<Value extends object>(map: AgedMap<RecordKey, Value>, key: RecordKey, value: Value): void {
  map.put(key, value);
  if (map.size > KEYS_MAX) map.take(map.oldest as RecordKey);
}
