// Decides when a call is sent again, where to, and when it ends. It is pure: callers pass the time, and carry out the steps.
// The table under "Errors and retries" in docs/guide/client.md states the same rules for users.

import { backoffMs } from '../../../core/src/base/backoff.ts';

/**
 * What makes it safe to send a call again.
 * - `read`: it changes nothing.
 * - `retryable`: a write with an id and a ticket. Any node can settle its outcome.
 * - `keyed`: a write with an idempotency key.
 * - `repeatable`: any other change that is applied once, however often it is sent.
 * - `identified`: a write with an id but no ticket. Only the node that received it knows its result.
 * - `plain`: nothing does.
 */
export type CallKind = 'read' | 'retryable' | 'keyed' | 'repeatable' | 'identified' | 'plain';

/**
 * How an attempt has ended.
 * - `done`: with a success, or with a result that no copy can change.
 * - `rejected`: for a reason that holds at every node.
 * - `postponed`: with a rejection after which a retry can still get a final result.
 * - `declined`: the node did nothing, and another one may be able to.
 * - `unsent`: the request reached no node.
 * - `broken`: the connection broke.
 * - `gateway`: a proxy reported an error, perhaps after it had forwarded the request.
 * - `unknown`: the node does not know the outcome, or did not respond in time.
 */
export type Ending = 'done' | 'rejected' | 'postponed' | 'declined' | 'unsent' | 'broken' | 'gateway' | 'unknown';

export interface Call {
  readonly kind: CallKind;
  readonly nodeCount: number;
  readonly timeoutMs: number;
  readonly deadlineMs: number;
  /** After this time without a response, a copy goes to the next node, if that is safe. */
  readonly patienceMs: number;
  /** The option `retryUnsent`. */
  readonly retriesUnsent: boolean;
  /** The caller takes a rejection even while another copy may be applied. */
  readonly settlesDoubts: boolean;
}

export interface Attempt {
  /** The position in the call's list of nodes. */
  readonly node: number;
  /** How often the call has been through all nodes before. */
  readonly round: number;
  /** It asks for the result of an earlier attempt, and cannot be applied. */
  readonly isLookup: boolean;
  /** Another copy may be applied. */
  readonly isRetry: boolean;
  /** Since when it has waited for a response. `undefined` in the client's queue, and once the response has begun. */
  waitsSinceMs?: number | undefined;
  ending?: Ending | undefined;
  endedAtMs?: number | undefined;
}

/** Of the client's other writes of a key that a node has completed. */
export interface KeyProgress {
  readonly servedAtMs: number;
  /** When the latest of them was sent. */
  readonly sentAtMs: number;
}

export type Step =
  | { readonly action: 'send'; readonly attempt: Attempt }
  /** Until the next event, or until this time. */
  | { readonly action: 'wait'; readonly untilMs?: number }
  /** The response to this attempt is the call's. `isInDoubt`: it is a rejection, and another copy may be applied. */
  | { readonly action: 'return'; readonly at: number; readonly isInDoubt: boolean }
  | { readonly action: 'fail' };

/** A read that takes longer is sent to another node too. */
export const SLOW_MS = 1_000;
/** The pause before a call asks all nodes again. */
const [PAUSE_MS_MIN, PAUSE_MS_MAX] = [50, 1_000];
/** A write that is first sent with less than this share of its timeout could end in doubt. */
const LEFT_SHARE_MIN = 0.1;
/** A key's queue has stalled if it has completed nothing for this share of the timeout. */
const STALLED_SHARE = 1 / 9;
/** Writes that are sent within this share of the timeout may complete in any order. */
const REORDERED_SHARE = 1 / 30;
/** The second lookup is for a first one that has met another stale connection. */
const LOOKUPS_MAX = 2;
/** After a rate limit, a write with less time than this could end in doubt. */
const LEFT_MS_MIN = 1_000;
/** A key keeps the result of a write for at least this long after the write was sent. */
const RESULT_KEPT_MS_MIN = 60_000;
const ID_REJECTIONS_MAX = 2;

const FIRST: Omit<Attempt, 'waitsSinceMs'> = { node: 0, round: 0, isLookup: false, isRetry: false };
const WAIT: Step = { action: 'wait' };
const FAIL: Step = { action: 'fail' };

/** See `Call.patienceMs`. `holdMs` is the time for which the node may hold a read back on purpose. */
export function patienceMsOf(isQuickRead: boolean, timeoutMs: number, holdMs = 0): number {
  return isQuickRead ? holdMs + Math.min(SLOW_MS, timeoutMs / 3) : timeoutMs / 3;
}

/** Whether an attempt with this ending may have been applied, or may still be. */
export function leavesDoubt(ending: Ending | undefined): boolean {
  return ending === undefined || ending === 'broken' || ending === 'gateway' || ending === 'unknown';
}

/** Whether a call can have several attempts in flight. */
export function sendsDuplicates({ kind, nodeCount }: Call): boolean {
  return kind === 'retryable' || (nodeCount > 1 && kind !== 'identified' && kind !== 'plain');
}

/**
 * What a call does next. Ask again after each step, and whenever an attempt changes.
 */
export function nextStep(
  call: Call,
  attempts: readonly Attempt[],
  nowMs: number,
  progressAt: (node: number) => KeyProgress | undefined,
): Step {
  const last = attempts.at(-1);
  if (!last) return { action: 'send', attempt: { ...FIRST } };
  const done = attempts.findIndex(({ ending }) => ending === 'done');
  if (done >= 0) return { action: 'return', at: done, isInDoubt: false };

  const isInDoubt = call.kind !== 'read' && attempts.some(({ ending }) => leavesDoubt(ending));
  const rejected = attempts.findLastIndex(({ ending }) => ending === 'rejected' || ending === 'postponed');
  if (rejected >= 0 && (!isInDoubt || call.settlesDoubts)) return { action: 'return', at: rejected, isInDoubt };

  const idle = attempts.some(({ ending }) => ending === undefined) ? WAIT : FAIL;
  if (nowMs >= call.deadlineMs || attempts.some(({ ending }) => ending === 'rejected')) return idle;
  if (isInDoubt && (call.kind === 'identified' || call.kind === 'plain')) return lookup(call, attempts, last) ?? idle;

  const dueMs = last.endedAtMs ?? duplicateDueMs(call, last, progressAt);
  if (dueMs === undefined) return idle;
  const send = (node: number, round: number, atMs: number): Step =>
    atMs > nowMs
      ? { action: 'wait', untilMs: atMs }
      : { action: 'send', attempt: { node, round, isLookup: false, isRetry: isInDoubt } };
  if (triesSameNode(call, attempts, last)) return send(last.node, last.round, dueMs);
  if (last.node + 1 < call.nodeCount && last.ending !== 'postponed') return send(last.node + 1, last.round, dueMs);

  const againMs = dueMs + backoffMs(last.round + 1, PAUSE_MS_MIN, PAUSE_MS_MAX);
  return againMs < lastRoundMs(call, last, isInDoubt) ? send(0, last.round + 1, againMs) : idle;
}

/** Asks the node whose response was lost for the result. If that node does not have it, the outcome stays unknown. */
function lookup({ kind }: Call, attempts: readonly Attempt[], last: Attempt): Step | undefined {
  const isLost = last.ending === 'broken' || last.ending === 'gateway';
  if (kind !== 'identified' || !isLost || attempts.filter(({ isLookup }) => isLookup).length >= LOOKUPS_MAX)
    return undefined;
  return { action: 'send', attempt: { node: last.node, round: last.round, isLookup: true, isRetry: false } };
}

/**
 * When an attempt without a response gets a copy. A node that completes other writes of the key is only busy, and a copy would compete
 * with its queue. But this attempt may have been lost, so the last third of the timeout is left for a copy.
 *
 * The exception is a queue that is still moving, and has not reached this attempt yet. Copies of all its writes would make them all late.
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
  const isOvertaken = progress.sentAtMs > waitsSinceMs + REORDERED_SHARE * timeoutMs;
  const stalledAtMs = isOvertaken ? dueMs : progress.servedAtMs + STALLED_SHARE * timeoutMs;
  return Math.max(dueMs, stalledAtMs, Math.min(progress.servedAtMs + patienceMs, deadlineMs - timeoutMs / 3));
}

/** A broken connection says little about its node. The only endpoint is often a load balancer, which has other nodes. */
function triesSameNode({ kind, nodeCount }: Call, attempts: readonly Attempt[], last: Attempt): boolean {
  const { node, round, ending } = last;
  const before = attempts.at(-2);
  if (ending === undefined || (before?.node === node && before.round === round)) return false;
  if (kind === 'read') return ending === 'broken' || (ending === 'gateway' && nodeCount === 1);
  return kind === 'keyed' && nodeCount === 1 && leavesDoubt(ending);
}

/** Until when a call that has been through all nodes may begin again. */
function lastRoundMs(call: Call, { ending }: Attempt, isInDoubt: boolean): number {
  if (call.kind === 'retryable' && isInDoubt) return call.deadlineMs;
  const isAway = ending === 'unsent' || ending === 'declined' || ending === 'gateway';
  return call.retriesUnsent && isAway ? call.deadlineMs - LEFT_SHARE_MIN * call.timeoutMs : Number.NEGATIVE_INFINITY;
}

/**
 * How long a call waits after a rate limit, before it begins anew. `undefined` if it gives up.
 * @param chance from 0 to 1. It keeps clients that were rejected together from coming back together
 */
export function pauseAfterRateLimitMs(retryAfterMs: number, leftMs: number, chance: number): number | undefined {
  const pauseMs = retryAfterMs * (1 + chance / 4);
  return pauseMs + LEFT_MS_MIN > leftMs ? undefined : pauseMs;
}

/**
 * What a write does after a node has rejected its id. No copy that the client knows of was applied, or the call would be in doubt. But the
 * rejected one may have been a runtime's resend, so the id first loses only its ticket. If it is rejected again, a clone of this process
 * uses it too.
 * @param rejections how often that has happened before in this call
 */
export function afterRejectedId(
  hasTicket: boolean,
  ageMs: number,
  rejections: number,
): 'drop-ticket' | 'new-id' | 'in-doubt' | 'give-up' {
  if (rejections >= ID_REJECTIONS_MAX) return 'give-up';
  if (ageMs > RESULT_KEPT_MS_MIN) return 'in-doubt';
  return hasTicket ? 'drop-ticket' : 'new-id';
}

/**
 * What follows when an automatic batch ends without results. Its calls go on singly if that is safe, and so get their own errors.
 * `pauses`: the cause may be the batch itself, such as a gateway's rule or a rate limit, which admits a batch only as a whole.
 */
export function afterBatch(
  isRead: boolean,
  ending: Ending,
  leftMs: number,
): { readonly goesAlone: boolean; readonly pauses: boolean } {
  const isAway = ending === 'unsent' || ending === 'declined';
  const isUnapplied = ending === 'rejected' || ending === 'postponed';
  return { goesAlone: !isAway && (isRead || isUnapplied) && leftMs > 0, pauses: !isAway };
}

/** What follows when one call of an automatic batch has an error as its result. */
export function afterBatchedCall(
  isRead: boolean,
  ending: Ending,
  code: string | undefined,
  leftMs: number,
): 'alone' | 'in-doubt' | 'return' {
  if (!isRead && leavesDoubt(ending)) return 'in-doubt';
  // A single call renews its session, and does not share the size limit of the response.
  const isCausedByBatching = code === 'INVALID_SESSION' || (isRead && code === 'VALUE_TOO_LARGE');
  return (ending !== 'rejected' || isCausedByBatching) && leftMs > 0 ? 'alone' : 'return';
}
