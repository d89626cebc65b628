// A register has room for `REQUESTS_MAX` idempotency keys. Further changes run as transactions, which keep each idempotency key in a record
// of its own. The register then lists a *mark* among its requests, for as long as one of these records may be needed. While it does, a
// change with an unknown idempotency key is applied only by a transaction, because only that can tell whether it is a retry.

import { isOutdated, REQUESTS_MAX } from './applied-requests.ts';
import type { AppliedRequest, RegisterValue } from './register.ts';

/** No id of a request is this short. */
const MARK_ID = '*';

export const isMark = ({ id }: AppliedRequest): boolean => id === MARK_ID;

function markIn(value: RegisterValue | null): AppliedRequest | undefined {
  return value?.requests.find(isMark);
}

/** Whether idempotency keys of this register may be in records of their own. */
export function hasOverflowed(value: RegisterValue | null, agreedMs: number | null): boolean {
  const mark = markIn(value);
  return mark !== undefined && !isOutdated(mark, agreedMs);
}

export function isFull(requests: readonly AppliedRequest[]): boolean {
  return requests.length >= REQUESTS_MAX && requests.filter((one) => one.hasIdempotencyKey).length >= REQUESTS_MAX;
}

/** Each listed request has a version of its own. So the change that adds the mark skips one, and builds on the version that this returns. */
export function versionBaseBesideMark(current: RegisterValue, versionBase: number): number {
  return Math.max(versionBase, markIn(current) ? 0 : current.version + 1);
}

/** Adds the mark to a value that has just been made, or renews it. It also drops the idempotency keys that are old enough. */
export function withMark(value: RegisterValue, wallMs: number): RegisterValue {
  const [former, { writer }] = [markIn(value), value];
  const timeMs = Math.max(0, Math.floor(wallMs), former?.timeMs ?? 0);
  const version = former?.version ?? value.version - 1;
  const mark = { id: MARK_ID, hasIdempotencyKey: true, version, timeMs, expiresAtMs: null, existed: false, writer };
  const kept = value.requests.filter((one) => one !== former && !(one.hasIdempotencyKey && isOutdated(one, wallMs)));
  return { ...value, requests: [...kept, mark].sort((one, other) => one.version - other.version) };
}
