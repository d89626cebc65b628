// A restore writes each value anew. What keeps a register's requests from being applied twice, and its versions from falling, comes with
// the value as its *past*.

import { versionByClock } from '../../cluster/definitions/namespace-changes.ts';
import { EMPTY_VECTOR } from '../../record/causality/version-vector.ts';
import { IDEMPOTENCY_KEY_LENGTH, isOutdated, REQUEST_KEEP_MS } from './applied-requests.ts';
import { isMark } from './overflowed-requests.ts';
import { type AppliedRequest, isBlank, type RegisterValue } from './register.ts';

/**
 * A restore may fill a register beyond `REQUESTS_MAX`, so that a full past fits beside a full present. The encoding has room for
 * `OWN_REQUEST_VERSIONS` more requests, of which each proposer takes only one.
 */
export const RESTORED_REQUESTS_MAX = 2_000;

/**
 * The version of a register in a backup, and the requests with idempotency keys that it remembered. It has the form of a tombstone, so that
 * it is encoded and checked like any value.
 */
export type RegisterPast = RegisterValue;

/** The past of a value that was copied at `atMs`. `undefined` if the key had never been written. */
export function pastOf(value: RegisterValue | null, atMs: number): RegisterPast | undefined {
  if (!value || isBlank(value)) return undefined;
  const { version, writer, timeMs, expiresAtMs } = value;
  const requests = value.requests.filter((request) => request.hasIdempotencyKey && !isOutdated(request, atMs));
  return { version, writer, timeMs, expiresAtMs, requests, body: null, contentType: '', session: EMPTY_VECTOR };
}

/** The requests of the past that are not among those kept. An idempotency record stands for one transaction, so it takes no second one. */
function missingRequests(kept: readonly AppliedRequest[], past: RegisterPast): readonly AppliedRequest[] {
  if (kept.some(({ answer }) => answer)) return [];
  const keyOf = ({ id }: AppliedRequest): string => id.slice(0, IDEMPOTENCY_KEY_LENGTH);
  const known = new Set(kept.map(keyOf));
  return past.requests.filter((request) => request.hasIdempotencyKey && !known.has(keyOf(request)));
}

/**
 * Adds restored requests to those that a register keeps, the newest ones if there is no room for all. However old the backup is, each is
 * remembered for `REQUEST_KEEP_MS` from now on, because applications repeat their requests after the restore.
 */
export function withRestored(
  kept: readonly AppliedRequest[],
  past: RegisterPast,
  wallMs: number,
): readonly AppliedRequest[] {
  const missing = missingRequests(kept, past);
  const room = RESTORED_REQUESTS_MAX - kept.filter((one) => one.hasIdempotencyKey && !isMark(one)).length;
  const listed = missing.filter((one) => !isMark(one));
  const earliestMs = Math.floor(wallMs) - REQUEST_KEEP_MS;
  const timesInPast = new Map(past.requests.map(({ id, timeMs }) => [id, timeMs]));
  const renew = (request: AppliedRequest): AppliedRequest => {
    const timeMs = timesInPast.get(request.id);
    return timeMs === undefined ? request : { ...request, timeMs: Math.max(request.timeMs, timeMs, earliestMs) };
  };
  const renewed = kept.map(renew);
  // The mark stands for all requests that have records of their own, so it takes no room, and is never left out.
  const added = [...listed.slice(Math.max(0, listed.length - room)), ...missing.filter(isMark)].map(renew);
  let version = 0;
  // No two requests may have one version. They can if the namespace was created anew, and has counted from 1 again.
  return [...renewed, ...added]
    .sort((left, right) => left.version - right.version)
    .map((request) => {
      version = Math.max(request.version, version + 1);
      return { ...request, version };
    });
}

/**
 * The version that a restored value must be above, if the register has reached `reached`. One that is behind its own past belongs to a
 * namespace that was created anew. The former one may have given out more versions than its backup shows, so the clock has to tell.
 */
export function restoredBase(reached: number, past: RegisterPast, wallMs: number): number {
  return reached >= past.version ? reached : Math.max(past.version, versionByClock(wallMs));
}
