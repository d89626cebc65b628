import type { Clock } from '../../../../ports/clock.ts';

/** Questions wait for at most this many further turns of the event loop. */
const ITERATIONS_MAX = 8;
/** They wait for no further turn after this time. Under overload turns are long, and each brings enough for a round. */
const WAIT_MS_MAX = 50;

/**
 * Decides when the questions that a proposer has collected are sent. Each round of writes costs every replica a sync, so they wait as long as
 * each turn of the event loop brings further writes. A turn that brings none takes only microseconds, where a timer would take a millisecond.
 */
export class BatchTrigger {
  readonly #clock: Pick<Clock, 'soon' | 'monotonicMs'>;
  readonly #send: () => void;
  /** The request of the first question that waits. It is `undefined` if none does. */
  #firstRequestId: string | undefined;
  #sinceMs = 0;
  #iterations = 0;
  #hasNewWrites = false;
  /** Whether several requests share this batch, and whether several shared the last. Otherwise there is probably nobody to wait for. */
  #isShared = false;
  #wasShared = false;

  constructor(clock: Pick<Clock, 'soon' | 'monotonicMs'>, send: () => void) {
    this.#clock = clock;
    this.#send = send;
  }

  onQuestion(requestId: string, isWrite: boolean): void {
    if (this.#firstRequestId === undefined) {
      this.#firstRequestId = requestId;
      this.#sinceMs = this.#clock.monotonicMs();
      this.#iterations = 0;
      this.#wasShared = this.#isShared;
      this.#isShared = false;
      this.#clock.soon(this.#onIteration);
    }
    this.#isShared ||= requestId !== this.#firstRequestId;
    this.#hasNewWrites ||= isWrite;
  }

  readonly #onIteration = (): void => {
    const expectsMore = this.#hasNewWrites && (this.#isShared || this.#wasShared);
    this.#hasNewWrites = false;
    if (expectsMore && this.#iterations < ITERATIONS_MAX && this.#clock.monotonicMs() - this.#sinceMs < WAIT_MS_MAX) {
      this.#iterations += 1;
      this.#clock.soon(this.#onIteration);
      return;
    }
    this.#firstRequestId = undefined;
    this.#send();
  };
}
