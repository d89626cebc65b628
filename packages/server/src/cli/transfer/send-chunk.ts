// Writes one chunk of `meridian import`. A chunk is the group of input rows that is sent as one batch request.

import { MeridianRequestError } from '@meridian/client/api/errors';
import type { BatchResult } from '@meridian/client/api/types';
import type { MeridianClient } from '@meridian/client/client';
import { resultsOf } from '../../bulk/batch-results.ts';
import { isRateLimited, isTemporary, isWorthRetrying, type Pause, RetryPolicy } from '../../bulk/retry-policy.ts';
import { errorLine } from '../failure-text.ts';
import type { PositionedRow } from './chunks.ts';
import { sendSiblings } from './send-siblings.ts';
import { sendConcurrentPuts, sendCreates } from './send-singly.ts';

export interface FailedRow {
  readonly row: PositionedRow;
  readonly code: string;
  readonly detail: string;
  readonly reason?: string | undefined;
  /** Whether the row itself is valid, so that a later import can write it. */
  readonly isTemporary: boolean;
}

/** The outcome of sending some rows once. */
interface Attempt {
  /** How many rows replaced an existing value. */
  readonly replaced: number;
  /** The rows that failed permanently. */
  readonly failed: readonly FailedRow[];
  /** The rows to retry, each with the reason of its last failure. */
  readonly rowsToRetry: readonly FailedRow[];
  /** Why a request failed as a whole. */
  readonly error?: unknown;
}

/** Writes rows once, and returns one result per row. */
type SendRows = (rows: readonly PositionedRow[]) => Promise<readonly BatchResult[]>;

/** The error code of rows that never reached a node. */
export const NOT_SENT = 'NOT_SENT';

/** The state shared by all chunks of one import. */
export interface SendState {
  /** How many rows were acknowledged. */
  written: number;
  /** How many of the acknowledged rows replaced a value. */
  replaced: number;
  /** How many rows were skipped because they had already expired. */
  expired: number;
  /**
   * How many chunks to send concurrently. It is halved whenever a rate limit rejects a chunk, because a node reads a
   * whole chunk before rejecting it.
   */
  inFlightMax: number;
  /** Whether a row fails with KEY_EXISTS instead of replacing a value. */
  readonly ifAbsent?: boolean | undefined;
  readonly pause: Pause;
  /** Called whenever a rate limit rejects a chunk. */
  readonly onRateLimited: (error: MeridianRequestError) => void;
}

/**
 * Writes the rows of a chunk, and retries transient failures. Under a rate limit, waits as long as the node specifies.
 * Writing a row is idempotent, so a batch without a response is retried too. Returns the rows that failed
 * individually. Throws if a request fails as a whole, and retrying does not help.
 */
export async function sendChunk(
  client: MeridianClient,
  rows: readonly PositionedRow[],
  sendState: SendState,
): Promise<readonly FailedRow[]> {
  const send = rowSender(client, sendState);
  const retryPolicy = new RetryPolicy();
  const failed: FailedRow[] = [];
  let isRetry = false;
  for (let pendingRows = rows; ;) {
    const { error, rowsToRetry, ...outcome } = await attemptRows(send, pendingRows);
    // Replacements are not counted on a retry, where a row may just have replaced what its own earlier attempt wrote.
    // An attempt that a rate limit rejected wrote nothing, so the next one still counts as the first.
    if (!isRetry) sendState.replaced += outcome.replaced;
    isRetry ||= !isRateLimited(error);
    sendState.written += pendingRows.length - outcome.failed.length - rowsToRetry.length;
    const rejected = outcome.failed.filter((one) => !hasExpired(one));
    sendState.expired += outcome.failed.length - rejected.length;
    failed.push(...rejected);
    if (rowsToRetry.length === 0) return failed;
    // `undefined` means that the policy gives up.
    const pauseMs = retryPolicy.nextDelayMs(error, rowsToRetry.length, sendState.written);
    if (pauseMs === undefined && error !== undefined) throw error;
    if (pauseMs === undefined) return [...failed, ...rowsToRetry];
    if (isRateLimited(error)) {
      sendState.inFlightMax = Math.max(1, Math.floor(sendState.inFlightMax / 2));
      sendState.onRateLimited(error);
    }
    await sendState.pause(pauseMs);
    pendingRows = rowsToRetry.map(({ row }) => row);
  }
}

/** The node decides whether a row has expired, because this machine's clock may be wrong. */
function hasExpired({ reason }: FailedRow): boolean {
  return reason === 'expired';
}

async function attemptRows(send: SendRows, rows: readonly PositionedRow[]): Promise<Attempt> {
  const results = await send(rows).catch((error: unknown) => {
    if (isTemporary(error)) return { error };
    // A single row may have caused the rejection of the whole batch. `bisectRejectedBatch` finds that row.
    if (error instanceof MeridianRequestError && isCausedByARow(error)) return error;
    throw error;
  });
  if ('error' in results) {
    const failure = { code: NOT_SENT, detail: errorLine(results.error), isTemporary: true };
    return { replaced: 0, failed: [], rowsToRetry: rows.map((row) => ({ row, ...failure })), ...results };
  }
  if (results instanceof MeridianRequestError) return bisectRejectedBatch(send, rows, results);
  const failures = rows.flatMap((row, at) => {
    const {
      status = 500,
      code = `HTTP_${status}`,
      detail = 'The node did not write the row and gave no reason. Import the row again.',
      reason,
    } = results[at] ?? {};
    return status < 400 ? [] : [{ row, code, detail, reason, isTemporary: isWorthRetrying(status, code) }];
  });
  return {
    replaced: results.filter(({ status }) => status === 200).length,
    failed: failures.filter((one) => !one.isTemporary),
    rowsToRetry: failures.filter((one) => one.isTemporary),
  };
}

function rowSender(client: MeridianClient, { ifAbsent }: SendState): SendRows {
  const sendFirst = ifAbsent ? sendCreates : sendBatch;
  return (rows) =>
    sendSiblings(
      rows,
      (operations) => sendFirst(client, operations),
      (operations) => sendConcurrentPuts(client, operations),
    );
}

async function sendBatch(client: MeridianClient, operations: readonly string[]): Promise<readonly BatchResult[]> {
  const results = await resultsOf(client.batchTexts(operations));
  if (results.length !== operations.length)
    throw new MeridianRequestError(
      200,
      'NOT_MERIDIAN',
      'The number of results in the response differs from the number of operations in the batch. Check that --endpoint points to a Meridian node.',
    );
  return results;
}

/** Sends each half of a rejected batch separately, recursively, to isolate the rows that caused the rejection. */
async function bisectRejectedBatch(
  send: SendRows,
  rows: readonly PositionedRow[],
  error: MeridianRequestError,
): Promise<Attempt> {
  const [first, ...others] = rows;
  if (!first) return { replaced: 0, failed: [], rowsToRetry: [] };
  if (others.length === 0)
    return {
      replaced: 0,
      failed: [{ row: first, code: error.code, detail: error.detail, isTemporary: false }],
      rowsToRetry: [],
    };
  const half = Math.ceil(rows.length / 2);
  const left = await attemptRows(send, rows.slice(0, half));
  const right = await attemptRows(send, rows.slice(half));
  return {
    replaced: left.replaced + right.replaced,
    failed: [...left.failed, ...right.failed],
    rowsToRetry: [...left.rowsToRetry, ...right.rowsToRetry],
    error: left.error ?? right.error,
  };
}

/**
 * Whether a single row may have caused the error, so that the other rows may succeed without it. A missing namespace or
 * permission affects all rows, so trying them individually is pointless. A proxy may reject the whole batch as too large.
 */
function isCausedByARow({ status, code }: MeridianRequestError): boolean {
  return status === 413 || code === 'INVALID_BODY' || code === 'HTTP_400';
}
