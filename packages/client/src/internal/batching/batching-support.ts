import { BoundedMap } from '../../../../core/src/base/bounded-map.ts';
import type { HttpAnswer } from '../../connection.ts';
import { SLOW_MS } from '../retry-policy.ts';

const NAMESPACES_MAX = 1_000;
/** After a gateway or an older node rejects a batch, the namespace's calls are sent individually for this long. */
const PAUSE_MS = 10_000;
/** This many calls are sent individually before a namespace's first response. Any more would wait for a connection anyway. */
const FIRST_CALLS_MAX = 300;

interface FirstBurst {
  calls: number;
  /** Resolves with how long the calls waited. */
  waiting?: Promise<number>;
  end?: () => void;
}

/** Tracks the namespaces in which the nodes accept automatic batches. */
export class BatchingSupport {
  /** Per namespace, the `performance.now()` time from which calls are batched. */
  readonly #fromMs = new BoundedMap<string, number>(NAMESPACES_MAX);
  readonly #unknown = new BoundedMap<string, FirstBurst>(NAMESPACES_MAX);

  has(namespace: string): boolean {
    const fromMs = this.#fromMs.get(namespace);
    return fromMs === 0 || (fromMs !== undefined && performance.now() >= fromMs);
  }

  isKnown(namespace: string): boolean {
    return this.#fromMs.has(namespace);
  }

  /**
   * Call for each call in a namespace whose batching support is not yet known. The remainder of a first
   * burst waits briefly, so that it can be batched.
   */
  waitFor(namespace: string): Promise<number> | undefined {
    const unknown = this.#unknown.get(namespace) ?? { calls: 0 };
    if (unknown.calls++ === 0) this.#unknown.set(namespace, unknown);
    if (unknown.calls <= FIRST_CALLS_MAX) return undefined;
    unknown.waiting ??= new Promise((resolve) => {
      const startedMs = performance.now();
      const end = (): void => {
        clearTimeout(timer);
        this.#unknown.delete(namespace);
        resolve(performance.now() - startedMs);
      };
      const timer = setTimeout(end, SLOW_MS);
      unknown.end = end;
    });
    return unknown.waiting;
  }

  /** Call for each response to an unbatched call. */
  onResponse(namespace: string, { headers }: HttpAnswer): void {
    const fromMs = this.#fromMs.get(namespace);
    if (headers.has('meridian-batching')) {
      if (fromMs === undefined || fromMs === Number.POSITIVE_INFINITY) this.#fromMs.set(namespace, 0);
    } else if (headers.has('meridian-ticket') || (fromMs === undefined && headers.has('meridian-region')))
      this.#fromMs.set(namespace, Number.POSITIVE_INFINITY);
  }

  /** Call when a call that was passed to `waitFor` ends, whatever its outcome. */
  onEnded(namespace: string): void {
    this.#unknown.get(namespace)?.end?.();
    this.#unknown.delete(namespace);
  }

  pause(namespace: string): void {
    this.#fromMs.set(namespace, performance.now() + PAUSE_MS);
  }
}
