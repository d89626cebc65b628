import { backoffMs } from '../../core/src/base/backoff.ts';
import {
  BODY_BYTES_PER_MS,
  type HttpAnswer,
  type HttpConnection,
  type HttpRequest,
  type RepeatedEffect,
  timerDelayMs,
} from './connection.ts';
import { allFailed } from './errors.ts';
import { isRetryable, type Outcome, outcomeOfAnswer, outcomeOfError, repeatedEffectOf } from './retries.ts';
import type { Slot } from './slots.ts';

/** The pause before a retryable write asks all nodes again. */
const [PAUSE_MS_MIN, PAUSE_MS_MAX] = [50, 1_000];

export interface Pace {
  /** How long the request may take in total, without the time on the network. */
  readonly timeoutMs: number;
  /** After this time without an answer, the next node is asked too, if sending the request twice does no harm. */
  readonly patienceMs: number;
  /** The slot that the request has at its first node. */
  readonly slot?: Slot | undefined;
}

export interface Served {
  readonly answer: HttpAnswer;
  readonly node: HttpConnection;
}

interface AttemptResult {
  readonly outcome: Outcome;
  readonly served?: Served;
  readonly error?: unknown;
  /** Whether no copy of the write can have another result. */
  readonly isFinal?: boolean;
}

/**
 * Sends one request to one node after another, until one gives a final answer. A change goes to another node only if
 * the node before did nothing, or if it is applied once even when it is sent twice. While the outcome of a retryable
 * write is unknown, the nodes are asked again and again until its timeout.
 */
export class Attempts {
  readonly #request: HttpRequest;
  readonly #patienceMs: number;
  readonly #deadlineMs: number;
  readonly #firstSlot: Slot | undefined;
  readonly #repeated: RepeatedEffect;
  readonly #stop = new AbortController();
  readonly #failures: AttemptResult[] = [];
  #nodesLeft: readonly HttpConnection[];
  /** The nodes of the next round. Only a retryable write has any. */
  #nodesAgain: readonly HttpConnection[];
  #rounds = 0;
  #running = 0;
  #timer: ReturnType<typeof setTimeout> | undefined;
  /** Resolves with `undefined` if all nodes failed. */
  #resolve: (served: Served | undefined) => void = () => {};
  #reject: (error: unknown) => void = () => {};

  constructor(nodes: readonly HttpConnection[], request: HttpRequest, { timeoutMs, patienceMs, slot }: Pace) {
    this.#firstSlot = slot;
    this.#nodesLeft = nodes;
    this.#request = request;
    this.#nodesAgain = isRetryable(request) ? nodes : [];
    const uploadMs = isRetryable(request) ? (request.body?.length ?? 0) / BODY_BYTES_PER_MS : 0;
    this.#patienceMs = timerDelayMs(patienceMs + uploadMs);
    this.#deadlineMs = performance.now() + timeoutMs;
    this.#repeated = repeatedEffectOf(request);
  }

  /** @throws like `HttpConnection.send`; if no node answered, one error that names them all */
  async run(): Promise<Served> {
    const { signal } = this.#request;
    signal?.throwIfAborted();
    const abort = () => {
      this.#stop.abort();
      this.#reject(signal?.reason);
    };
    signal?.addEventListener('abort', abort);
    try {
      const served = await new Promise<Served | undefined>((resolve, reject) => {
        this.#resolve = resolve;
        this.#reject = reject;
        this.#askNext(this.#firstSlot);
      });
      // Created here, so that the error's stack shows the caller.
      return served ?? this.#failure();
    } finally {
      clearTimeout(this.#timer);
      signal?.removeEventListener('abort', abort);
      this.#stop.abort();
    }
  }

  #askNext(slot?: Slot): void {
    clearTimeout(this.#timer);
    const [node, ...others] = this.#nodesLeft;
    const timeoutMs = this.#deadlineMs - performance.now();
    if (!node || (timeoutMs <= 0 && this.#failures.length + this.#running > 0)) {
      this.#endRound(timeoutMs);
      return;
    }
    const isRetry = this.#isInDoubt();
    this.#nodesLeft = others;
    this.#running += 1;
    const onSent = (): void => {
      clearTimeout(this.#timer);
      if (this.#repeated !== 'again') this.#timer = setTimeout(() => this.#askNext(), this.#patienceMs);
    };
    const onHead = () => clearTimeout(this.#timer);
    node.send({ ...this.#request, timeoutMs, signal: this.#stop.signal, onSent, onHead, isRetry }, slot).then(
      (answer) => {
        const isFinal = isRetry && answer.headers.has('meridian-ticket');
        this.#onResult({ outcome: isFinal ? 'decided' : outcomeOfAnswer(answer), served: { answer, node }, isFinal });
      },
      (error: unknown) => this.#onResult({ outcome: outcomeOfError(error), error }),
    );
  }

  #endRound(leftMs: number): void {
    const pauseMs = backoffMs(++this.#rounds, PAUSE_MS_MIN, PAUSE_MS_MAX);
    if (this.#nodesAgain.length > 0 && this.#isInDoubt() && pauseMs < leftMs) {
      this.#timer = setTimeout(() => {
        this.#nodesLeft = this.#nodesAgain;
        this.#askNext();
      }, pauseMs);
    } else if (this.#running === 0) this.#resolve(undefined);
  }

  #onResult(result: AttemptResult): void {
    // This attempt was aborted, because another node answered first or the caller gave up.
    if (this.#stop.signal.aborted) {
      result.served?.answer.stream?.cancel().catch(() => undefined);
      return;
    }
    this.#running -= 1;
    const { outcome, served } = result;
    const { onDoubt } = this.#request;
    const isDoubted = served !== undefined && served.answer.status >= 400 && !result.isFinal && this.#isInDoubt();
    if (served && outcome === 'decided' && (!isDoubted || onDoubt)) {
      if (isDoubted) onDoubt?.();
      this.#resolve(served);
      return;
    }
    this.#failures.push(result);
    if (outcome === 'decided' && served && !mayPassLater(served.answer)) this.#nodesAgain = [];
    if (outcome === 'decided' || (outcome === 'unknown' && this.#repeated === 'again')) this.#nodesLeft = [];
    this.#askNext();
  }

  /**
   * Whether another node may have applied the change, or still may. Then a rejection is final only if the key has stored
   * it. After any other, the change may still be applied by the other node.
   */
  #isInDoubt(): boolean {
    return (
      this.#repeated === 'same' && (this.#running > 0 || this.#failures.some(({ outcome }) => outcome === 'unknown'))
    );
  }

  /** Picks the failure that matters most to the caller: an unknown outcome first, then an answer of a node. */
  #failure(): Served {
    const doubts = this.#failures.filter(({ outcome }) => outcome === 'unknown');
    const relevant = this.#repeated === 'none' || doubts.length === 0 ? this.#failures : doubts;
    const served = relevant.findLast((end) => end.served)?.served;
    if (served) return served;
    throw allFailed([...new Map(relevant.map(({ error }) => [String(error), error])).values()]);
  }
}

/** Whether a retry can still get a final result after this rejection: by a rate limit, or of the first copy by its key. */
function mayPassLater({ status, headers }: HttpAnswer): boolean {
  return status === 429 || headers.has('meridian-ticket');
}
