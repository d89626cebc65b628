import type { Clock } from '../../ports/clock.ts';
import type { Span, SpanAttributes } from '../../ports/spans.ts';

/** Limits the waits per trace, so that a request with many retries does not exhaust memory or evict the spans of other requests. */
const WAITS_MAX = 64;

interface CalledPeer {
  readonly node: string;
  readonly region: string;
  readonly round: number;
}

interface Wait {
  /** `undefined` for this node's own store. */
  readonly peer: CalledPeer | undefined;
  startMs: number;
  endMs: number;
}

/**
 * Records what a sampled request waits for, in monotonic time. Overlapping waits for the same target
 * are merged, so a batch has about as many waits as a single write.
 */
export class RequestTrace {
  /** Describes the operation that ended last. */
  attributes: SpanAttributes = {};
  readonly #waits: Wait[] = [];
  readonly #unfinished = new Set<Wait>();

  /** Records a wait for another node, or for this node's store if `peer` is `undefined`. */
  recordWait(peer: CalledPeer | undefined, startMs: number, endMs: number): void {
    const overlapping = this.#waits.find(
      (wait) => isSame(wait.peer, peer) && wait.startMs <= endMs && startMs <= wait.endMs,
    );
    if (overlapping) {
      overlapping.startMs = Math.min(overlapping.startMs, startMs);
      overlapping.endMs = Math.max(overlapping.endMs, endMs);
    } else if (this.#waits.length < WAITS_MAX) this.#waits.push({ peer, startMs, endMs });
  }

  /** Records a wait that lasts until `work` settles, or the request ends. */
  recordWaitFor(peer: CalledPeer | undefined, work: Promise<unknown>, clock: Pick<Clock, 'monotonicMs'>): void {
    const wait = { peer, startMs: clock.monotonicMs(), endMs: Number.POSITIVE_INFINITY };
    this.#unfinished.add(wait);
    const end = (): void => {
      this.#unfinished.delete(wait);
      this.recordWait(peer, wait.startMs, clock.monotonicMs());
    };
    work.then(end, end);
  }

  /**
   * Adds the calls to other nodes (hops) that a request's result lists. Skips those that were recorded as they
   * happened, because those times are more accurate.
   */
  addHops(hops: readonly (CalledPeer & { readonly atMs: number; readonly ms: number })[], startedAtMs: number): void {
    for (const hop of hops.filter((one) => !this.#waits.some(({ peer }) => isSame(peer, one))))
      this.recordWait(hop, startedAtMs + hop.atMs, startedAtMs + hop.atMs + hop.ms);
  }

  /** Returns the waits as spans, for a request that ends at `nowMs`. */
  end(nowMs: number): Span[] {
    for (const { peer, startMs, endMs } of this.#unfinished) this.recordWait(peer, startMs, endMs);
    return this.#waits.map(({ peer, startMs, endMs }) => ({
      name: peer ? `region ${peer.region}` : 'disk',
      startMs: Math.min(startMs, nowMs),
      endMs: Math.min(endMs, nowMs),
      attributes: peer
        ? { 'meridian.peer.region': peer.region, 'meridian.peer.node': peer.node, 'meridian.round': peer.round }
        : {},
    }));
  }
}

function isSame(one: CalledPeer | undefined, other: CalledPeer | undefined): boolean {
  return one?.node === other?.node && one?.round === other?.round;
}
