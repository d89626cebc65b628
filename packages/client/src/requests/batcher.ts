// Automatic batching: combines the single-key calls that an application makes at the same time into batch requests,
// and gives each call its own response. docs/internals/client.md has the rules.

import { MeridianUnreachableError, problemOf } from '../api/errors.ts';
import { type Json, jsonArray, jsonObject } from '../arguments/json-text.ts';
import { keysPath, type Path, path } from '../arguments/paths.ts';
import {
  classifyErrorStatus,
  classifyResponse,
  classifySendError,
  isOverload,
  isRateLimitOfNode,
} from '../http/endings.ts';
import type { HttpRequest, HttpResponse } from '../http/messages.ts';
import { decideAfterFailedBatch, decideAfterFailedBatchCall, type Ending } from '../http/retry-policy.ts';
import { atEndOfEventLoopTurn } from '../runtime/event-loop.ts';
import { type BatchedResponse, splitBatchResponse } from './batch-results.ts';
import { BatchingSupport } from './batching-support.ts';
import { LargeBatches } from './large-batches.ts';

const CALLS_MAX = 100;
/** Far below the body size limits of proxies, the lowest of which is commonly 1 MB. A character takes up to three bytes. */
const BATCH_LENGTH_MAX = 128 * 1024;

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

type BatchOutcome = HttpResponse | { readonly error: unknown };
type CallOutcome = BatchOutcome | SendIndividually;

/**
 * The call is the first of a batch, and its caller must send that batch at once. So the request has the async context,
 * and with it the trace, of one of its own calls.
 */
interface SendBatch {
  readonly sendBatch: () => Promise<CallOutcome>;
}

interface WaitingCall {
  readonly call: BatchableCall;
  readonly resolve: (outcome: CallOutcome | SendBatch) => void;
}

/** Collects the calls of one event loop iteration, and sends compatible calls together. */
export class Batcher {
  /** Which namespaces accept automatic batches. */
  readonly batchingSupport = new BatchingSupport();
  readonly largeBatches: LargeBatches;
  #waiting: WaitingCall[] = [];
  #hasWrites = false;
  /** Set for one microtask after `flushBefore` has flushed. See its result. */
  #isFlushing = false;
  /** When the connection of a batch broke, if no batch has got its results since. */
  #brokeAtMs = Number.POSITIVE_INFINITY;

  constructor(endpoint: string) {
    this.largeBatches = new LargeBatches(endpoint);
  }

  add(call: BatchableCall): Promise<CallOutcome | SendBatch> {
    if (this.#waiting.length === 0) atEndOfEventLoopTurn(this.#flush);
    this.#hasWrites ||= !call.isRead;
    return new Promise((resolve) => this.#waiting.push({ call, resolve }));
  }

  /**
   * Call before a request that is not batched. Sends the waiting calls first, unless they and the request are all reads.
   * @returns whether the caller must wait for one microtask. The flushed calls are sent by their own callers, one
   * microtask later, and the new request must not overtake them.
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
    const { largeBatches } = this;
    const batchable = waiting.filter(({ call, resolve }) => {
      // Send calls on a contended key individually, in order. In a batch, each would wait for the previous disk sync.
      const goesAlone =
        waiting.length === 1 ||
        contendedKeys?.has(call.keyPath) ||
        (!largeBatches.isEmpty && largeBatches.blocks(call.keyPath, call.isRead));
      if (goesAlone) resolve({ leftMs: call.timeoutMs });
      return !goesAlone;
    });
    for (const group of groupCompatible(batchable)) this.#sendGroup(group);
  };

  /** Sends compatible calls, in several batches if their text exceeds `BATCH_LENGTH_MAX`. */
  #sendGroup(group: readonly WaitingCall[]): void {
    let [startIndex, length] = [0, 0];
    const texts = group.length > 1 ? group.map(({ call }) => call.serializeOperation()) : [];
    for (const [at, text] of texts.entries()) {
      length += text.length;
      if (length <= BATCH_LENGTH_MAX || at === startIndex) continue;
      this.#handOver(group.slice(startIndex, at), texts.slice(startIndex, at), true);
      [startIndex, length] = [at, text.length];
    }
    this.#handOver(group.slice(startIndex), texts.slice(startIndex), group.length === CALLS_MAX);
  }

  #handOver(group: readonly WaitingCall[], texts: readonly Json[], isLarge: boolean): void {
    const { call, resolve } = group[0] as WaitingCall;
    if (group.length === 1) {
      resolve({ leftMs: call.timeoutMs });
      return;
    }
    const keyPaths = isLarge ? group.map((waiter) => waiter.call.keyPath) : undefined;
    const largeBatch = keyPaths && this.largeBatches.add(keyPaths, call.isRead);
    const send = (leftMs: number): Promise<HttpResponse> => call.send(buildBatchRequest(call, texts), leftMs);
    const sendBatch = (): Promise<CallOutcome> =>
      new Promise((resolveFirst) => {
        const sentAtMs = performance.now();
        const conclude = (batchOutcome: BatchOutcome): void => {
          const outcomes = this.#outcomesOfCalls(call, group.length, batchOutcome, sentAtMs);
          for (const [at, outcome] of outcomes.entries()) (at === 0 ? resolveFirst : group[at]?.resolve)?.(outcome);
          if (largeBatch) this.largeBatches.remove(largeBatch);
        };
        const response = largeBatch ? this.largeBatches.send(call.timeoutMs, send) : send(call.timeoutMs);
        response.then(conclude, (error: unknown) => conclude({ error }));
      });
    resolve({ sendBatch });
  }

  #outcomesOfCalls(
    { isRead, namespace, timeoutMs }: BatchableCall,
    count: number,
    batchOutcome: BatchOutcome,
    sentAtMs: number,
  ): readonly CallOutcome[] {
    const leftMs = sentAtMs + timeoutMs - performance.now();
    const responses = 'status' in batchOutcome ? splitBatchResponse(batchOutcome, count) : undefined;
    if (responses) {
      this.#brokeAtMs = Number.POSITIVE_INFINITY;
      return responses.map((response) => decideCallOutcome(response, isRead, leftMs));
    }
    const ending = classifyFailedBatch(batchOutcome);
    const { resendsIndividually, pausesBatching } = decideAfterFailedBatch(
      isRead,
      ending,
      leftMs,
      sentAtMs > this.#brokeAtMs,
    );
    if (ending === 'broken') this.#brokeAtMs = Math.min(this.#brokeAtMs, performance.now());
    if (pausesBatching && !('status' in batchOutcome && isRejectedForInvalidCall(batchOutcome)))
      this.batchingSupport.pause(namespace);
    return new Array<CallOutcome>(count).fill(resendsIndividually ? { leftMs } : outcomeOfFailedBatch(batchOutcome));
  }
}

function classifyFailedBatch(outcome: BatchOutcome): Ending {
  if (!('status' in outcome)) return classifySendError(outcome.error, 'plain');
  // An overloaded node counts as unavailable, because resending the calls individually would only add to its load.
  if (isOverload(outcome)) return 'declined';
  return outcome.status === 429 && !isRateLimitOfNode(outcome) ? 'rejected' : classifyResponse(outcome);
}

/**
 * Whether the batch was rejected for one invalid call. That fails the whole batch, but is no reason to avoid later
 * batches. The exception is an error about the body field `automatic`, which `buildBatchRequest` sets: the namespace has
 * become strong, or has no replica in the node's region, so the node rejects every such batch.
 */
function isRejectedForInvalidCall(response: HttpResponse): boolean {
  const { code, detail } = problemOf(response);
  return code === 'INVALID_BODY' && !detail.includes('automatic');
}

/** Divides the calls into groups of at most `CALLS_MAX` that can share a batch, in the order of their first calls. */
function groupCompatible(waiting: readonly WaitingCall[]): readonly (readonly WaitingCall[])[] {
  const groups: WaitingCall[][] = [];
  const latestGroups = new Map<BatchableCall['send'], Map<string, WaitingCall[]>>();
  let group: WaitingCall[] | undefined;
  for (const waiter of waiting) {
    const { call } = waiter;
    // Most calls fit the group of the call before, which saves building a name.
    if (!group || group.length === CALLS_MAX || !canShareBatch((group[0] as WaitingCall).call, call)) {
      const ofSession = latestGroups.get(call.send) ?? new Map<string, WaitingCall[]>();
      const name = [call.isRead, call.timeoutMs, call.namespace, call.replicaEndpoint, call.authorization].join('\n');
      group = ofSession.get(name);
      if (!group || group.length === CALLS_MAX) {
        group = [];
        groups.push(group);
      }
      latestGroups.set(call.send, ofSession.set(name, group));
    }
    group.push(waiter);
  }
  return groups;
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
 * Builds the batch request. The field `automatic` tells it from an application's own batch.
 * It is in the body because a gateway could silently drop a header.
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
function outcomeOfFailedBatch(batchOutcome: BatchOutcome): CallOutcome {
  if (!('status' in batchOutcome) || batchOutcome.status >= 300) return batchOutcome;
  return { status: batchOutcome.status, headers: { get: () => null, has: () => false }, bytes: batchOutcome.bytes };
}

/** Copies an error, so that each call gets its own, with a stack trace that shows its caller. */
export function copyErrorForCaller(error: unknown): unknown {
  if (!(error instanceof MeridianUnreachableError)) return error;
  const { endpoint, reason, isTimeout, wasSent, cause, message } = error;
  return new MeridianUnreachableError(endpoint, reason, { isTimeout, wasSent, cause, message });
}
