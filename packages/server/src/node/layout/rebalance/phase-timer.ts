import type { Clock } from '../../../ports/clock.ts';

/** Measures how long a store's work in a phase has waited. A restart of the node starts the wait again. */
export class PhaseTimer {
  readonly #clock: Pick<Clock, 'monotonicMs'>;
  #epoch: number | undefined;
  #sinceMs = 0;

  constructor(clock: Pick<Clock, 'monotonicMs'>) {
    this.#clock = clock;
  }

  /** The time since the first call for the phase with this number. */
  elapsedMsIn(epoch: number): number {
    const nowMs = this.#clock.monotonicMs();
    if (epoch !== this.#epoch) [this.#epoch, this.#sinceMs] = [epoch, nowMs];
    return nowMs - this.#sinceMs;
  }
}
