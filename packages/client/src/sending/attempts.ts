// Sends one request to a list of nodes, with retries, failover and hedging. The request as a whole is a *call*, and
// each send to a node is an *attempt*. An attempt's outcome is classified as an *ending*, such as `done` or `unsent`.
//
// If node A never responds to a write, A may still have applied it. The write is then *in doubt*, even if node B
// rejects the retry. A *lookup* can resolve that: an attempt that only asks for the result of an earlier attempt.

import { allFailed, MeridianUnreachableError, problemOf } from '../api/errors.ts';
import { classifyRequest, classifyResponse, classifySendError } from '../http/endings.ts';
import type { BatchAttempt, HttpRequest, HttpResponse } from '../http/messages.ts';
import {
  type Attempt,
  attemptMayBeApplied,
  type Call,
  type Ending,
  type KeyProgress,
  nextStep,
  sendsDuplicates,
} from '../http/retry-policy.ts';
import type { Slot } from '../http/slots.ts';
import { Cancellation } from '../runtime/cancellation.ts';
import { isFrameworkSignal } from '../runtime/runtimes.ts';
import { timerDelayMs } from '../runtime/timers.ts';
import { BODY_BYTES_PER_MS, type HttpConnection } from './connection.ts';
import type { HedgeBudget } from './hedge-budget.ts';

/** The timing and retry settings of one request. */
export interface AttemptSettings {
  /** The total time allowed for the request, excluding network time. */
  readonly timeoutMs: number;
  /** The hedging delay: after this long without a response, the request also goes to the next node, if a duplicate is harmless. */
  readonly patienceMs: number;
  /**
   * A permit under the first node's limit on in-flight requests, if the caller has already acquired one. Only the first
   * attempt uses it. Each later attempt acquires a new permit.
   */
  readonly slot?: Slot | undefined;
  /** Whether to keep retrying until the timeout while no node is reachable, or all report that they did nothing. */
  readonly retryUnsent?: boolean | undefined;
  /** As in `HttpRequest`. */
  readonly isRoutedWrite?: boolean | undefined;
  /** If set, a slow read is hedged once at the sole endpoint, provided that this budget allows it. */
  readonly hedgeBudget?: HedgeBudget | undefined;
}

type TargetNode = Pick<HttpConnection, 'endpoint' | 'attempt'>;

/** A response, and the node that sent it. */
export interface Served<Node extends TargetNode = HttpConnection> {
  readonly answer: HttpResponse;
  readonly node: Node;
  /** Set if the first attempt could not connect, or its connection broke. */
  readonly wasFirstUnreachable?: boolean;
}

interface TrackedAttempt extends Attempt {
  /** Unset for the attempt of a batch, which records its progress itself. */
  sentAtMs?: number;
  answer?: HttpResponse;
  error?: unknown;
}

/** Runs one request across nodes, by executing the steps that the retry policy (`http/retry-policy.ts`) decides. */
export class Attempts<Node extends TargetNode = HttpConnection> {
  readonly #nodes: readonly Node[];
  readonly #request: HttpRequest;
  readonly #call: Call;
  readonly #firstSlot: Slot | undefined;
  readonly #batchAttempt: BatchAttempt | undefined;
  readonly #hedgeBudget: HedgeBudget | undefined;
  readonly #isRoutedWrite: boolean | undefined;
  readonly #attempts: TrackedAttempt[] = [];
  /** Aborts the remaining attempts once the call ends. Not needed for a call that never has two attempts in flight. */
  readonly #cancellation: Cancellation | undefined;
  #hasEnded = false;
  #timer: ReturnType<typeof setTimeout> | undefined;
  /** Ends the wait in `run`, with the attempt whose response is final, or `undefined` if there is none. */
  #resolve: (attempt: TrackedAttempt | undefined) => void = () => {};

  constructor(nodes: readonly Node[], request: HttpRequest, pace: AttemptSettings) {
    const { timeoutMs, patienceMs, slot, retryUnsent, hedgeBudget } = pace;
    const kind = classifyRequest(request);
    // A `retryable` write can be hedged, because any node can deduplicate it. The delay allows for uploading its body.
    const uploadMs = kind === 'retryable' ? (request.body?.length ?? 0) / BODY_BYTES_PER_MS : 0;
    const batchAttempt = request.batchAttempts?.pop();
    // The batch's node may have moved to the end since, where no node would be left to fail over to.
    const rank = ({ endpoint }: Node): number => (endpoint === batchAttempt?.endpoint ? 0 : 1);
    this.#nodes = batchAttempt ? nodes.toSorted((one, other) => rank(one) - rank(other)) : nodes;
    this.#request = request;
    this.#firstSlot = slot;
    this.#batchAttempt = batchAttempt;
    this.#hedgeBudget = hedgeBudget;
    this.#isRoutedWrite = pace.isRoutedWrite;
    this.#call = {
      kind,
      nodeCount: nodes.length,
      timeoutMs,
      deadlineMs: performance.now() + timeoutMs,
      patienceMs: patienceMs + uploadMs,
      retriesUnsent: retryUnsent === true,
      hedgesAtSameEndpoint: hedgeBudget !== undefined && kind === 'read',
      // With `onDoubt`, a call may return a rejection while the write is in doubt. The callback tells the caller so.
      resolvesUnknownOutcomes: request.onDoubt !== undefined,
    };
    this.#cancellation = sendsDuplicates(this.#call) ? new Cancellation() : undefined;
  }

  /** @throws the same errors as `HttpConnection.attempt`; if no node responded, a single error that names all nodes */
  async run(): Promise<Served<Node>> {
    const { signal } = this.#request;
    signal?.throwIfAborted();
    const abort = (): void => this.#endCall(undefined);
    signal?.addEventListener('abort', abort);
    const attempt = await new Promise<TrackedAttempt | undefined>((resolve) => {
      this.#resolve = resolve;
      if (this.#batchAttempt) this.#adopt(this.#batchAttempt);
      this.#advance();
    });
    signal?.removeEventListener('abort', abort);
    if (attempt) return this.#responseAndNode(attempt);
    signal?.throwIfAborted();
    // Created here, so that the error's stack shows the caller.
    return this.#returnOrThrowFailure();
  }

  #adopt({ waitsSinceMs, response }: BatchAttempt): void {
    const attempt = { node: 0, round: 0, isLookup: false, isRetry: false, waitsSinceMs };
    this.#attempts.push(attempt);
    this.#follow(attempt, response);
  }

  readonly #advance = (): void => {
    if (this.#hasEnded) return;
    clearTimeout(this.#timer);
    const nowMs = performance.now();
    const step = nextStep(this.#call, this.#attempts, nowMs, this.#keyProgressAtNode);
    if (step.action === 'send') this.#send(step.attempt, nowMs);
    else if (step.action === 'fail') this.#endCall(undefined);
    else if (step.action === 'return') {
      if (step.isInDoubt) this.#request.onDoubt?.();
      this.#endCall(this.#attempts[step.at]);
    } else if (step.untilMs !== undefined) this.#advanceIn(step.untilMs - nowMs);
  };

  #advanceIn(ms: number): void {
    clearTimeout(this.#timer);
    if (!this.#hasEnded) this.#timer = setTimeout(this.#advance, timerDelayMs(Math.ceil(ms)));
  }

  /** When the node at this index last completed a write of this client to the request's key. */
  readonly #keyProgressAtNode = (node: number): KeyProgress | undefined =>
    this.#request.keyProgress?.progressAt((this.#nodes[node] as Node).endpoint);

  #send(attempt: TrackedAttempt, nowMs: number): void {
    // `isRetry`: an earlier attempt of this write is in doubt.
    const { isRetry, isLookup, isHedge } = attempt;
    if (isHedge && !this.#hedgeBudget?.take()) return;
    const isFirst = this.#attempts.push(attempt) === 1;
    const slot = isFirst ? this.#firstSlot : undefined;
    const timeoutMs = isFirst ? this.#call.timeoutMs : this.#call.deadlineMs - nowMs;
    const node = this.#nodes[attempt.node] as Node;
    const request = {
      ...this.#request,
      timeoutMs,
      isRetry,
      isLookup,
      wantsNewConnection: isHedge,
      isRoutedWrite: this.#isRoutedWrite,
    };
    attempt.sentAtMs = nowMs;
    // The hedging delay runs from when the request leaves the client's queue until the response headers arrive.
    if (this.#cancellation) {
      const onSent = (): void => {
        attempt.sentAtMs = performance.now();
        attempt.waitsSinceMs = attempt.sentAtMs;
        // The policy has no step before the delay has passed, unless other attempts exist.
        if (this.#attempts.length === 1) this.#advanceIn(this.#call.patienceMs);
        else this.#advance();
      };
      const onHead = (): void => {
        attempt.waitsSinceMs = undefined;
      };
      // V8 allocates a function literal that is assigned to a property in the old generation. It would keep all
      // objects of its call alive until the next major collection.
      request.onSent = onSent;
      request.onHead = onHead;
      request.signal = this.#cancellation;
    }
    this.#follow(attempt, node.attempt(request, slot));
  }

  #follow(attempt: TrackedAttempt, response: Promise<HttpResponse>): void {
    response.then(
      (answer) => {
        // Discards the response if another node responded first, or the caller aborted.
        if (this.#hasEnded) answer.stream?.cancel().catch(() => undefined);
        // This header marks a response from a strong namespace, where the writes to a key queue behind each other.
        if (attempt.sentAtMs !== undefined && answer.headers.has('meridian-ticket'))
          this.#request.keyProgress?.onServed((this.#nodes[attempt.node] as Node).endpoint, attempt.sentAtMs);
        attempt.answer = answer;
        this.#onAttemptEnded(attempt, classifyResponse(answer, attempt, this.#call.kind));
      },
      (error: unknown) => {
        attempt.error = error;
        attempt.ending = classifySendError(error, this.#call.kind);
        // A framework such as Next.js threw from its own `fetch` instead of sending, so another node would not help.
        if (isFrameworkSignal(error)) this.#endCall(undefined);
        else this.#onAttemptEnded(attempt, attempt.ending);
      },
    );
  }

  #onAttemptEnded(attempt: TrackedAttempt, ending: Ending): void {
    attempt.ending = ending;
    attempt.endedAtMs = performance.now();
    this.#advance();
  }

  #endCall(attempt: TrackedAttempt | undefined): void {
    this.#hasEnded = true;
    clearTimeout(this.#timer);
    // Aborts only if needed: an abort creates an exception, which costs as much as the rest of a call.
    if (this.#attempts.some(({ ending }) => ending === undefined)) this.#cancellation?.abort();
    this.#batchAttempt?.abandon();
    this.#resolve(attempt);
  }

  #responseAndNode({ answer, node }: TrackedAttempt): Served<Node> {
    const served = { answer: answer as HttpResponse, node: this.#nodes[node] as Node };
    const firstEnding = this.#attempts[0]?.ending;
    return firstEnding === 'unsent' || firstEnding === 'broken' ? { ...served, wasFirstUnreachable: true } : served;
  }

  /**
   * Reports a call without a final response. If any attempts are in doubt, only those are considered, because the
   * caller must learn of them. Returns the last error response among the attempts, or throws if none got a response.
   */
  #returnOrThrowFailure(): Served<Node> {
    const nonLookupAttempts = this.#attempts.filter(({ isLookup }) => !isLookup);
    const attemptsInDoubt =
      this.#call.kind === 'read' ? [] : nonLookupAttempts.filter(({ ending }) => attemptMayBeApplied(ending));
    const reportedAttempts = attemptsInDoubt.length > 0 ? attemptsInDoubt : nonLookupAttempts;
    const denial = this.#describeDeniedRetry();
    const lastResponded = reportedAttempts.findLast(({ answer }) => answer);
    if (lastResponded) {
      const { answer, node } = this.#responseAndNode(lastResponded);
      return { answer: denial ? { ...answer, denial } : answer, node };
    }
    const error = allFailed([...new Map(reportedAttempts.map(({ node, error }) => [node, error])).values()]);
    if (!denial || !(error instanceof MeridianUnreachableError)) throw error;
    const { endpoint, reason, isTimeout, wasSent, cause } = error;
    const message = `The outcome of a write at ${endpoint} is unknown: ${reason}. ${denial}`;
    throw new MeridianUnreachableError(endpoint, `${reason}. ${denial}`, { isTimeout, wasSent, cause, message });
  }

  /**
   * Describes a retry that was denied access (401 or 403). The outcome of the earlier attempt then stays unknown, and
   * the caller must fix its credentials before it can find out.
   */
  #describeDeniedRetry(): string | undefined {
    const isDenied = ({ answer, isLookup }: TrackedAttempt): boolean =>
      answer?.status === 401 || (answer?.status === 403 && !isLookup);
    const answer = this.#attempts.findLast(isDenied)?.answer;
    return answer && `The next attempt was rejected with ${answer.status} ${problemOf(answer).message}`;
  }
}
