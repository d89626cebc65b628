import { type ProposerId, partsOf } from './ballot.ts';
import type { Floor } from './floor.ts';
import type { AppliedRequest, RegisterValue } from './register.ts';

/** A client's idempotency key is remembered for at least this long. */
export const REQUEST_KEEP_MS = 60 * 60 * 1000;
/** Clocks may be wrong by this much, so keys are kept longer by it. */
const REQUEST_CLOCK_MARGIN_MS = 60 * 60 * 1000;
/**
 * Idempotency keys in one register, of some 60 bytes each. Above this number changes are refused: a key that is forgotten early
 * could be applied twice.
 */
export const REQUESTS_MAX = 1000;
export const REQUEST_ID_LENGTH_MAX = 32;
/**
 * The id of a client's request begins with a hash of this length, of the idempotency key. The rest, up to the full length, is a
 * hash of what the request asks for. Rows of earlier versions have ids without the second hash: these match any request.
 */
export const IDEMPOTENCY_KEY_LENGTH = 20;
/** How many changes one proposal can make. */
export const CHANGES_TOGETHER_MAX = 32;
/** Nodes of the previous release forget a change without an idempotency key after so many newer versions. */
export const OWN_REQUEST_VERSIONS_OF_RELEASE = 64;
/**
 * A proposal of changes without idempotency keys is remembered until its proposer makes the next one, or until there are this many newer
 * versions: 64 full proposals. So a register remembers at most one for each proposer. A proposer that does not know the outcome of its
 * changes, and finds that many newer versions, can no longer find out (`mayBeForgotten`).
 */
export const OWN_REQUEST_VERSIONS = 64 * CHANGES_TOGETHER_MAX;

/** The request that was applied with the idempotency key of one of these ids. */
export function appliedUnderKey(current: RegisterValue | null, ids: readonly string[]): AppliedRequest | undefined {
  const keys = ids.map((id) => id.slice(0, IDEMPOTENCY_KEY_LENGTH));
  return current?.requests.find(
    ({ id, hasIdempotencyKey }) => hasIdempotencyKey && keys.includes(id.slice(0, IDEMPOTENCY_KEY_LENGTH)),
  );
}

/** Whether two ids with the same idempotency key can belong to the same request. */
export function mayBeSame(left: string, right: string): boolean {
  return left === right || left.length < REQUEST_ID_LENGTH_MAX || right.length < REQUEST_ID_LENGTH_MAX;
}

/** Whether the register remembers the proposal with this id of its proposer. */
export function isRemembered(current: RegisterValue | null, ownId: string): boolean {
  return current?.requests.some(({ id, hasIdempotencyKey }) => !hasIdempotencyKey && id === ownId) ?? false;
}

/** The requests that the next value still remembers. `ownId` names the proposal that it is part of. */
export function keptRequests(
  current: RegisterValue | null,
  proposer: ProposerId,
  ownId: string,
  agreedMs: number | null,
): readonly AppliedRequest[] {
  if (!current) return [];
  const { version, requests } = current;
  const lifeText = `${partsOf(proposer).life}/`;
  return requests.filter((request) =>
    request.hasIdempotencyKey
      ? !isOutdated(request, agreedMs)
      : version + 1 - request.version < OWN_REQUEST_VERSIONS &&
        (request.id === ownId || !request.id.startsWith(lifeText)),
  );
}

/**
 * Names what one attempt proposes without an idempotency key. Only the operation itself looks for this id, and a proposer runs the
 * operations on a register one after another. So its next proposal can remove the ids of all its earlier ones.
 */
export function ownRequestId(proposer: ProposerId, round: number): string {
  return `${partsOf(proposer).life}/${round}`;
}

function isOutdated({ timeMs }: AppliedRequest, agreedMs: number | null): boolean {
  return agreedMs !== null && timeMs + REQUEST_KEEP_MS + REQUEST_CLOCK_MARGIN_MS < agreedMs;
}

/** How many requests with idempotency keys are outdated at this time. */
export function outdatedRequests(value: RegisterValue, wallMs: number): number {
  let count = 0;
  for (const request of value.requests) if (request.hasIdempotencyKey && isOutdated(request, wallMs)) count += 1;
  return count;
}

/**
 * The version after which the next one follows. A register that was removed has forgotten all requests, so it leaves out as many versions
 * as it takes for `mayBeForgotten` to notice.
 */
export function versionBefore(current: RegisterValue | null, floor: Floor): number {
  if (current) return current.version;
  return floor.version === 0 ? 0 : floor.version + OWN_REQUEST_VERSIONS;
}

/**
 * Whether `current` may have forgotten the request that made `version`, if all proposers keep requests for so many versions. Then its
 * absence from the requests proves nothing, and it must not be applied again.
 */
export function mayBeForgotten(
  current: RegisterValue | null,
  version: number,
  floor: Floor,
  keptVersions = OWN_REQUEST_VERSIONS,
): boolean {
  return versionBefore(current, floor) - version >= keptVersions;
}

/** Until when the value remembers idempotency keys that clients may still use; 0 if it has none. */
export function rememberedUntilMs({ requests }: RegisterValue): number {
  let untilMs = 0;
  for (const { hasIdempotencyKey, timeMs } of requests)
    if (hasIdempotencyKey) untilMs = Math.max(untilMs, timeMs + REQUEST_KEEP_MS + REQUEST_CLOCK_MARGIN_MS);
  return untilMs;
}
