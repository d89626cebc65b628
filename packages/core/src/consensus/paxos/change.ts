// Computes what a client's *change* (write) does to the value of a register: recognizes retries, checks the condition,
// and builds the next version. The outcome is a value to propose, and a *verdict*, the result for the client. The
// verdict may be sent only once the value is known to be chosen.
//
// A retry must not be applied twice, so each value carries two lists of recent results (docs/internals/retries.md):
// - `requests` has the *applied requests*, each under the client's idempotency key. A change without such a key is
//   listed under the id of its proposal, which only the proposer's own retries look for.
// - `clientWrites` serves a client's retries of writes without an idempotency key, by the id that it gave each write.
//
// A value is *live* if it is neither deleted nor expired. A delete leaves a tombstone, and garbage collection later
// *removes* the tombstone's row. A *placeholder* is a tombstone that a transaction has put in a key without a value. To
// clients, such a key must still look as if it had never been written (`nullIfPlaceholder`).

import { TIME_MS_MAX } from '../../record/causality/hybrid-clock.ts';
import { EMPTY_VECTOR, type VersionVector } from '../../record/causality/version-vector.ts';
import type { EditRejection } from '../../record/edits/edit-rejections.ts';
import { editValue, expiryFromTtl, type PlainValue } from '../../record/edits/edit-value.ts';
import type { Mutation } from '../../record/mutation.ts';
import { formatAmount, parseAmountBytes } from '../../record/values/amount.ts';
import type { Compression } from '../../record/values/compressed-value.ts';
import { nullIfPlaceholder, withMarkers } from '../transactions/markers.ts';
import { baseVersionForNextChange, findByIdempotencyKey, pruneAppliedRequests } from './applied-requests.ts';
import { type ProposerId, proposerStoreOf } from './ballot.ts';
import { type ClientWrite, ClientWrites, clientWritesKeptUntilMs } from './client-writes.ts';
import type { Floor } from './floor.ts';
import { hasOverflowRecords, isIdempotencyKeyListFull } from './overflowed-requests.ts';
import { type AppliedRequest, isAbsent, type RegisterValue } from './register.ts';
import { type RestoredMetadata, restoredVersionBase, withRestoredRequests } from './restored-requests.ts';
import type { Verdict, VerdictKind } from './verdict.ts';

export type Condition =
  | { readonly kind: 'always' }
  /**
   * The key must have no live value (`If-None-Match: *`, `POST`). `seen` and `orRemoved` add the check of the condition
   * `seen` below, with `seen` as its `version`.
   */
  | { readonly kind: 'absent'; readonly seen?: number; readonly orRemoved?: boolean }
  /** The key must have a live value (`If-Match: *`). */
  | { readonly kind: 'present' }
  /** The key must have a live value with one of these versions (`If-Match`). */
  | { readonly kind: 'versions'; readonly versions: readonly number[] }
  /**
   * The register must still have the version that the client has read; 0 means never written. If the client read a
   * tombstone, `orRemoved` is set, and the condition also holds once the tombstone's row has been removed.
   */
  | { readonly kind: 'seen'; readonly version: number; readonly orRemoved?: boolean };

/**
 * A condition that always fails. Used for a request that may only be handled as a retry, and must
 * never be applied as a new write. If the request was applied earlier, it gets its original result,
 * because retries are recognized before the condition is checked.
 */
export const RETRY_ONLY_CONDITION: Condition = { kind: 'versions', versions: [] };

/** A proposed change to a register, with its condition and the ids that identify its retries. */
export interface ChangeRequest {
  /**
   * The write to apply. The caller must already have filled in the namespace's default time to live, also for an edit such as an
   * increment. A create is applied like a put, because its `condition` already requires the key to be absent.
   */
  readonly mutation: Mutation;
  readonly condition: Condition;
  /** The writer's session token: the writes that its session had seen. It is stored with the value. */
  readonly session: VersionVector;
  /** Identifies retries: a hash of the client's idempotency key, followed by a hash of the request. `null` without an idempotency key. */
  readonly idempotencyId: string | null;
  /** Identifies duplicates of a write that has no idempotency key. */
  readonly clientWrite?: ClientWrite | undefined;
  /** The new version must exceed this number. It is raised per namespace, as after a restore, to avoid reuse. */
  readonly versionBase?: number | undefined;
  /**
   * Set by a restore: the key's version and applied requests in the backup. If there are idempotency keys to restore,
   * even deleting an absent key leaves a tombstone, which holds them.
   */
  readonly past?: RestoredMetadata | undefined;
}

export interface ChangeContext {
  readonly proposer: ProposerId;
  /** Identifies this proposal. Changes without an idempotency key are listed under it among the applied requests. */
  readonly proposalId: string;
  /** The proposer's wall-clock time. */
  readonly wallMs: number;
  /** Whether the current value has expired according to the clocks of most replicas that replied. */
  readonly isExpired: boolean;
  /** The median of the replicas' clocks, which decides when idempotency keys are forgotten. If it is `null`, none is forgotten. */
  readonly agreedMs: number | null;
  /**
   * An upper bound on the versions of deleted registers whose rows were removed. A register without a value may be one of them, so its
   * next version must be above this bound, because versions must not be reused.
   */
  readonly floor: Floor;
  readonly compression: Compression;
}

export interface ChangeOutcome {
  readonly verdict: Verdict;
  /** The value to propose. If the request changes nothing, this is the current value, or a tombstone if the current value has expired. */
  readonly value: RegisterValue | null;
}

export interface ChangesOutcome {
  /** The verdict of each request, in the order of the requests. */
  readonly verdicts: readonly Verdict[];
  readonly value: RegisterValue | null;
}

/**
 * Applies a batch of requests in order. Each change gets its own version number, because otherwise one `ETag` would stand for two
 * values.
 */
export function applyChanges(
  current: RegisterValue | null,
  requests: readonly ChangeRequest[],
  context: ChangeContext,
): ChangesOutcome {
  const verdicts: Verdict[] = [];
  let value = current;
  let writes: ClientWrites | undefined;
  for (const request of requests) {
    const requestContext = value === current ? context : { ...context, isExpired: false };
    const { clientWrite } = request;
    if (clientWrite)
      writes ??= new ClientWrites(current?.clientWrites, Math.max(context.wallMs, context.agreedMs ?? 0));
    const outcome =
      writes && clientWrite
        ? applyUnlessDuplicate(value, request, requestContext, writes, clientWrite)
        : applyChange(value, request, requestContext);
    verdicts.push(outcome.verdict);
    value = outcome.value;
  }
  if (!value || !writes?.hasChanged) return { verdicts, value };
  // `withMarkers` only makes a plain copy here. A decoded value has getters, which a spread would omit.
  return { verdicts, value: { ...withMarkers(value, value.markers), clientWrites: writes.encode() } };
}

/** Applies a write unless `writes` has the result of a duplicate, and adds the new result to `writes`. */
function applyUnlessDuplicate(
  current: RegisterValue | null,
  request: ChangeRequest,
  context: ChangeContext,
  writes: ClientWrites,
  write: ClientWrite,
): ChangeOutcome {
  // A string is the reason why the write must not be applied. Otherwise this is the duplicate's result, if any.
  const earlierResult = writes.findEarlierResult(write);
  if (typeof earlierResult === 'string')
    return { verdict: verdictWithoutWrite(earlierResult, current, false), value: current };
  if (earlierResult) return { verdict: { ...earlierResult, seen: current?.session ?? EMPTY_VECTOR }, value: current };
  const outcome = applyChange(current, request, context);
  // Rule 2 of docs/internals/retries.md: the rejection of a retry is stored too, or a delayed duplicate
  // could still be applied afterwards.
  if (outcome.verdict.kind !== 'changed' && !write.isRetry) return outcome;
  // Results are stored inside the value, so a key that was never written needs a tombstone to hold this one.
  const stored = nullIfPlaceholder(outcome.value) ? outcome : withNewTombstone(outcome, request, context);
  writes.add(write, stored.verdict);
  return stored;
}

/** Creates a tombstone for a key that was never written, so that a rejection can be stored in it. */
function withNewTombstone(
  { verdict, value }: ChangeOutcome,
  request: ChangeRequest,
  context: ChangeContext,
): ChangeOutcome {
  // There are no earlier requests to keep (`[]`), and no live value existed (`false`).
  const deleted = buildNextVersion(value, request, NO_VALUE, context, [], false);
  return { verdict: { ...deleted.verdict, kind: verdict.kind, counter: verdict.counter }, value: deleted.value };
}

/** Applies one request, unless its idempotency key shows it to be a retry. Does not consult `clientWrites`. */
export function applyChange(
  current: RegisterValue | null,
  request: ChangeRequest,
  context: ChangeContext,
): ChangeOutcome {
  const { idempotencyId } = request;
  // `before` is the request that the register applied earlier under the same idempotency key, if any.
  const before = idempotencyId === null ? undefined : findByIdempotencyKey(current, idempotencyId);
  if (before && before.id !== idempotencyId)
    return { verdict: verdictWithoutWrite('key-reused', current, !isAbsent(current)), value: current };
  if (before && current) return { verdict: repeatedVerdict(before, current), value: current };
  const live = isAbsent(current) || context.isExpired ? null : current;
  // Idempotency keys that did not fit into the register's list are stored in separate rows, which only a transaction
  // can check. The verdict `too-many-requests` tells the caller to run this request as a transaction.
  if (idempotencyId !== null && hasOverflowRecords(current, context.agreedMs))
    return withoutChange('too-many-requests', current, live, context);
  const rejectionKind = rejection(current, live, request);
  if (rejectionKind) return withoutChange(rejectionKind, current, live, context);
  // A string is the reason why an edit (a partial update, such as an increment) is rejected.
  const next = nextValue(live, request, context);
  if (typeof next === 'string') return withoutChange(next, current, live, context);
  const keptEntries = pruneAppliedRequests(current, context.proposer, context.proposalId, context.agreedMs);
  if (idempotencyId !== null && isIdempotencyKeyListFull(keptEntries))
    return withoutChange('too-many-requests', current, live, context);
  const { past, versionBase = 0 } = request;
  if (!past) return buildNextVersion(current, request, next, context, keptEntries, live !== null);
  // The value comes from a backup. Add the backup's applied requests, so that their retries are still recognized. The
  // new version must exceed the versions of those requests, and the key's version in the backup.
  const requestsWithRestored = withRestoredRequests(keptEntries, past, context.wallMs);
  const reachedVersion = Math.max(versionBase, baseVersionForNextChange(current, context.floor));
  const base = Math.max(
    restoredVersionBase(reachedVersion, past, context.wallMs),
    requestsWithRestored.at(-1)?.version ?? 0,
  );
  return buildNextVersion(
    current,
    { ...request, versionBase: base },
    next,
    context,
    requestsWithRestored,
    live !== null,
  );
}

/** The verdict for a retry of a request that was already applied: the same result as the first time. */
function repeatedVerdict(request: AppliedRequest, current: RegisterValue): Verdict {
  const { version, timeMs, expiresAtMs, existed, counter } = request;
  const writer = request.writer ?? current.writer;
  return { kind: 'repeated', version, timeMs, expiresAtMs, existed, writer, seen: EMPTY_VECTOR, counter };
}

function rejection(
  current: RegisterValue | null,
  live: RegisterValue | null,
  { mutation, condition, past }: ChangeRequest,
): VerdictKind | undefined {
  const deletesNothing = mutation.kind === 'delete' && !live && !past?.requests.length;
  return conditionRejection(current, live, condition) ?? (deletesNothing ? 'unchanged' : undefined);
}

/**
 * Returns the reason why a condition fails, or `undefined` if it holds. `live` is the register's
 * value, or `null` if that is deleted or expired.
 */
export function conditionRejection(
  stored: RegisterValue | null,
  live: RegisterValue | null,
  condition: Condition,
): 'exists' | 'condition-failed' | undefined {
  const current = nullIfPlaceholder(stored);
  if (condition.kind === 'absent' && live) return 'exists';
  const expectedVersion =
    condition.kind === 'seen' ? condition.version : condition.kind === 'absent' ? condition.seen : undefined;
  if (condition.kind === 'present' && !live) return 'condition-failed';
  if (condition.kind === 'versions' && !(live && condition.versions.includes(live.version))) return 'condition-failed';
  const allowsRemoved = (condition.kind === 'seen' || condition.kind === 'absent') && condition.orRemoved;
  const versionMatches = current ? expectedVersion === current.version : expectedVersion === 0 || allowsRemoved;
  if (expectedVersion !== undefined && !versionMatches) return 'condition-failed';
  return undefined;
}

/** The verdict if the request's condition fails on the value that a linearizable read has returned. */
export function checkConditionAgainstRead(
  read: RegisterValue | null,
  { condition, clientWrite }: ChangeRequest,
): Verdict | undefined {
  // If a duplicate of this write was applied, that may be why the condition fails, so the read decides nothing. Passing
  // 0 as the time skips the age check.
  if (clientWrite && new ClientWrites(read?.clientWrites, 0).findEarlierResult(clientWrite)) return undefined;
  const live = isAbsent(read) ? null : read;
  const kind = conditionRejection(read, live, condition);
  return kind && verdictWithoutWrite(kind, read, live !== null);
}

/** The content of the next version. `counter` is the result of an increment, for the verdict. */
type NextValue = Pick<RegisterValue, 'body' | 'contentType' | 'expiresAtMs'> & Pick<Verdict, 'counter'>;

const NO_VALUE: NextValue = { body: null, contentType: '', expiresAtMs: null };
/** The maximum length of an increment's result that a register stores for retries. The encoding has no room for more. */
const COUNTER_LENGTH_MAX = 255;

function nextValue(
  live: RegisterValue | null,
  { mutation }: ChangeRequest,
  { wallMs, compression }: ChangeContext,
): NextValue | EditRejection {
  if (mutation.kind === 'delete') return NO_VALUE;
  if (mutation.kind === 'edit') {
    const edited = editValue(live?.body ? (live as PlainValue) : undefined, mutation.edit, wallMs, compression);
    return typeof edited === 'string' ? edited : { ...(edited.value ?? NO_VALUE), counter: edited.counter };
  }
  const { body, contentType, ttlMs, expiresAtMs } = mutation.value;
  return {
    body,
    contentType,
    expiresAtMs: expiresAtMs === undefined ? expiryFromTtl(ttlMs, wallMs) : Math.min(expiresAtMs, TIME_MS_MAX),
  };
}

/** The number in a body, in decimal digits. A missing body, or one that is not a number, counts as 0. */
function numberTextOrZero(body: Uint8Array | null | undefined): string {
  return formatAmount((body && parseAmountBytes(body)) ?? 0n);
}

/** The outcome of a request that writes nothing. An expired value is still replaced by a tombstone. */
function withoutChange(
  kind: VerdictKind,
  current: RegisterValue | null,
  live: RegisterValue | null,
  context: ChangeContext,
): ChangeOutcome {
  const value = current && context.isExpired ? expireValue(current, context.proposer, context.wallMs) : current;
  const verdict = verdictWithoutWrite(kind, value, live !== null);
  return { verdict: kind === 'out-of-bounds' ? { ...verdict, counter: numberTextOrZero(live?.body) } : verdict, value };
}

/**
 * The verdict of a request that writes nothing. It describes `value`, which the request found in the register, and so
 * reveals that value as a read would. The client therefore gets the value's session token, in `seen`.
 * `existed` tells the client whether the key had a live value.
 */
function verdictWithoutWrite(kind: VerdictKind, value: RegisterValue | null, existed: boolean): Verdict {
  const { version, timeMs, expiresAtMs, writer } = nullIfPlaceholder(value) ?? {
    version: 0,
    timeMs: 0,
    expiresAtMs: null,
    writer: null,
  };
  return { kind, version, timeMs, expiresAtMs, existed, writer, seen: value?.session ?? EMPTY_VECTOR };
}

/**
 * Builds the next version of the value, and appends this request to `keptEntries`, the applied requests that stay
 * listed.
 */
function buildNextVersion(
  current: RegisterValue | null,
  { idempotencyId, session, versionBase = 0 }: ChangeRequest,
  { body, contentType, expiresAtMs, counter }: NextValue,
  { proposer, proposalId, wallMs, floor }: ChangeContext,
  keptEntries: readonly AppliedRequest[],
  existed: boolean,
): ChangeOutcome {
  const writer = proposerStoreOf(proposer);
  const version = Math.max(baseVersionForNextChange(current, floor), versionBase) + 1;
  const timeMs = timeAfter(current, wallMs);
  const storedCounter = counter && counter.length <= COUNTER_LENGTH_MAX ? counter : undefined;
  const appliedRequest: AppliedRequest =
    idempotencyId === null
      ? { id: proposalId, hasIdempotencyKey: false, version, timeMs, expiresAtMs, existed, writer: null }
      : {
          id: idempotencyId,
          hasIdempotencyKey: true,
          version,
          timeMs,
          expiresAtMs,
          existed,
          writer,
          counter: storedCounter,
        };
  // All changes of one proposal that have no idempotency key are remembered under the same id, so each replaces the previous entry.
  const otherRequests = keptEntries.filter(({ id }) => id !== appliedRequest.id);
  return {
    verdict: { kind: 'changed', version, timeMs, expiresAtMs, existed, writer, seen: EMPTY_VECTOR, counter },
    value: {
      version,
      writer,
      timeMs,
      body,
      contentType,
      expiresAtMs,
      session,
      requests: [...otherRequests, appliedRequest],
      clientWrites: clientWritesKeptUntilMs(current?.clientWrites) < wallMs ? undefined : current?.clientWrites,
      markers: current?.markers,
    },
  };
}

/** The tombstone that replaces an expired value. */
export function expireValue(value: RegisterValue, proposer: ProposerId, wallMs: number): RegisterValue {
  const { version, session, requests, clientWrites, markers } = value;
  return {
    version: version + 1,
    writer: proposerStoreOf(proposer),
    timeMs: timeAfter(value, wallMs),
    body: null,
    contentType: '',
    expiresAtMs: null,
    session,
    requests,
    clientWrites,
    markers,
  };
}

/** The timestamp of the next value: the wall clock, but at least 1 ms after the current value (causality/hybrid-clock.ts). */
function timeAfter(current: RegisterValue | null, wallMs: number): number {
  return Math.min(Math.max(0, Math.floor(wallMs), (current?.timeMs ?? -1) + 1), TIME_MS_MAX);
}

/** Lists the register versions that a condition refers to. */
export function versionsInCondition(condition: Condition): readonly number[] {
  if (condition.kind === 'versions') return condition.versions;
  if (condition.kind === 'seen') return [condition.version];
  return condition.kind === 'absent' && condition.seen !== undefined ? [condition.seen] : [];
}
