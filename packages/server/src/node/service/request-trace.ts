import type { Clock } from '../../ports/clock.ts';
import type { Span, SpanAttributes } from '../../ports/spans.ts';

/** A request that tries again and again must not fill the memory, or push the spans of others out. */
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
 * Collects what a sampled request waits for, in times of the monotonic clock. Waits for the same thing that overlap become one, so a batch
 * has about as many as a single write.
 */
export class RequestTrace {
  /** Describes the operation that ended last. */
  attributes: SpanAttributes = {};
  readonly #waits: Wait[] = [];
  readonly #unfinished = new Set<Wait>();

  /** Notes a wait for another node, or without one for this node's store. */
  recordWait(peer: CalledPeer | undefined, startMs: number, endMs: number): void {
    const like = this.#waits.find((wait) => isSame(wait.peer, peer) && wait.startMs <= endMs && startMs <= wait.endMs);
    if (like) {
      like.startMs = Math.min(like.startMs, startMs);
      like.endMs = Math.max(like.endMs, endMs);
    } else if (this.#waits.length < WAITS_MAX) this.#waits.push({ peer, startMs, endMs });
  }

  /** Notes a wait that lasts until `work` settles, or the request ends. */
  follow(peer: CalledPeer | undefined, work: Promise<unknown>, clock: Pick<Clock, 'monotonicMs'>): void {
    const wait = { peer, startMs: clock.monotonicMs(), endMs: Number.POSITIVE_INFINITY };
    this.#unfinished.add(wait);
    const end = (): void => {
      this.#unfinished.delete(wait);
      this.recordWait(peer, wait.startMs, clock.monotonicMs());
    };
    work.then(end, end);
  }

  /** Adds the hops of a receipt that are not known yet. What was noted as it happened has the more exact times. */
  addHops(hops: readonly (CalledPeer & { readonly atMs: number; readonly ms: number })[], startedAtMs: number): void {
    for (const hop of hops.filter((one) => !this.#waits.some(({ peer }) => isSame(peer, one))))
      this.recordWait(hop, startedAtMs + hop.atMs, startedAtMs + hop.atMs + hop.ms);
  }

  /** The waits of a request that ends at `nowMs`. */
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
