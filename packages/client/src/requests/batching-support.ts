// The client may combine concurrent calls into an *automatic batch*, but only in a namespace whose responses have shown
// that the nodes accept such batches. This file remembers which namespaces those are.

import { BoundedMap } from '../../../core/src/base/bounded-map.ts';
import type { HttpResponse } from '../http/messages.ts';
import { SLOW_MS } from '../http/retry-policy.ts';

const NAMESPACES_MAX = 1_000;
/** After a gateway rejects a batch, the namespace's calls are sent individually for this long. */
const PAUSE_MS = 10_000;
/**
 * Until a namespace's first response, this many calls are sent individually, and further calls wait for that response.
 * That costs them little, because they would otherwise wait for a connection.
 */
const FIRST_CALLS_MAX = 300;

/** The calls that are made in a namespace before its first response shows whether it supports batching. */
interface FirstBurst {
  calls: number;
  /** What the calls beyond `FIRST_CALLS_MAX` wait for. Resolves with the duration of the wait, in milliseconds. */
  waiting?: Promise<number>;
  /** Ends the wait. */
  end?: () => void;
}

/** Tracks the namespaces in which the nodes accept automatic batches. */
export class BatchingSupport {
  /**
   * Per namespace, the `performance.now()` time from which calls are batched. No entry means that support is unknown.
   * - 0: batching is supported, and was never paused.
   * - A finite time: the end of the latest pause.
   * - Infinity: batching is not supported.
   */
  readonly #batchFromMs = new BoundedMap<string, number>(NAMESPACES_MAX);
  readonly #firstBursts = new BoundedMap<string, FirstBurst>(NAMESPACES_MAX);

  /** Whether the namespace's calls may be batched now. */
  canBatchNow(namespace: string): boolean {
    const batchFromMs = this.#batchFromMs.get(namespace);
    return batchFromMs === 0 || (batchFromMs !== undefined && performance.now() >= batchFromMs);
  }

  isKnown(namespace: string): boolean {
    return this.#batchFromMs.has(namespace);
  }

  /**
   * Counts a call in a namespace whose batching support is not yet known. The first `FIRST_CALLS_MAX` calls proceed
   * immediately. Later ones get a promise, and wait for the first response, so that they can be batched. The wait lasts
   * at most `SLOW_MS`, the time after which the client considers a response slow.
   */
  waitIfBurstIsLarge(namespace: string): Promise<number> | undefined {
    const burst = this.#firstBursts.get(namespace) ?? { calls: 0 };
    if (burst.calls++ === 0) this.#firstBursts.set(namespace, burst);
    if (burst.calls <= FIRST_CALLS_MAX) return undefined;
    burst.waiting ??= new Promise((resolve) => {
      const startedMs = performance.now();
      const end = (): void => {
        clearTimeout(timer);
        this.#firstBursts.delete(namespace);
        resolve(performance.now() - startedMs);
      };
      const timer = setTimeout(end, SLOW_MS);
      burst.end = end;
    });
    return burst.waiting;
  }

  /**
   * Learns from the response to an unbatched call whether the namespace supports batching. The headers:
   * - `meridian-batching` lists `1`: it does.
   * - `meridian-ticket`: the namespace is strong, so it does not.
   * - Only `meridian-region`: a node, not a proxy, responded without offering batching. If support was unknown, the
   *   namespace is recorded as unsupported.
   */
  onResponse(namespace: string, { headers }: HttpResponse): void {
    const batchFromMs = this.#batchFromMs.get(namespace);
    if (headers.get('meridian-batching')?.includes('1')) {
      if (batchFromMs === undefined || batchFromMs === Number.POSITIVE_INFINITY) this.#batchFromMs.set(namespace, 0);
    } else if (headers.has('meridian-ticket') || (batchFromMs === undefined && headers.has('meridian-region')))
      this.#batchFromMs.set(namespace, Number.POSITIVE_INFINITY);
  }

  /**
   * Releases the waiting calls. Use it when a call that `waitIfBurstIsLarge` has counted ends, whatever its outcome.
   */
  releaseWaitingCalls(namespace: string): void {
    this.#firstBursts.get(namespace)?.end?.();
    this.#firstBursts.delete(namespace);
  }

  pause(namespace: string): void {
    this.#batchFromMs.set(namespace, performance.now() + PAUSE_MS);
  }
}
