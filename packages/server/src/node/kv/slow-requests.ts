import type { Clock } from '../../ports/clock.ts';
import type { SlowRequest, SlowRequestService } from '../service/status.ts';

/** The duration from which an operation counts as slow. Faster operations have waited only for the local disk. */
export const SLOW_FROM_MS = 10;
const KEPT_MAX = 50;
const KEPT_MS = 15 * 60_000;

type Operation = Omit<SlowRequest, 'count'>;

/**
 * Keeps this node's slowest recent key operations, for operators: at most `KEPT_MAX`, each for `KEPT_MS`. Similar operations with
 * the same request id share an entry, so that one batch or Redis pipeline does not evict all other entries.
 */
export class SlowRequests implements SlowRequestService {
  readonly #clock: Pick<Clock, 'monotonicMs'>;
  /** The kept operations, slowest first. */
  #kept: { readonly request: Operation; readonly untilMs: number; count: number }[] = [];

  constructor(clock: Pick<Clock, 'monotonicMs'>) {
    this.#clock = clock;
  }

  add(request: Operation, count = 1): void {
    this.#forgetOld();
    const kept = this.#kept;
    const similar = kept.find((other) => isSimilar(other.request, request));
    if (similar) {
      similar.count += count;
      if (similar.request.tookMs >= request.tookMs) return;
      kept.splice(kept.indexOf(similar), 1);
    }
    const position = kept.findLastIndex((other) => other.request.tookMs >= request.tookMs) + 1;
    if (position === KEPT_MAX) return;
    kept.splice(position, 0, { request, untilMs: this.#clock.monotonicMs() + KEPT_MS, count: similar?.count ?? count });
    if (kept.length > KEPT_MAX) kept.pop();
  }

  list(): readonly SlowRequest[] {
    this.#forgetOld();
    return this.#kept.map(({ request, count }) => ({ ...request, count }));
  }

  #forgetOld(): void {
    const nowMs = this.#clock.monotonicMs();
    if (this.#kept.some(({ untilMs }) => untilMs <= nowMs))
      this.#kept = this.#kept.filter(({ untilMs }) => untilMs > nowMs);
  }
}

function isSimilar(one: Operation, other: Operation): boolean {
  return (
    one.requestId === other.requestId &&
    one.operation === other.operation &&
    one.namespace === other.namespace &&
    one.level === other.level &&
    one.outcome === other.outcome
  );
}
