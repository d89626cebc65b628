// The retry policy: decides when a call is retried, on which node, and when it ends. Pure logic: callers pass the time,
// and execute the steps. "Retries" in docs/reference/client.md states the same rules for users.
//
// Each send of a call is an *attempt*. A write is *in doubt* while an attempt without a definite result may have been
// applied, or may still be. Another attempt is then safe only if it cannot apply the write twice.
// So most writes carry an id, by which the node that received a write recognizes its duplicates. In a strong namespace,
// the id can also include a *ticket*: a timestamp, derived from an earlier response. Every replica can then recognize a
// duplicate, or tell that it is too old to be recognized. See docs/internals/retries.md.

import { backoffMs } from '../../../core/src/base/backoff.ts';

/**
 * What makes a call safe to retry.
 * - `read`: it changes nothing.
 * - `retryable`: a write with an id and a ticket. Any node can resolve its outcome.
 * - `keyed`: a write with an idempotency key.
 * - `repeatable`: any other idempotent change.
 * - `identified`: a write with an id but no ticket. Only the node that received it knows its result.
 * - `plain`: not safe to retry.
 */
export type CallKind = 'read' | 'retryable' | 'keyed' | 'repeatable' | 'identified' | 'plain';

/**
 * The outcome of an attempt.
 * - `done`: the call's final result: a success, or a rejection that the cluster has stored and repeats to duplicates.
 * - `rejected`: rejected for a reason that applies at every node.
 * - `postponed`: rejected, but a duplicate may still be applied, as after a rate limit, or a first attempt's rejection
 *   in a strong namespace, which is not stored. A write in doubt may therefore go on retrying.
 * - `declined`: the node did nothing, and another node may be able to serve the call.
 * - `unsent`: the request reached no node.
 * - `broken`: the connection broke.
 * - `gateway`: a proxy reported an error, possibly after forwarding the request.
 * - `unknown`: the node does not know the outcome, or did not respond in time.
 */
export type Ending = 'done' | 'rejected' | 'postponed' | 'declined' | 'unsent' | 'broken' | 'gateway' | 'unknown';

export interface Call {
  readonly kind: CallKind;
  readonly nodeCount: number;
  readonly timeoutMs: number;
  readonly deadlineMs: number;
  /** The hedging delay: after this long without a response, a duplicate is sent to the next node, if that is safe. */
  readonly patienceMs: number;
  /** Whether to keep retrying until the timeout while no node is reachable, or all report that they did nothing. */
  readonly retriesUnsent: boolean;
  /** Whether one duplicate of a slow read goes to the sole endpoint, which may be a load balancer. */
  readonly hedgesAtSameEndpoint?: boolean;
  /**
   * Whether the caller finds out by itself what became of a write in doubt, as a transaction does. It then gets a
   * rejection at once, although another attempt may still be applied.
   */
  readonly resolvesUnknownOutcomes: boolean;
}

export interface Attempt {
  /** The index in the call's list of nodes. */
  readonly node: number;
  /** A *round* tries the nodes in order. This is the number of rounds before this attempt's. */
  readonly round: number;
  /** The attempt only looks up the result of an earlier attempt, and cannot be applied. */
  readonly isLookup: boolean;
  /** An earlier attempt may have been applied, or may still be. */
  readonly isRetry: boolean;
  /** The attempt is the one duplicate that `Call.hedgesAtSameEndpoint` allows. */
  readonly isHedge?: boolean;
  /** When the attempt started waiting for a response. `undefined` while it is in the client's queue, and once the response has started. */
  waitsSinceMs?: number | undefined;
  ending?: Ending | undefined;
  endedAtMs?: number | undefined;
}

/** A node's progress in completing this client's other writes to the same key. */
export interface KeyProgress {
  /** When the node last completed such a write. */
  readonly servedAtMs: number;
  /** When the latest completed write was sent. */
  readonly sentAtMs: number;
}

export type Step =
  | { readonly action: 'send'; readonly attempt: Attempt }
  /** Wait for the next event, or until `untilMs`. */
  | { readonly action: 'wait'; readonly untilMs?: number }
  /** Return the response of the attempt at index `at`. `isInDoubt`: the response is a rejection, but another attempt may be applied. */
  | { readonly action: 'return'; readonly at: number; readonly isInDoubt: boolean }
  | { readonly action: 'fail' };

/** A read that takes longer than this is hedged to another node. */
export const SLOW_MS = 1_000;
/** The backoff range before a call tries all nodes again. */
const [PAUSE_MS_MIN, PAUSE_MS_MAX] = [50, 1_000];
/** An unsent call is not retried with less than this fraction of its timeout left: its outcome could stay unknown. */
const REMAINING_FRACTION_MIN = 0.1;
/** A node's queue of writes to a key is *stalled* if none has completed for this fraction of the timeout. */
const STALLED_FRACTION = 1 / 9;
/** Writes sent within this fraction of the timeout of each other may complete in any order. */
const REORDERED_FRACTION = 1 / 30;
/** Allows a second lookup of a lost result, in case the first lookup is sent on a dead connection too. */
const LOOKUPS_MAX = 2;
/** A rate-limited call is not retried with less time left than this, because its outcome could stay unknown. */
const REMAINING_MS_MIN = 1_000;
/** Nodes remember a write's result, to detect duplicates, for at least this long after the write was sent. */
const RESULT_KEPT_MS_MIN = 60_000;
/** How many times a write is resent after a node has rejected its id. */
const ID_REJECTIONS_MAX = 2;

const FIRST_ATTEMPT: Omit<Attempt, 'waitsSinceMs'> = { node: 0, round: 0, isLookup: false, isRetry: false };
const WAIT: Step = { action: 'wait' };
const FAIL: Step = { action: 'fail' };

/**
 * Computes `Call.patienceMs`.
 * @param isQuickRead whether the call is a read that should return quickly, and so is hedged sooner
 * @param holdMs how long the node may deliberately hold a read (long poll)
 */
export function computeHedgingDelayMs(isQuickRead: boolean, timeoutMs: number, holdMs = 0): number {
  return isQuickRead ? holdMs + Math.min(SLOW_MS, timeoutMs / 3) : timeoutMs / 3;
}

/** Whether an attempt with this outcome may have been applied, or may still be. */
export function attemptMayBeApplied(ending: Ending | undefined): boolean {
  return ending === undefined || ending === 'broken' || ending === 'gateway' || ending === 'unknown';
}

/** Whether a call can have several attempts in flight. */
export function sendsDuplicates({ kind, nodeCount, hedgesAtSameEndpoint = false }: Call): boolean {
  return hedgesAtSameEndpoint || kind === 'retryable' || (nodeCount > 1 && kind !== 'identified' && kind !== 'plain');
}

/**
 * The call's next step. Call this again after each step, and whenever an attempt changes.
 * @param progressAt returns the `KeyProgress` of the node at this index, or `undefined` if none is recorded
 */
export function nextStep(
  call: Call,
  attempts: readonly Attempt[],
  nowMs: number,
  progressAt: (node: number) => KeyProgress | undefined,
): Step {
  const last = attempts.at(-1);
  if (!last) return { action: 'send', attempt: { ...FIRST_ATTEMPT } };
  const doneIndex = attempts.findIndex(({ ending }) => ending === 'done');
  if (doneIndex >= 0) return { action: 'return', at: doneIndex, isInDoubt: false };

  const isInDoubt = call.kind !== 'read' && attempts.some(({ ending }) => attemptMayBeApplied(ending));
  const isPending = attempts.some(({ ending }) => ending === undefined);
  // A duplicate of a read may be what exceeds a rate limit, so the other attempt can still succeed.
  const awaitsRead = call.kind === 'read' && isPending;
  const rejectedIndex = attempts.findLastIndex(
    ({ ending }) => ending === 'rejected' || (ending === 'postponed' && !awaitsRead),
  );
  if (rejectedIndex >= 0 && (!isInDoubt || call.resolvesUnknownOutcomes))
    return { action: 'return', at: rejectedIndex, isInDoubt };

  // The step if nothing more can be sent: wait for the attempts in flight, or fail if there are none.
  const idle = isPending ? WAIT : FAIL;
  if (nowMs >= call.deadlineMs || attempts.some(({ ending }) => ending === 'rejected')) return idle;
  if (isInDoubt && (call.kind === 'identified' || call.kind === 'plain')) return lookup(call, attempts, last) ?? idle;

  const dueMs = last.endedAtMs ?? duplicateDueMs(call, last, progressAt);
  if (dueMs === undefined) return idle;
  if (call.hedgesAtSameEndpoint && last.ending === undefined) return hedge(attempts, last, dueMs, nowMs);
  const send = (node: number, round: number, atMs: number): Step =>
    atMs > nowMs
      ? { action: 'wait', untilMs: atMs }
      : { action: 'send', attempt: { node, round, isLookup: false, isRetry: isInDoubt } };
  if (triesSameNode(call, attempts, last)) return send(last.node, last.round, dueMs);
  if (last.node + 1 < call.nodeCount && last.ending !== 'postponed') return send(last.node + 1, last.round, dueMs);

  // This round is over. If another round is still allowed, it starts at the first node, after a backoff.
  const nextRoundAtMs = dueMs + backoffMs(last.round + 1, PAUSE_MS_MIN, PAUSE_MS_MAX);
  return nextRoundAtMs < latestRoundStartMs(call, last, isInDoubt) ? send(0, last.round + 1, nextRoundAtMs) : idle;
}

/** Duplicates a read that has no response at `dueMs`, unless the call has done so before. */
function hedge(attempts: readonly Attempt[], { node, round }: Attempt, dueMs: number, nowMs: number): Step {
  if (attempts.some(({ isHedge }) => isHedge)) return WAIT;
  if (dueMs > nowMs) return { action: 'wait', untilMs: dueMs };
  return { action: 'send', attempt: { node, round, isLookup: false, isRetry: false, isHedge: true } };
}

/** Looks up the result at the node whose response was lost. If that node does not have it, the outcome stays unknown. */
function lookup({ kind }: Call, attempts: readonly Attempt[], last: Attempt): Step | undefined {
  const isResponseLost = last.ending === 'broken' || last.ending === 'gateway';
  if (kind !== 'identified' || !isResponseLost || attempts.filter(({ isLookup }) => isLookup).length >= LOOKUPS_MAX)
    return undefined;
  return { action: 'send', attempt: { node: last.node, round: last.round, isLookup: true, isRetry: false } };
}

/**
 * When to send a duplicate of an attempt that has no response yet, or `undefined` for not now. Normally that is after
 * the hedging delay. But a node that is working through 200 writes of this client to one key is merely busy, and
 * duplicates would compete with its queue. So each write that the node completes restarts the hedging delay, up to two
 * thirds of the timeout. After that:
 * - If the node has completed a write that was sent clearly later (`isOvertaken`), this attempt may have been lost in
 *   transit, and is duplicated.
 * - Otherwise the queue has not reached this attempt yet. It is duplicated only if the queue stalls, because
 *   duplicating all queued writes would make them all late.
 */
function duplicateDueMs(
  call: Call,
  { node, waitsSinceMs }: Attempt,
  progressAt: (node: number) => KeyProgress | undefined,
): number | undefined {
  if (waitsSinceMs === undefined || !sendsDuplicates(call)) return undefined;
  const { timeoutMs, deadlineMs, patienceMs } = call;
  const dueMs = waitsSinceMs + patienceMs;
  const progress = call.kind === 'retryable' ? progressAt(node) : undefined;
  if (progress === undefined) return dueMs;
  const isOvertaken = progress.sentAtMs > waitsSinceMs + REORDERED_FRACTION * timeoutMs;
  const stalledAtMs = isOvertaken ? dueMs : progress.servedAtMs + STALLED_FRACTION * timeoutMs;
  return Math.max(dueMs, stalledAtMs, Math.min(progress.servedAtMs + patienceMs, deadlineMs - timeoutMs / 3));
}

/**
 * Whether to retry on the same node. A broken connection says little about the node's health, and a
 * sole endpoint is often a load balancer with other nodes behind it.
 */
function triesSameNode({ kind, nodeCount }: Call, attempts: readonly Attempt[], last: Attempt): boolean {
  const { node, round, ending } = last;
  const previousAttempt = attempts.at(-2);
  if (ending === undefined || (previousAttempt?.node === node && previousAttempt.round === round)) return false;
  if (kind === 'read') return ending === 'broken' || (ending === 'gateway' && nodeCount === 1);
  return kind === 'keyed' && nodeCount === 1 && attemptMayBeApplied(ending);
}

/**
 * The latest time at which a call that has tried all nodes may start another round. Negative infinity if it may not.
 */
function latestRoundStartMs(call: Call, { ending }: Attempt, isInDoubt: boolean): number {
  if (call.kind === 'retryable' && isInDoubt) return call.deadlineMs;
  const isUnavailable = ending === 'unsent' || ending === 'declined' || ending === 'gateway';
  return call.retriesUnsent && isUnavailable
    ? call.deadlineMs - REMAINING_FRACTION_MIN * call.timeoutMs
    : Number.NEGATIVE_INFINITY;
}

/**
 * How long a rate-limited call waits before it restarts. `undefined` if it gives up.
 * @param jitter a random number from 0 to 1, so that clients that were rejected together do not retry together
 */
export function pauseAfterRateLimitMs(retryAfterMs: number, leftMs: number, jitter: number): number | undefined {
  const pauseMs = retryAfterMs * (1 + jitter / 4);
  return pauseMs + REMAINING_MS_MIN > leftMs ? undefined : pauseMs;
}

/**
 * What a write does if a node rejects its id, because the ticket is outdated or another write has used the id. None of
 * the client's attempts was applied. But the JavaScript runtime may have resent a request on its own, and that hidden
 * duplicate may have been.
 * - `drop-ticket`: resend without the ticket. The rest of the id stays, so that the node recognizes a hidden duplicate.
 * - `new-id`: resend under a new id. There was no ticket to blame, so a clone of this process is using the same id.
 * - `in-doubt`: do not resend. The write is so old that nodes may have forgotten a hidden duplicate.
 * - `give-up`: return the rejection.
 * @param ageMs the time since the write was first sent
 * @param rejections how many times the id was already rejected in this call
 */
export function decideAfterRejectedId(
  hasTicket: boolean,
  ageMs: number,
  rejections: number,
): 'drop-ticket' | 'new-id' | 'in-doubt' | 'give-up' {
  if (rejections >= ID_REJECTIONS_MAX) return 'give-up';
  if (ageMs > RESULT_KEPT_MS_MIN) return 'in-doubt';
  return hasTicket ? 'drop-ticket' : 'new-id';
}

/**
 * What to do when an automatic batch, which the client formed from concurrent calls, ends without results.
 * - `resendsIndividually`: its calls are retried individually, because that is safe, and so get their own errors.
 * - `pausesBatching`: batching should pause, because the batch itself may be the cause. A gateway may forbid batches,
 *   and a rate limit admits a batch only as a whole.
 * Writes that met a rate limit are not resent individually, under new ids: the limit may have rejected only a proxy's
 * duplicate.
 * @param followsBreak whether the connection of an earlier batch broke too, with no success in between
 */
export function decideAfterFailedBatch(
  isRead: boolean,
  ending: Ending,
  leftMs: number,
  followsBreak: boolean,
): { readonly resendsIndividually: boolean; readonly pausesBatching: boolean } {
  const isUnavailable = ending === 'unsent' || ending === 'declined';
  return {
    resendsIndividually: !isUnavailable && (isRead || ending === 'rejected') && leftMs > 0,
    pausesBatching: ending === 'broken' ? followsBreak : !isUnavailable,
  };
}

/**
 * What to do when one call in an automatic batch fails: resend it `alone`, report it `in-doubt`, or `return` its error.
 */
export function decideAfterFailedBatchCall(
  isRead: boolean,
  ending: Ending,
  code: string | undefined,
  leftMs: number,
): 'alone' | 'in-doubt' | 'return' {
  if (!isRead && attemptMayBeApplied(ending)) return 'in-doubt';
  // Two rejections may not recur if the call is sent alone. An unbatched call recovers from a rejected session token,
  // and an unbatched read does not share the response size limit with other calls.
  const isCausedByBatching = code === 'INVALID_SESSION' || (isRead && code === 'VALUE_TOO_LARGE');
  return (ending !== 'rejected' || isCausedByBatching) && leftMs > 0 ? 'alone' : 'return';
}
