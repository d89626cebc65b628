// A register's value lists the recent requests that were applied to it, so that a retry is not applied twice. A request
// with a client's idempotency key stays in the list for a fixed time. Other requests are listed under an id that the
// proposer generates for its own retries, and stay until the register has had a fixed number of further changes. If a
// proposer's request is not listed but is old enough to have been dropped, the proposer reports the outcome as unknown
// and does not apply the request again.

import { codeUnitAt } from '../../base/key-map.ts';
import { type ProposerId, splitProposerId } from './ballot.ts';
import { clientWritesKeptUntilMs } from './client-writes.ts';
import type { Floor } from './floor.ts';
import type { AppliedRequest, RegisterValue } from './register.ts';

/** A client's idempotency key is remembered for at least this long. */
export const REQUEST_KEEP_MS = 60 * 60 * 1000;
/** The tolerated clock skew. Idempotency keys are kept this much longer than `REQUEST_KEEP_MS`. */
const REQUEST_CLOCK_MARGIN_MS = 60 * 60 * 1000;
/**
 * The maximum number of idempotency keys per register, at about 60 bytes each. Each further one is stored in a row of
 * its own (`overflowed-requests.ts`), because forgetting an old one early could let its request be applied twice.
 */
export const REQUESTS_MAX = 1000;
export const REQUEST_ID_LENGTH_MAX = 32;
/**
 * The id of a client's request begins with this many characters of a hash of its idempotency key. The rest of the id is a hash of
 * the request itself.
 */
export const IDEMPOTENCY_KEY_LENGTH = 20;
/** The maximum number of changes to one key that are batched into one proposal. */
export const CHANGES_PER_PROPOSAL_MAX = 64;
/**
 * The number of further changes (32 full batches) for which a register remembers a proposal whose changes have no idempotency
 * key. A proposer that retries later than that cannot determine whether its proposal was applied (`mayBeForgotten`). Each
 * proposer has at most one such entry in a register, because its next proposal drops the previous entry.
 */
export const PROPOSAL_ID_KEEP_VERSIONS = 2_048;

/** Finds the request in the current value's list that has the same idempotency key as the request `requestId`. */
export function findByIdempotencyKey(current: RegisterValue | null, requestId: string): AppliedRequest | undefined {
  const key = requestId.slice(0, IDEMPOTENCY_KEY_LENGTH);
  return current?.requests.find(({ id, hasIdempotencyKey }) => hasIdempotencyKey && startsWithKeyHash(id, key));
}

/** Comparing the first character rules out most ids without allocating a string. */
function startsWithKeyHash(id: string, key: string): boolean {
  return codeUnitAt(id, 0) === codeUnitAt(key, 0) && id.slice(0, IDEMPOTENCY_KEY_LENGTH) === key;
}

/** Whether the register has applied the proposal `proposalId` (see `proposalRequestId`), and still remembers it. */
export function hasAppliedProposal(current: RegisterValue | null, proposalId: string): boolean {
  return current?.requests.some(({ id, hasIdempotencyKey }) => !hasIdempotencyKey && id === proposalId) ?? false;
}

/**
 * Prunes a register's list of applied requests for its next value. Drops entries that are too old, and entries of this
 * proposer's earlier proposals. `proposalId` is the id of the proposal being built. Idempotency keys age by `agreedMs`,
 * the median of the replicas' clocks, and are all kept if it is `null`.
 */
export function pruneAppliedRequests(
  current: RegisterValue | null,
  proposer: ProposerId,
  proposalId: string,
  agreedMs: number | null,
): readonly AppliedRequest[] {
  if (!current) return [];
  const { version, requests } = current;
  const proposerPrefix = `${splitProposerId(proposer).incarnation}/`;
  return requests.filter((request) =>
    request.hasIdempotencyKey
      ? !isIdempotencyKeyExpired(request, agreedMs)
      : version + 1 - request.version < PROPOSAL_ID_KEEP_VERSIONS &&
        (request.id === proposalId || !request.id.startsWith(proposerPrefix)),
  );
}

/**
 * Makes the id under which a register lists a proposal's changes that have no idempotency key, so that the proposer's
 * own retry does not apply them twice. `incarnation` is a random string that is new with each start of the process.
 * The proposer's next operation on the register may drop the id, because a proposer runs one operation at a time,
 * including its retries.
 */
export function proposalRequestId(proposer: ProposerId, round: number): string {
  return `${splitProposerId(proposer).incarnation}/${round}`;
}

/** Whether an idempotency key is old enough to be forgotten. */
export function isIdempotencyKeyExpired({ timeMs }: AppliedRequest, agreedMs: number | null): boolean {
  return agreedMs !== null && timeMs + REQUEST_KEEP_MS + REQUEST_CLOCK_MARGIN_MS < agreedMs;
}

/** Counts the idempotency keys in a value that are old enough at `wallMs` to be forgotten. */
export function countExpiredIdempotencyKeys(value: RegisterValue, wallMs: number): number {
  let count = 0;
  for (const request of value.requests)
    if (request.hasIdempotencyKey && isIdempotencyKeyExpired(request, wallMs)) count += 1;
  return count;
}

/**
 * The version that the register's next change builds on. This is normally the current version.
 *
 * A register without a value may have been deleted and garbage-collected, together with its list of applied requests.
 * `floor.version` is the highest version of any such register, or 0 if there is none. If it is 100, the next change
 * builds on 100 + `PROPOSAL_ID_KEEP_VERSIONS`. This jump makes `mayBeForgotten` true for every request up to version
 * 100, so a proposer's retry of such a request is not applied twice.
 */
export function baseVersionForNextChange(current: RegisterValue | null, floor: Floor): number {
  if (current) return current.version;
  return floor.version === 0 ? 0 : floor.version + PROPOSAL_ID_KEEP_VERSIONS;
}

/**
 * Whether a request is so old that the register may have forgotten applying it. `version` is the version that the request would have
 * created, and the register remembers a request for `PROPOSAL_ID_KEEP_VERSIONS` further changes. A retry of such a
 * request must not be applied, even if the register does not list it.
 */
export function mayBeForgotten(current: RegisterValue | null, version: number, floor: Floor): boolean {
  return baseVersionForNextChange(current, floor) - version >= PROPOSAL_ID_KEEP_VERSIONS;
}

/**
 * The time until which the value must be kept because clients may still retry its writes; 0 if there are none. This
 * includes `clientWrites`, a second list, for clients' retries of writes without an idempotency key.
 */
export function retainForRetriesUntilMs({ requests, clientWrites }: RegisterValue): number {
  let untilMs = clientWritesKeptUntilMs(clientWrites);
  for (const { hasIdempotencyKey, timeMs } of requests)
    untilMs = extendRetentionForRetries(untilMs, hasIdempotencyKey, timeMs);
  return untilMs;
}

/** Extends the time until which a value is kept, if a client may retry one of its requests later than that. */
export function extendRetentionForRetries(untilMs: number, hasIdempotencyKey: boolean, timeMs: number): number {
  return hasIdempotencyKey ? Math.max(untilMs, timeMs + REQUEST_KEEP_MS + REQUEST_CLOCK_MARGIN_MS) : untilMs;
}
