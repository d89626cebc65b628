import type { Clock } from '../../../../ports/clock.ts';

/** Messages wait for at most this many further iterations of the event loop. */
const ITERATIONS_MAX = 8;
/**
 * After this time, messages wait for no further iteration. Under overload iterations are long, and
 * each one collects enough messages for a round.
 */
const WAIT_MS_MAX = 50;

/**
 * Decides when to send the Paxos messages that a proposer has collected. Each round of writes costs every replica a
 * disk sync, so the messages wait as long as each iteration of the event loop adds further writes. An iteration that
 * adds none takes only microseconds, whereas a timer would take a millisecond.
 */
export class BatchTrigger {
  readonly #clock: Pick<Clock, 'soon' | 'monotonicMs'>;
  readonly #send: () => void;
  /** The request id of the first waiting message. `undefined` if no message is waiting. */
  #firstRequestId: string | undefined;
  #firstMessageAtMs = 0;
  #iterations = 0;
  #hasNewWrites = false;
  /**
   * Whether several requests share this batch, and whether several shared the previous batch. If
   * neither, there is probably no other request to wait for.
   */
  #hasSeveralRequests = false;
  #previousHadSeveralRequests = false;

  constructor(clock: Pick<Clock, 'soon' | 'monotonicMs'>, send: () => void) {
    this.#clock = clock;
    this.#send = send;
  }

  /** Called for each Paxos message that joins the batch. */
  onQuestion(requestId: string, isWrite: boolean): void {
    if (this.#firstRequestId === undefined) {
      this.#firstRequestId = requestId;
      this.#firstMessageAtMs = this.#clock.monotonicMs();
      this.#iterations = 0;
      this.#previousHadSeveralRequests = this.#hasSeveralRequests;
      this.#hasSeveralRequests = false;
      this.#clock.soon(this.#onIteration);
    }
    this.#hasSeveralRequests ||= requestId !== this.#firstRequestId;
    this.#hasNewWrites ||= isWrite;
  }

  readonly #onIteration = (): void => {
    const expectsMore = this.#hasNewWrites && (this.#hasSeveralRequests || this.#previousHadSeveralRequests);
    this.#hasNewWrites = false;
    if (
      expectsMore &&
      this.#iterations < ITERATIONS_MAX &&
      this.#clock.monotonicMs() - this.#firstMessageAtMs < WAIT_MS_MAX
    ) {
      this.#iterations += 1;
      this.#clock.soon(this.#onIteration);
      return;
    }
    this.#firstRequestId = undefined;
    this.#send();
  };
}
