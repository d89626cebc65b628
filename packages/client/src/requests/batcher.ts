// Automatic batching: combines the single-key calls that an application makes at the same time into batch requests,
// and gives each call its own response. docs/internals/client.md has the rules.

import { MeridianUnreachableError, problemOf } from '../api/errors.ts';
import { type Json, jsonArray, jsonObject } from '../arguments/json-text.ts';
import { keysPath, type Path, path } from '../arguments/paths.ts';
import { classifyErrorStatus, classifyResponse, classifySendError, isOverload } from '../http/endings.ts';
import type { HttpRequest, HttpResponse } from '../http/messages.ts';
import { decideAfterFailedBatch, decideAfterFailedBatchCall, SLOW_MS } from '../http/retry-policy.ts';
import { Slots } from '../http/slots.ts';
import { atEndOfEventLoopTurn } from '../runtime/event-loop.ts';
import { type BatchedResponse, splitBatchResponse } from './batch-results.ts';
import { BatchingSupport } from './batching-support.ts';

const CALLS_MAX = 100;
/** Far below the body size limits of proxies, the lowest of which is commonly 1 MB. A character takes up to three bytes. */
const BATCH_LENGTH_MAX = 128 * 1024;
/**
 * The most batches of `CALLS_MAX` calls that may be in flight. Further ones wait in the client, so that a burst does
 * not overload the node. A batch stops counting after `SLOW_MS` in flight.
 */
const FULL_BATCHES_MAX = 16;

type BatchRequest = HttpRequest & { readonly path: Path; readonly body: Json };

/** The properties that all calls in a batch must share. */
interface BatchProperties {
  readonly namespace: string;
  readonly timeoutMs: number;
  readonly authorization: string | undefined;
  /**
   * The endpoint whose store holds the key. `undefined` if the call goes to the client's preferred (fastest) endpoint.
   */
  readonly replicaEndpoint: string | undefined;
  /** Sends a batch with the session token of its calls. Calls of different sessions have different functions. */
  readonly send: (request: BatchRequest, timeoutMs: number) => Promise<HttpResponse>;
}

/** A call that may join a batch. */
export interface BatchableCall extends BatchProperties {
  readonly isRead: boolean;
  readonly keyPath: Path;
  /** Only called if the call joins a batch. */
  readonly serializeOperation: () => Json;
}

/** The call has had no effect, and its caller must send it individually. That keeps the caller's trace context. */
interface SendIndividually {
  /** What remains of the call's timeout. */
  readonly leftMs: number;
}

export type CallOutcome = HttpResponse | SendIndividually | { readonly error: unknown };

interface WaitingCall {
  readonly call: BatchableCall;
  readonly resolve: (outcome: CallOutcome) => void;
}

/** Collects the calls of one event loop iteration, and sends compatible calls together. */
export class Batcher {
  /** Which namespaces accept automatic batches. */
  readonly batchingSupport = new BatchingSupport();
  readonly #fullBatches: Slots;
  #waiting: WaitingCall[] = [];
  #hasWrites = false;
  /** Set for one microtask after `flushBefore` has flushed. See its result. */
  #isFlushing = false;

  constructor(endpoint: string) {
    this.#fullBatches = new Slots(
      endpoint,
      FULL_BATCHES_MAX,
      `with ${CALLS_MAX} calls each`,
      'Make fewer calls at once',
    );
  }

  add(call: BatchableCall): Promise<CallOutcome> {
    if (this.#waiting.length === 0) atEndOfEventLoopTurn(this.#flush);
    this.#hasWrites ||= !call.isRead;
    return new Promise((resolve) => this.#waiting.push({ call, resolve }));
  }

  /**
   * Call before a request that is not batched. Sends the waiting calls first, unless they and the request are all reads.
   * @returns whether the caller must wait for one microtask. A flushed call that got `SendIndividually` is sent by its
   * own caller, one microtask later, and the new request must not overtake it.
   */
  flushBefore(isRead: boolean): boolean {
    if (this.#waiting.length === 0 || (isRead && !this.#hasWrites)) return this.#isFlushing;
    this.#flush();
    this.#isFlushing = true;
    void Promise.resolve().then(() => (this.#isFlushing = false));
    return true;
  }

  readonly #flush = (): void => {
    const [waiting, hasWrites] = [this.#waiting, this.#hasWrites];
    [this.#waiting, this.#hasWrites] = [[], false];
    const contendedKeys = hasWrites && waiting.length > 1 ? findContendedKeys(waiting) : undefined;
    const groups: WaitingCall[][] = [];
    for (const waiter of waiting) {
      // Send calls on a contended key individually, in order. In a batch, each would wait for the previous disk sync.
      if (contendedKeys?.has(waiter.call.keyPath)) waiter.resolve({ leftMs: waiter.call.timeoutMs });
      else {
        const group = groups.findLast(([first]) => canShareBatch((first as WaitingCall).call, waiter.call));
        if (group && group.length < CALLS_MAX) group.push(waiter);
        else groups.push([waiter]);
      }
    }
    for (const group of groups) this.#sendGroup(group);
  };

  /** Sends compatible calls, in several batches if their text exceeds `BATCH_LENGTH_MAX`. */
  #sendGroup(group: readonly WaitingCall[]): void {
    let [startIndex, length] = [0, 0];
    const texts = group.length > 1 ? group.map(({ call }) => call.serializeOperation()) : [];
    for (const [at, text] of texts.entries()) {
      length += text.length;
      if (length <= BATCH_LENGTH_MAX || at === startIndex) continue;
      void this.#send(group.slice(startIndex, at), texts.slice(startIndex, at));
      [startIndex, length] = [at, text.length];
    }
    void this.#send(group.slice(startIndex), texts.slice(startIndex));
  }

  async #send(group: readonly WaitingCall[], texts: readonly Json[]): Promise<void> {
    const { call, resolve } = group[0] as WaitingCall;
    const { isRead, timeoutMs } = call;
    if (group.length === 1) return resolve({ leftMs: timeoutMs });
    const deadlineMs = performance.now() + timeoutMs;
    const batchOutcome = await this.#sendWithinLimit(call, texts).catch((error: unknown) => ({ error }));
    const leftMs = deadlineMs - performance.now();
    const responses = 'status' in batchOutcome ? splitBatchResponse(batchOutcome, group.length) : undefined;
    if (responses) {
      for (const [at, response] of responses.entries())
        (group[at] as WaitingCall).resolve(decideCallOutcome(response, isRead, leftMs));
      return;
    }
    // The batch failed as a whole. The retry policy decides what follows from the class of the failure, its `ending`.
    // The batch counts as unsafe to resend (`'plain'`). An overloaded node counts as unavailable (`'declined'`),
    // because resending the calls individually would only add to its load.
    const ending =
      'status' in batchOutcome ? classifyResponse(batchOutcome) : classifySendError(batchOutcome.error, 'plain');
    const { resendsIndividually, pausesBatching } = decideAfterFailedBatch(
      isRead,
      'status' in batchOutcome && isOverload(batchOutcome) ? 'declined' : ending,
      leftMs,
    );
    if (pausesBatching && !('status' in batchOutcome && isRejectedForInvalidCall(batchOutcome)))
      this.batchingSupport.pause(call.namespace);
    for (const waiter of group) waiter.resolve(resendsIndividually ? { leftMs } : outcomeOfFailedBatch(batchOutcome));
  }

  async #sendWithinLimit(call: BatchableCall, texts: readonly Json[]): Promise<HttpResponse> {
    const { timeoutMs } = call;
    if (texts.length < CALLS_MAX) return call.send(buildBatchRequest(call, texts), timeoutMs);
    // A slot is a permit for one full batch in flight.
    const slotRequest = { startedMs: performance.now(), timeoutMs, overtimeMs: 0, signal: undefined };
    const slot = this.#fullBatches.takeNow(slotRequest) ?? (await this.#fullBatches.wait(slotRequest));
    const slowTimer = setTimeout(() => slot.release(), SLOW_MS);
    try {
      return await call.send(buildBatchRequest(call, texts), slotRequest.startedMs + timeoutMs - performance.now());
    } finally {
      clearTimeout(slowTimer);
      slot.release();
    }
  }
}

/**
 * Whether the batch was rejected for one invalid call. That fails the whole batch, but is no reason to avoid later
 * batches. The exception is an error about the body field `automatic`, which `buildBatchRequest` sets: it comes from
 * an older node, which rejects every automatic batch.
 */
function isRejectedForInvalidCall(response: HttpResponse): boolean {
  const { code, detail } = problemOf(response);
  return code === 'INVALID_BODY' && !detail.includes('automatic');
}

function canShareBatch(one: BatchableCall, other: BatchableCall): boolean {
  return (
    one.isRead === other.isRead &&
    one.send === other.send &&
    one.namespace === other.namespace &&
    one.timeoutMs === other.timeoutMs &&
    one.authorization === other.authorization &&
    one.replicaEndpoint === other.replicaEndpoint
  );
}

/** The keys that one call writes while another reads or writes them. */
function findContendedKeys(waiting: readonly WaitingCall[]): ReadonlySet<string> {
  const isOnlyRead = new Map<string, boolean>();
  const contendedKeys = new Set<string>();
  for (const { call } of waiting) {
    const wasOnlyRead = isOnlyRead.get(call.keyPath);
    if (wasOnlyRead === undefined) isOnlyRead.set(call.keyPath, call.isRead);
    else if (!wasOnlyRead || !call.isRead) contendedKeys.add(call.keyPath);
  }
  return contendedKeys;
}

/**
 * Builds the batch request. The field `automatic` tells it from an application's own batch, and makes nodes before
 * 0.10.0 reject it. It is in the body because a gateway could silently drop a header.
 */
function buildBatchRequest(
  { namespace, isRead, keyPath, authorization }: BatchableCall,
  texts: readonly Json[],
): BatchRequest {
  return {
    method: 'POST',
    path: path`${keysPath(namespace)}batch`,
    headers: { 'content-type': 'application/json', authorization },
    body: jsonObject({ automatic: 'true' as Json, operations: jsonArray(texts) }),
    // If the batch is sent twice, reads have no effect, but writes are applied again.
    repeated: isRead ? 'none' : 'again',
    // The batch goes to the node that would receive a request for this key.
    routedLike: keyPath,
  };
}

function decideCallOutcome(response: BatchedResponse, isRead: boolean, leftMs: number): CallOutcome {
  if (response.status < 300) return response;
  const { status, code } = response;
  const step = decideAfterFailedBatchCall(isRead, classifyErrorStatus(status, code), code, leftMs);
  // `alone`: the call is resent individually.
  if (step === 'alone') return { leftMs };
  // `doubt` marks a failed write that may nevertheless have been applied.
  return step === 'in-doubt' ? Object.assign(response, { doubt: {} }) : response;
}

/**
 * The outcome of each call of a failed batch. A successful response without results came from a non-Meridian server.
 * Its headers are removed, so that each call detects that, and does not mistake the response for its own success.
 */
function outcomeOfFailedBatch(batchOutcome: HttpResponse | { readonly error: unknown }): CallOutcome {
  if (!('status' in batchOutcome) || batchOutcome.status >= 300) return batchOutcome;
  return { status: batchOutcome.status, headers: { get: () => null, has: () => false }, bytes: batchOutcome.bytes };
}

/** Copies an error, so that each call gets its own, with a stack trace that shows its caller. */
export function copyErrorForCaller(error: unknown): unknown {
  if (!(error instanceof MeridianUnreachableError)) return error;
  const { endpoint, reason, isTimeout, wasSent, cause, message } = error;
  return new MeridianUnreachableError(endpoint, reason, { isTimeout, wasSent, cause, message });
}
