// A register lists the requests that it has applied, to recognize retries. This file handles the overflow of that list,
// which has room for `REQUESTS_MAX` idempotency keys. Further changes run as transactions, which store each idempotency
// key in a separate record. The list then gets a special entry, the overflow *mark*, for as long as one of these
// records may be needed. While the mark is present, a change with an unlisted idempotency key must run as a
// transaction too, because only a transaction checks the separate records.

import { isIdempotencyKeyExpired, REQUESTS_MAX } from './applied-requests.ts';
import type { AppliedRequest, RegisterValue } from './register.ts';

/** The request id of the mark. No real request id is this short. */
const MARK_ID = '*';

export const isOverflowMark = ({ id }: AppliedRequest): boolean => id === MARK_ID;

function findMark(value: RegisterValue | null): AppliedRequest | undefined {
  return value?.requests.find(isOverflowMark);
}

/**
 * Whether some idempotency keys of this register may be stored in separate records. `agreedMs` is the median of the
 * replicas' clocks. If it is `null`, the mark counts regardless of its age.
 */
export function hasOverflowRecords(value: RegisterValue | null, agreedMs: number | null): boolean {
  const mark = findMark(value);
  return mark !== undefined && !isIdempotencyKeyExpired(mark, agreedMs);
}

export function isIdempotencyKeyListFull(requests: readonly AppliedRequest[]): boolean {
  return requests.length >= REQUESTS_MAX && requests.filter((one) => one.hasIdempotencyKey).length >= REQUESTS_MAX;
}

/**
 * The version that a change must exceed if it also adds the mark. Each listed request needs a distinct version, so one
 * is skipped for the mark: in a register at version 10, the mark gets 11 and the change gets 12.
 */
export function versionBaseWithOverflowMark(current: RegisterValue, versionBase: number): number {
  return Math.max(versionBase, findMark(current) ? 0 : current.version + 1);
}

/** Adds the mark to a newly built value, or renews the mark. Also drops expired idempotency keys. */
export function withOverflowMark(value: RegisterValue, wallMs: number): RegisterValue {
  const [previousMark, { writer }] = [findMark(value), value];
  const timeMs = Math.max(0, Math.floor(wallMs), previousMark?.timeMs ?? 0);
  const version = previousMark?.version ?? value.version - 1;
  const mark = { id: MARK_ID, hasIdempotencyKey: true, version, timeMs, expiresAtMs: null, existed: false, writer };
  const retainedRequests = value.requests.filter(
    (one) => one !== previousMark && !(one.hasIdempotencyKey && isIdempotencyKeyExpired(one, wallMs)),
  );
  return { ...value, requests: [...retainedRequests, mark].sort((one, other) => one.version - other.version) };
}
