// A restore writes each strong key like a new value. With the value alone, the key's version could decrease, and a
// retry of a request from before the backup would be applied a second time. So the write also carries the key's version
// and its applied requests from the backup. This file extracts that metadata (`past` in the code), and merges it into
// the register.

import { versionByClock } from '../../cluster/definitions/namespace-changes.ts';
import { EMPTY_VECTOR } from '../../record/causality/version-vector.ts';
import { IDEMPOTENCY_KEY_LENGTH, isIdempotencyKeyExpired, REQUEST_KEEP_MS } from './applied-requests.ts';
import { isOverflowMark } from './overflowed-requests.ts';
import { type AppliedRequest, isPlaceholder, type RegisterValue } from './register.ts';

/**
 * The maximum number of idempotency keys in a register after a restore: 1,000 (`REQUESTS_MAX`) current ones, and 1,000
 * from the backup. The codec allows 3,048 listed requests in total. That leaves enough for the requests without an
 * idempotency key, which take only one entry per proposer.
 */
export const RESTORED_REQUESTS_MAX = 2_000;

/**
 * A register's version in a backup, and the requests with idempotency keys that the register had stored. It
 * has the form of a tombstone, so that it is encoded and validated like any value.
 */
export type RestoredMetadata = RegisterValue;

/**
 * The metadata to restore with a value that was backed up at `atMs`. `undefined` if the key had never been written: it
 * has no value, or only the placeholder that a transaction stores for such a key.
 */
export function extractRestoredMetadata(value: RegisterValue | null, atMs: number): RestoredMetadata | undefined {
  if (!value || isPlaceholder(value)) return undefined;
  const { version, writer, timeMs, expiresAtMs } = value;
  const requests = value.requests.filter(
    (request) => request.hasIdempotencyKey && !isIdempotencyKeyExpired(request, atMs),
  );
  return { version, writer, timeMs, expiresAtMs, requests, body: null, contentType: '', session: EMPTY_VECTOR };
}

/** The requests from the backup whose idempotency keys the register does not list. */
function missingRequests(
  currentRequests: readonly AppliedRequest[],
  past: RestoredMetadata,
): readonly AppliedRequest[] {
  // A register with an `answer` exists only to store the result of one transaction, and must not list a second request.
  if (currentRequests.some(({ answer }) => answer)) return [];
  // A request's id begins with a hash of its idempotency key.
  const keyOf = ({ id }: AppliedRequest): string => id.slice(0, IDEMPOTENCY_KEY_LENGTH);
  const currentKeys = new Set(currentRequests.map(keyOf));
  return past.requests.filter((request) => request.hasIdempotencyKey && !currentKeys.has(keyOf(request)));
}

/**
 * Adds restored requests to a register's current requests, preferring the newest if not all fit. Regardless of the
 * backup's age, each is retained for at least an hour (`REQUEST_KEEP_MS`) from now, because applications retry their
 * requests after the restore.
 */
export function withRestoredRequests(
  currentRequests: readonly AppliedRequest[],
  past: RestoredMetadata,
  wallMs: number,
): readonly AppliedRequest[] {
  const missing = missingRequests(currentRequests, past);
  // The *overflow mark* is a list entry which says that further idempotency keys are stored outside the register.
  // Without the mark, retries would not look there. So it is never omitted, and does not count toward the limit.
  const room =
    RESTORED_REQUESTS_MAX - currentRequests.filter((one) => one.hasIdempotencyKey && !isOverflowMark(one)).length;
  const missingWithoutMark = missing.filter((one) => !isOverflowMark(one));
  const earliestMs = Math.floor(wallMs) - REQUEST_KEEP_MS;
  const timesInPast = new Map(past.requests.map(({ id, timeMs }) => [id, timeMs]));
  // An idempotency key expires two hours after its `timeMs`: `REQUEST_KEEP_MS` plus an equal margin for clock skew.
  // So a request whose time is raised to `earliestMs`, an hour ago, has one hour left.
  const renew = (request: AppliedRequest): AppliedRequest => {
    const timeMs = timesInPast.get(request.id);
    return timeMs === undefined ? request : { ...request, timeMs: Math.max(request.timeMs, timeMs, earliestMs) };
  };
  const renewed = currentRequests.map(renew);
  const added = [
    ...missingWithoutMark.slice(Math.max(0, missingWithoutMark.length - room)),
    ...missing.filter(isOverflowMark),
  ].map(renew);
  let version = 0;
  // Each listed request needs a distinct register version. A restored and a current request can have the same version
  // if the namespace was re-created, because its versions then started from 1 again.
  return [...renewed, ...added]
    .sort((left, right) => left.version - right.version)
    .map((request) => {
      version = Math.max(request.version, version + 1);
      return { ...request, version };
    });
}

/**
 * The version that a restored value must exceed: normally the current one. But if the backup has version 50 and the
 * register is at 3, the namespace was re-created. The former namespace may have issued 51 and more after the backup,
 * and no version may be reused. The bound is then `versionByClock`, a number above every version issued so far.
 */
export function restoredVersionBase(currentVersion: number, past: RestoredMetadata, wallMs: number): number {
  return currentVersion >= past.version ? currentVersion : Math.max(past.version, versionByClock(wallMs));
}
