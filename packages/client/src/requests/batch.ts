// Sends one automatic batch, and gives each call its outcome as soon as that is known.
//
// A batch is only the first attempt of its calls. One that it leaves without a final result goes on alone, where the
// retry policy treats it like any other call. "Batches" in docs/internals/retries.md explains the ids of its writes.

import { isErrorCode } from '../../../core/src/base/errors.ts';
import { ACCEPT_REQUESTING_TICKET } from '../../../core/src/base/write-id.ts';
import { MeridianUnreachableError, problemOf } from '../api/errors.ts';
import { type Json, jsonArray, jsonObject, jsonString } from '../arguments/json-text.ts';
import { keysPath, path, transactionPath } from '../arguments/paths.ts';
import {
  classifyErrorStatus,
  classifyResponse,
  classifySendError,
  isOverload,
  isRateLimitOfNode,
} from '../http/endings.ts';
import type { BatchAttempt, BatchListener, HttpRequest, HttpResponse } from '../http/messages.ts';
import {
  computeHedgingDelayMs,
  decideAfterFailedBatch,
  decideAfterFailedBatchCall,
  type Ending,
} from '../http/retry-policy.ts';
import { Cancellation } from '../runtime/cancellation.ts';
import { timerDelayMs } from '../runtime/timers.ts';
import type { Write, WriteIds } from '../sending/write-ids.ts';
import { type Operation, toBatchJson } from './batch-operations.ts';
import { type BatchedResponse, ResultReader } from './batch-results.ts';
import type { NamespaceSupport } from './batching-support.ts';
import type { Session } from './session.ts';

/** The properties that all calls of a batch share. */
export interface BatchProperties {
  /**
   * - `read`: changes nothing.
   * - `repeatable`: a write with a ticket or an idempotency key, which can be retried alone.
   * - `write`: any other write. The batch has one id for all of them, and a lost response is looked up as a whole.
   */
  readonly kind: 'read' | 'repeatable' | 'write';
  readonly isTransaction: boolean;
  /** Whether the calls normally wait for no other node. The others are called *distant*. */
  readonly isLocal: boolean;
  readonly namespace: string;
  readonly timeoutMs: number;
  readonly consistency: string | undefined;
  readonly maxStaleness: string | undefined;
  readonly isOptimistic: boolean;
  readonly authorization: string | undefined;
  /** The endpoint whose store holds the key. `undefined` if the call goes to the client's preferred endpoint. */
  readonly replicaEndpoint: string | undefined;
  /** Set if the calls must have one session, so that the request belongs to one trace or one user. */
  readonly onlySession: Session | undefined;
}

export interface BatchableCall extends BatchProperties {
  readonly request: HttpRequest;
  readonly operation: Operation;
  /** `undefined` for a transaction. */
  readonly keyPath: string | undefined;
  readonly isStrong: boolean;
  readonly session: Session;
  readonly tracksSession: boolean;
  /** Whether the call gets a `write` of its own, which needs a ticket. */
  readonly needsWrite: boolean;
  /** Set on a write with a ticket, before it joins a batch. */
  write: Write | undefined;
}

/** The caller must send the call alone. That keeps the caller's trace context. */
export interface GoesAlone {
  /** What remains of the call's timeout. */
  readonly leftMs: number;
  /** Set if the call's result in the batch is still to come, or is for the retry policy to judge. */
  readonly attempt?: BatchAttempt;
  /**
   * Set if a gateway has rejected a batch of kind `write`, and may have forwarded it nevertheless. Only this endpoint
   * can recognize the write, and only under this id.
   */
  readonly resend?: { readonly endpoint: string; readonly write: Write };
}

type BatchOutcome = HttpResponse | { readonly error: unknown };
export type CallOutcome = BatchOutcome | GoesAlone;

export interface WaitingCall {
  readonly call: BatchableCall;
  resolve: (outcome: CallOutcome) => void;
}

export interface BatchDependencies {
  readonly sender: WriteIds;
  readonly wantsReceipts: boolean;
  /** Whether the application has its own `parse`. */
  readonly keepsText: boolean;
}

/** Who gets a call's result: its caller, or the attempt that the retry policy follows. */
type Receiver = 'caller' | ((outcome: BatchOutcome) => void);

/** The statuses of a result that is the key's own decision, which no retry would change. */
const VERDICTS: ReadonlySet<number> = new Set([404, 409, 412]);

export class Batch implements BatchListener {
  readonly #dependencies: BatchDependencies;
  readonly #support: NamespaceSupport;
  readonly #calls: readonly WaitingCall[];
  readonly #shared: BatchProperties;
  readonly #startedMs = performance.now();
  /** By position. `undefined` once the call has its result, or nobody waits for it any more. */
  readonly #receivers: (Receiver | undefined)[];
  #waitingCount: number;
  /** The tokens that each session had when the batch was sent. */
  readonly #sentTokens = new Map<Session, { readonly index: number; readonly text: string | undefined }>();
  readonly #cancellation = new Cancellation();
  #timer: ReturnType<typeof setTimeout> | undefined;
  /** Holds the id of a batch of kind `write`. */
  #write: Write | undefined;
  #endpoint = '';
  #sentAtMs = this.#startedMs;
  #ticket: string | null = null;
  /** When the first part of a response in several parts left the node, and when it arrived here. */
  #firstPart: { readonly atNodeMs: number; readonly hereMs: number } | undefined;
  #lastPartAtNodeMs = 0;

  constructor(dependencies: BatchDependencies, support: NamespaceSupport, calls: readonly WaitingCall[]) {
    this.#dependencies = dependencies;
    this.#support = support;
    this.#calls = calls;
    this.#shared = (calls[0] as WaitingCall).call;
    this.#receivers = new Array<Receiver>(calls.length).fill('caller');
    this.#waitingCount = calls.length;
  }

  /** Resolves when the request has ended. */
  async send(leftMs: number): Promise<void> {
    const { sender } = this.#dependencies;
    this.#write = this.#shared.kind === 'write' ? sender.newBatchWrite() : undefined;
    this.#conclude(await sender.send(this.#buildRequest(leftMs), this.#write));
  }

  /** Call this if `send` has failed, or the batch could not be sent. */
  fail(error: unknown): void {
    this.#conclude({ error });
  }

  #buildRequest(timeoutMs: number): HttpRequest {
    const { sender, wantsReceipts } = this.#dependencies;
    const { kind, isTransaction, namespace, consistency, maxStaleness, isOptimistic, authorization } = this.#shared;
    const calls = this.#calls.map(({ call }) => call);
    const accept = kind === 'repeatable' ? sender.identifyBatch(keysPath(namespace), calls) : ACCEPT_REQUESTING_TICKET;
    const list = jsonArray(
      calls.map(({ operation, request, session, write }) =>
        toBatchJson(operation, request, this.#indexOf(session), write?.id?.lane),
      ),
    );
    const sessions = jsonArray(Array.from(this.#sentTokens.values(), ({ text = '' }) => jsonString(text)));
    return {
      method: 'POST',
      path: isTransaction ? transactionPath(namespace) : path`${keysPath(namespace)}batch`,
      query: { consistency, 'max-staleness': maxStaleness },
      headers: {
        'content-type': 'application/json',
        accept,
        authorization,
        'meridian-guess': isOptimistic ? '1' : undefined,
        'meridian-receipt': wantsReceipts ? '1' : undefined,
      },
      body: isTransaction
        ? jsonObject({ operations: '[]' as Json, transactions: list, sessions })
        : jsonObject({ operations: list, sessions }),
      // A batch of writes is not sent again once it may have been applied.
      repeated: kind === 'read' ? 'none' : 'again',
      hasOwnIds: kind === 'repeatable',
      // The batch goes to the node that would receive a request for its first key.
      routedLike: (calls[0] as BatchableCall).keyPath,
      timeoutMs,
      signal: this.#cancellation,
      batch: this,
    };
  }

  #indexOf(session: Session): number {
    const sent = this.#sentTokens.get(session) ?? { index: this.#sentTokens.size, text: session.text };
    this.#sentTokens.set(session, sent);
    return sent.index;
  }

  onSent(endpoint: string): (part: Uint8Array, headers: HttpResponse['headers']) => void {
    this.#endpoint = endpoint;
    this.#sentAtMs = performance.now();
    // A batch of reads is hedged as a whole, until its first result.
    if (this.#shared.kind === 'repeatable') this.#startPatience();
    return new ResultReader(this.#onResult, this.#dependencies.keepsText).push;
  }

  #startPatience(): void {
    const { kind, isTransaction, timeoutMs } = this.#shared;
    const patienceMs = computeHedgingDelayMs(kind === 'read' && !isTransaction, timeoutMs);
    clearTimeout(this.#timer);
    this.#timer = setTimeout(this.#handOverSlowCalls, timerDelayMs(this.#sentAtMs + patienceMs - performance.now()));
  }

  readonly #onResult = (result: BatchedResponse): void => {
    const { at, session, ms } = result.record;
    const call = this.#calls[at]?.call;
    if (!call) return;
    // The token also covers other results of its session, so it counts even if this call has its outcome already.
    if (session !== undefined && call.tracksSession)
      call.session.add(session, this.#sentTokens.get(call.session)?.text);
    const { sender } = this.#dependencies;
    if (result.ticket !== this.#ticket) sender.onTicket(keysPath(call.namespace), result.ticket);
    else if (call.write && result.ticket === null && result.status < 300) sender.forgetTicket(keysPath(call.namespace));
    this.#ticket = result.ticket;
    if (ms !== undefined) this.#onPartBegun(ms);
    if (call.write && result.has('meridian-ticket')) call.write.key.onServed(this.#endpoint, this.#sentAtMs);
    const receiver = this.#take(at);
    const rawValue = call.operation.op === 'getRaw' && result.status === 200 ? result.asRawValue() : undefined;
    if (receiver !== 'caller')
      receiver?.(rawValue ?? (result.status === 408 ? this.#lacksResult(result) : result.detached()));
    else this.#calls[at]?.resolve(rawValue ?? (result.status < 300 ? result : this.#afterFailure(result)));
  };

  #onPartBegun(atNodeMs: number): void {
    if (!this.#firstPart && this.#shared.kind === 'read') this.#startPatience();
    this.#firstPart ??= { atNodeMs, hereMs: performance.now() };
    this.#lastPartAtNodeMs = atNodeMs;
  }

  #take(at: number): Receiver | undefined {
    const receiver = this.#receivers[at];
    this.#receivers[at] = undefined;
    if (receiver) this.#waitingCount -= 1;
    return receiver;
  }

  get #leftMs(): number {
    return this.#startedMs + this.#shared.timeoutMs - performance.now();
  }

  #afterFailure(result: BatchedResponse): CallOutcome {
    const [{ status, code }, { kind, isLocal }, leftMs] = [result, this.#shared, this.#leftMs];
    if (VERDICTS.has(status)) return result;
    if (kind === 'read' && status === 408 && !isLocal) this.#support.onLargeRead();
    if (kind === 'repeatable' && code !== 'INVALID_SESSION') return this.#withEndedAttempt(result.detached());
    const step = decideAfterFailedBatchCall(kind === 'read', classifyErrorStatus(status, code), code, leftMs);
    if (step === 'alone') return { leftMs };
    // `doubt` marks a failed write that may nevertheless have been applied.
    return step === 'in-doubt' ? { ...result.detached(), doubt: {} } : result;
  }

  #withEndedAttempt(outcome: BatchOutcome): GoesAlone {
    const response = 'status' in outcome ? Promise.resolve(outcome) : Promise.reject(copyErrorForCaller(outcome.error));
    // The caller may fail before it looks at the attempt.
    response.catch(ignore);
    return { leftMs: this.#leftMs, attempt: { endpoint: this.#endpoint, response, abandon: ignore } };
  }

  /** Lets the retry policy hedge the calls that have no result yet. It still gets their results from this batch. */
  readonly #handOverSlowCalls = (): void => {
    for (const [at, { resolve }] of this.#calls.entries()) {
      if (this.#receivers[at] !== 'caller') continue;
      const response = new Promise<HttpResponse>((succeed, reject) => {
        this.#receivers[at] = (end) => ('status' in end ? succeed(end) : reject(copyErrorForCaller(end.error)));
      });
      response.catch(ignore);
      // A node drops a delayed write only if its connection has closed.
      const abandon = (): void => {
        if (this.#take(at) && this.#waitingCount === 0) this.#cancellation.abort();
      };
      const attempt = { endpoint: this.#endpoint, waitsSinceMs: this.#sentAtMs, response, abandon };
      resolve({ leftMs: this.#leftMs, attempt });
    }
  };

  #conclude(outcome: BatchOutcome): void {
    // A transport that cannot pass parts on returns the whole body.
    if ('status' in outcome && outcome.status === 200 && outcome.bytes.length > 0)
      new ResultReader(this.#onResult, this.#dependencies.keepsText).push(outcome.bytes, outcome.headers);
    clearTimeout(this.#timer);
    if (this.#waitingCount > 0) this.#onFailure(outcome);
    else if (!this.#cancellation.aborted) this.#onSuccess();
  }

  #onSuccess(): void {
    const first = this.#firstPart;
    const gaps = first && {
      atNodeMs: this.#lastPartAtNodeMs - first.atNodeMs,
      hereMs: performance.now() - first.hereMs,
    };
    this.#support.onBatchEnded(this.#sentAtMs, this.#shared.isLocal, gaps);
  }

  #onFailure(outcome: BatchOutcome): void {
    const [{ kind }, leftMs] = [this.#shared, this.#leftMs];
    const ending = classifyFailedBatch(outcome);
    const followsBreak = this.#support.onBatchFailed(this.#startedMs, ending === 'broken');
    const { resendsIndividually, pausesBatching } = decideAfterFailedBatch(
      kind === 'read',
      ending,
      leftMs,
      followsBreak,
    );
    if (pausesBatching && !isRejectedForInvalidCall(outcome)) this.#support.pause();
    // A gateway may have forwarded a batch that it rejects, and its status says nothing about a single call.
    const isRejectedByNode = 'status' in outcome && outcome.status >= 400 && isErrorCode(problemOf(outcome).code);
    const ofAttempt = 'status' in outcome && !isRejectedByNode ? this.#lacksResult(outcome) : outcome;
    const isInDoubt = kind === 'repeatable' && ending !== 'unsent' && (!isRejectedByNode || ending === 'unknown');
    for (const [at, { resolve }] of this.#calls.entries()) {
      const receiver = this.#take(at);
      if (receiver !== 'caller') receiver?.(ofAttempt);
      else if (isInDoubt) resolve(this.#withEndedAttempt(ofAttempt));
      else if (!resendsIndividually)
        resolve(kind === 'write' && ending === 'rejected' ? ofAttempt : this.#asFailureOfCall(outcome));
      else resolve(isRejectedByNode ? { leftMs } : this.#asResend(at, leftMs));
    }
  }

  /**
   * A node's successful response that lacks results was cut on its way. One without `meridian-region` came from another
   * server, which each call detects.
   */
  #asFailureOfCall(outcome: BatchOutcome): BatchOutcome {
    const isCut = 'status' in outcome && outcome.status < 300 && outcome.headers.has('meridian-region');
    return isCut ? this.#lacksResult(outcome) : outcome;
  }

  #asResend(position: number, leftMs: number): GoesAlone {
    const write = this.#write;
    if (!write?.id) return { leftMs };
    return { leftMs, resend: { endpoint: this.#endpoint, write: { ...write, id: { ...write.id, position } } } };
  }

  /** The retry policy treats such an attempt like one whose connection broke. */
  #lacksResult({ status }: HttpResponse): BatchOutcome {
    const reason = `the response to a batch has no result for this call, but the status ${status}`;
    return { error: new MeridianUnreachableError(this.#endpoint, reason, { isTimeout: false, wasSent: true }) };
  }
}

function ignore(): void {}

function classifyFailedBatch(outcome: BatchOutcome): Ending {
  if (!('status' in outcome)) return classifySendError(outcome.error, 'plain');
  // An overloaded node counts as unavailable, because resending the calls individually would only add to its load.
  if (isOverload(outcome)) return 'declined';
  return outcome.status === 429 && !isRateLimitOfNode(outcome) ? 'rejected' : classifyResponse(outcome);
}

/**
 * One invalid call fails the whole batch, but is no reason to avoid later batches. A node that does not know the
 * fields of a streamed batch rejects all of them.
 */
function isRejectedForInvalidCall(outcome: BatchOutcome): boolean {
  const problem = 'status' in outcome && outcome.status === 400 ? problemOf(outcome) : undefined;
  return problem?.code === 'INVALID_BODY' && !/\b(?:sessions|call|transactions)"/.test(problem.detail);
}

/** Copies an error, so that each call gets its own, with a stack trace that shows its caller. */
export function copyErrorForCaller(error: unknown): unknown {
  if (!(error instanceof MeridianUnreachableError)) return error;
  const { endpoint, reason, isTimeout, wasSent, cause, message } = error;
  return new MeridianUnreachableError(endpoint, reason, { isTimeout, wasSent, cause, message });
}
