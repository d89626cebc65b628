import type { Sequence } from '@meridian/core/base/ids';

interface Reached {
  readonly sequence: Sequence;
  readonly atMs: number;
}

/**
 * Tells as of which time this node knows every commit of the store, whichever node made it. For that it needs to know which
 * sequence the store had reached at some time. Once it has all commits up to there, it is up to date as of that time.
 */
export class CaughtUpTime {
  #asOfMs: number;
  /**
   * What this node waits for. Later reports are ignored until then: a node that lags would otherwise never catch up.
   */
  #awaited: Reached | undefined;

  constructor(nowMs: number) {
    this.#asOfMs = nowMs;
  }

  /**
   * At `atMs`, a monotonic time, the store had not gone beyond `sequence`. This node has all commits up to
   * `deliveredTo`.
   */
  reached(sequence: Sequence, atMs: number, deliveredTo: Sequence): void {
    this.asOfMs(deliveredTo);
    if (sequence <= deliveredTo) this.#asOfMs = Math.max(this.#asOfMs, atMs);
    else this.#awaited ??= { sequence, atMs };
  }

  asOfMs(deliveredTo: Sequence): number {
    if (this.#awaited && this.#awaited.sequence <= deliveredTo) {
      this.#asOfMs = Math.max(this.#asOfMs, this.#awaited.atMs);
      this.#awaited = undefined;
    }
    return this.#asOfMs;
  }

  /**
   * Stops waiting: the database has lost commits, or the store has a new id, so the awaited sequence may never come.
   */
  forget(): void {
    this.#awaited = undefined;
  }
}
