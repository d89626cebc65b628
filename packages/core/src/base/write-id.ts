// The id that the client attaches to a write over HTTP, so that nodes can detect duplicates.
// docs/internals/retries.md describes the protocol.
// The id is a parameter of the `Accept` header. A separate header would be blocked by a gateway's fixed CORS list, and a
// query parameter would cost browsers a preflight per write.

export interface WriteId {
  /** Random, and the same for all writes of a client. */
  readonly client: string;
  /** A write slot. A client's concurrent writes to one key each take a different slot, which is reused afterwards. */
  readonly lane: number;
  /** Increases with each write of the client. */
  readonly sequence: number;
  /** Distinguishes the writes of two processes that were started from the same memory snapshot. */
  readonly nonce: number;
  /** A node's permission to retry (see `Ticket`), with the time of the first attempt. Without it, there is no retry. */
  readonly ticket: Ticket | undefined;
  /** Whether the client has sent an earlier attempt whose outcome is unknown. */
  readonly isRetry: boolean;
  /**
   * Set on a write that is resent alone, after a gateway has rejected its batch, which had no ticket. The id is then
   * that of the batch, and this is the write's position in it.
   */
  readonly position?: number | undefined;
  /** A hash of the request that carried the id. The node computes it, and keeps it only in memory. */
  readonly fingerprint?: number | undefined;
}

/**
 * Issued by a node to indicate that writes to a namespace can be retried on any node. The client sends it back in its
 * write ids. Nodes remember applied writes only for a while, and use the ticket to reject a retry that is too old.
 */
export interface Ticket {
  /** The cluster clock's time. */
  readonly timeMs: number;
  /** An opaque tag that changes when the namespace may have forgotten which writes it applied, as in a restore. */
  readonly epoch: string;
}

/** A write older than this is not applied, because its stored result may have been dropped. */
export const WRITE_AGE_MS_MAX = 120_000;
/** Results are kept one minute longer than `WRITE_AGE_MS_MAX`, to allow for clock skew. */
export const RESULT_KEEP_MS = WRITE_AGE_MS_MAX + 60_000;

/**
 * The name of the id's parameter in `Accept`. An `INVALID_PARAMETER` error that names it means that the node could not
 * use the id, and that this attempt had no effect. The parameter also marks a request of the TypeScript client, whose
 * session token implies no level.
 */
export const WRITE_ID_PARAMETER = 'write-id';

/**
 * A path prefix. Resending a write to `/result-of/<its path>` only requests the result of the earlier attempt. No node
 * of any release applies such a request as a write.
 */
export const RESULT_OF_PATH_PREFIX = '/result-of';

/**
 * The header also lists plain `application/json`, for gateways that check `Accept`: a media range with a parameter
 * matches only types with that parameter (RFC 9110, 12.5.1).
 */
const ACCEPT_START = `application/json, application/json;${WRITE_ID_PARAMETER}=`;

/**
 * The `Accept` header of a read that requests a ticket, with `0` in place of an id. A proxy that strips write ids
 * strips this too, so its clients never retry.
 */
export const ACCEPT_REQUESTING_TICKET = `${ACCEPT_START}0`;

/**
 * `<client>.<lane>.<sequence>.<nonce>`, then optionally either `.p<position>`, or the ticket's `.<timeMs>.<epoch>` and
 * `.r` for a retry.
 */
const WRITE_ID_PATTERN =
  /write-id=(\w{8,32})\.(\d{1,9})\.(\d{1,15})\.(\d{1,9})(?:\.(\d{1,14})\.(\w{1,32})(\.r)?|\.p(\d{1,3}))?(?![\w.])/;

/**
 * A client id of this length is not scoped to its principal. The commit of a transaction has one, because its outcome
 * may be resolved with other credentials. A write needs permission on its key before it gets any result.
 */
export const UNSCOPED_CLIENT_LENGTH = 32;

export function acceptHeaderOf({ client, lane, sequence, nonce, ticket, isRetry, position }: WriteId): string {
  const retryable = ticket ? `.${ticketText(ticket)}${isRetry ? '.r' : ''}` : '';
  return `${ACCEPT_START}${client}.${lane}.${sequence}.${nonce}${position === undefined ? retryable : `.p${position}`}`;
}

/** Parses the write id in an `Accept` header. Ids are scoped to the `principal`, so that no client can get another client's result. */
export function parseWriteId(accept: string, principal: string, fingerprint?: number): WriteId | undefined {
  const parts = WRITE_ID_PATTERN.exec(accept);
  if (!parts) return undefined;
  const { 1: client, 2: lane, 3: sequence, 4: nonce, 5: timeMs, 6: epoch, 7: retry, 8: position } = parts;
  return {
    client: client?.length === UNSCOPED_CLIENT_LENGTH ? client : `${client} ${principal}`,
    lane: Number(lane),
    sequence: Number(sequence),
    nonce: Number(nonce),
    ticket: epoch === undefined ? undefined : { timeMs: Number(timeMs), epoch },
    isRetry: retry !== undefined,
    position: position === undefined ? undefined : Number(position),
    fingerprint,
  };
}

export function ticketText({ timeMs, epoch }: Ticket): string {
  return `${timeMs}.${epoch}`;
}

export function parseTicket(text: string): Ticket | undefined {
  const [, timeMs, epoch] = /^(\d{1,13})\.(\w{1,32})$/.exec(text) ?? [];
  return epoch === undefined ? undefined : { timeMs: Number(timeMs), epoch };
}
