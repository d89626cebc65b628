// Builds the preconditions, ETags and idempotency ids of writes to strong namespaces.

import { parseEtags, versionTagOf } from '@meridian/core/base/entity-tags';
import { MeridianError } from '@meridian/core/base/errors';
import { type RecordKey, recordKey, type StoreId } from '@meridian/core/base/ids';
import type { Namespace } from '@meridian/core/cluster/placement/namespace';
import { IDEMPOTENCY_KEY_LENGTH, REQUEST_ID_LENGTH_MAX } from '@meridian/core/consensus/paxos/applied-requests';
import { type ChangeRequest, type Condition, versionsInCondition } from '@meridian/core/consensus/paxos/change';
import { IDEMPOTENCY_RECORD_PREFIX } from '@meridian/core/consensus/transactions/idempotency-records';
import type { IdempotencyRecordRef } from '@meridian/core/consensus/transactions/transaction';
import { OTHER_IDS_MAX } from '@meridian/core/protocol/extra-fields';
import type { VersionVector } from '@meridian/core/record/causality/version-vector';
import { type Edit, isLegacyEdit } from '@meridian/core/record/edits/edit';
import type { Mutation } from '@meridian/core/record/mutation';
import type { Hashes } from '../../ports/hash.ts';
import type { Seal } from '../../ports/seal.ts';
import type { PutValue } from '../service/key-values.ts';
import type { WriteConditions } from '../service/request.ts';

/** The maximum number of entity tags in one `If-Match` header. */
const TAGS_MAX = 64;
const IDEMPOTENCY_KEY_BYTES_MAX = 256;
/**
 * A request id is a hash of the idempotency key (`IDEMPOTENCY_KEY_LENGTH` characters), followed by a hash of the
 * request's content. This is the length of the second hash: 12 characters, or 72 bits in base 64.
 */
const FINGERPRINT_LENGTH = REQUEST_ID_LENGTH_MAX - IDEMPOTENCY_KEY_LENGTH;
/** The length, in characters, of the MAC at the end of a string that `Seal.seal` returns. */
const MAC_LENGTH = 22;
const utf8 = new TextEncoder();

/**
 * The entity tag (`ETag`) of a register's version, without quotes. Versions start at 1 again when a namespace is
 * dropped and recreated. So the tag also includes the namespace's generation: the part of its id after the name.
 */
export function formatRegisterEtag({ id, name }: Namespace, version: number): string {
  return `v${version}.${id.slice(name.length + 1)}`;
}

/**
 * Marks a client's context token as coming from a read that found no value. The mark is an extra entry in the token's version vector. It
 * keeps the context valid after the key's tombstone was removed and its version forgotten.
 */
export const ABSENT_MARKER_ID = '-' as StoreId;

/** Stands for the context of a client that knows only that the key has no value, and not whether it had one before. */
export const SAW_NO_VALUE = Symbol('no value');

/**
 * Builds the precondition of a write from its `If-Match` and `If-None-Match` headers and its context token (`seen`). The context names
 * the version that the client has read, and the write must not overwrite a later one.
 * @throws INVALID_PARAMETER
 */
export function buildCondition(
  namespace: Namespace,
  { ifMatch, ifNoneMatch }: WriteConditions = {},
  seen: VersionVector | typeof SAW_NO_VALUE | undefined,
  isCreate: boolean,
): Condition {
  if (ifMatch !== undefined && (ifNoneMatch !== undefined || isCreate))
    throw new MeridianError(
      'INVALID_PARAMETER',
      'A write can have "If-Match" or "If-None-Match", not both. Remove one of them.',
    );
  // An empty list of `versions` is a condition that no version meets. Version 0 means that the client saw no version.
  if (seen === SAW_NO_VALUE) return ifMatch === undefined ? { kind: 'absent' } : { kind: 'versions', versions: [] };
  // A strong key's context is a vector with one entry, from the value's writer to its version, plus perhaps the marker.
  const version = seen && Math.max(0, ...seen.values());
  // `orRemoved`: the condition also holds if the key's tombstone has been garbage-collected since the client's read.
  const orIfRemoved = seen?.has(ABSENT_MARKER_ID) ? { orRemoved: true } : undefined;
  if (isCreate) return { ...conditionForNoValue(version), ...orIfRemoved };
  if (ifNoneMatch !== undefined) {
    if (ifNoneMatch.trim() !== '*')
      throw new MeridianError(
        'INVALID_PARAMETER',
        'On a write, "If-None-Match" must be "*", which means that the key must have no value. To require a specific version, use "If-Match".',
        { parameter: 'If-None-Match' },
      );
    return { ...conditionForNoValue(version), ...orIfRemoved };
  }
  if (ifMatch !== undefined)
    return ifMatch.trim() === '*' ? conditionForAnyValue(version) : conditionFromTags(namespace, ifMatch, version);
  return version === undefined ? { kind: 'always' } : { kind: 'seen', version, ...orIfRemoved };
}

function conditionForNoValue(version: number | undefined): Condition & { readonly kind: 'absent' } {
  return version === undefined ? { kind: 'absent' } : { kind: 'absent', seen: version };
}

/**
 * The condition for `If-Match: *`. Any live value matches, unless the client's context names a version. Then only that version does, so
 * that the client cannot overwrite a value that it has not seen.
 */
function conditionForAnyValue(version: number | undefined): Condition {
  if (version === undefined) return { kind: 'present' };
  return { kind: 'versions', versions: version === 0 ? [] : [version] };
}

/**
 * The condition for an `If-Match` header with a list of entity tags. Tags of other namespaces match nothing. If the client also sent a
 * context, only the version that it names (`seen`) can match.
 */
function conditionFromTags(namespace: Namespace, header: string, seen: number | undefined): Condition {
  const versions: number[] = [];
  for (const sentTag of parseEtags(header)) {
    const tag = versionTagOf(sentTag);
    const version = parseTagVersion(tag);
    if (version !== undefined && formatRegisterEtag(namespace, version) === tag) versions.push(version);
    if (versions.length > TAGS_MAX)
      throw new MeridianError('INVALID_PARAMETER', `"If-Match" has more than ${TAGS_MAX} tags. Send fewer.`, {
        parameter: 'If-Match',
      });
  }
  return { kind: 'versions', versions: seen === undefined ? versions : versions.filter((version) => version === seen) };
}

/**
 * The content of a client's write request. Its hash shows whether a request with a known idempotency
 * key is a retry or a different request.
 */
export interface WriteContent {
  readonly mutation: Mutation<PutValue>;
  readonly condition: Condition;
}

interface Hashing {
  readonly seal: Seal;
  readonly hashes: Hashes;
}

/**
 * Computes the ids by which a register recognizes retries of a request. `idempotencyId` is the id to store.
 * An earlier attempt may have been stored in the older format (`computeLegacyRequestId`), which depends on the
 * namespace's id and the cluster's secret. Both can change, so `otherIds` has one such id per combination: the
 * namespace's id or one of its `formerIds`, with the current secret (`seal`) or, during a rotation, another one
 * (`seal.others`).
 * @throws INVALID_PARAMETER
 */
export function computeRequestIds(
  { seal, hashes }: Hashing,
  { id, formerIds = [] }: Pick<Namespace, 'id' | 'formerIds'>,
  key: string,
  idempotencyKey: string,
  content: WriteContent,
): Pick<ChangeRequest, 'idempotencyId' | 'otherIds'> {
  const secretBasedIds = [id, ...formerIds.toReversed()].flatMap((namespace) =>
    [seal, ...(seal.others ?? [])].map(
      (signer) =>
        computeLegacyRequestId({ seal: signer, hashes }, recordKey(namespace, key), idempotencyKey, content) as string,
    ),
  );
  return {
    idempotencyId: computeStableId(hashes, idempotencyKey, content),
    otherIds: secretBasedIds.slice(0, OTHER_IDS_MAX),
  };
}

/**
 * A request id that stays the same in a restored namespace, and in a cluster with another secret. It needs no secret: a register
 * compares it only with its own few requests, and anyone who could make two of them collide may write the key anyway.
 */
function computeStableId(hashes: Hashes, idempotencyKey: string, content: WriteContent): string {
  const digits = (text: string, length: number): string =>
    hashes.text(text).toString(36).padStart(length, '0').slice(-length);
  // One hash has too few digits, so the key is hashed twice, with different prefixes.
  const keyText = ['a', 'b'].map((half) => digits(half + idempotencyKey, IDEMPOTENCY_KEY_LENGTH / 2)).join('');
  return keyText + digits(serializeRequest(hashes, content), FINGERPRINT_LENGTH);
}

/**
 * The condition as the client sent it, for recognizing a retry. Example: a request has `If-Match` for version 7, and
 * the namespace is then restored. The tag now matches no version, but the retry must still be hashed with version 7.
 */
export function conditionAsSent(condition: Condition, { ifMatch }: WriteConditions = {}): Condition {
  if (condition.kind !== 'versions' || condition.versions.length > 0 || ifMatch === undefined) return condition;
  return { kind: 'versions', versions: parseEtags(ifMatch).flatMap((tag) => parseTagVersion(versionTagOf(tag)) ?? []) };
}

function parseTagVersion(tag: string): number | undefined {
  const digits = /^v([1-9][0-9]{0,15})\./.exec(tag)?.[1];
  return digits === undefined ? undefined : Number(digits);
}

/**
 * The id of a request up to release 0.4.0: a hash of its idempotency key, followed by a hash of its content, both keyed with the
 * cluster's secret. The second hash detects a key that is reused for a different request. Returns `null` without an idempotency key.
 * @throws INVALID_PARAMETER
 */
export function computeLegacyRequestId(
  { seal, hashes }: Hashing,
  key: RecordKey,
  idempotencyKey: string | undefined,
  content: WriteContent,
): string | null {
  if (idempotencyKey === undefined) return null;
  const bytes = validateIdempotencyKey(idempotencyKey);
  const keyText = macOf(seal, `request\0${key}`, bytes).slice(0, IDEMPOTENCY_KEY_LENGTH);
  return keyText + macOf(seal, 'asked', utf8.encode(serializeRequest(hashes, content))).slice(0, FINGERPRINT_LENGTH);
}

/** Checks the length of an idempotency key, and returns its bytes. @throws INVALID_PARAMETER */
function validateIdempotencyKey(idempotencyKey: string): Uint8Array {
  const bytes = utf8.encode(idempotencyKey);
  if (bytes.length > 0 && bytes.length <= IDEMPOTENCY_KEY_BYTES_MAX) return bytes;
  throw new MeridianError('INVALID_PARAMETER', `"Idempotency-Key" must have 1 to ${IDEMPOTENCY_KEY_BYTES_MAX} bytes.`, {
    parameter: 'Idempotency-Key',
  });
}

/** One operation of a transaction, as sent by the client. */
export interface RequestedStep {
  readonly key: string;
  readonly action: 'get' | 'check' | Mutation<PutValue>;
  readonly condition: Condition;
}

/**
 * Locates a transaction's idempotency record, by which a retry is recognized. Returns the record's `key`, and a hash of
 * the transaction's content as `id`. The key must not depend on the cluster's secret, or a retry during a secret
 * rotation would look up a different key. It contains the whole idempotency key, so no two of those share a record.
 * @throws INVALID_PARAMETER
 */
export function locateIdempotencyRecord(
  hashes: Hashes,
  idempotencyKey: string,
  steps: readonly RequestedStep[],
): IdempotencyRecordRef {
  validateIdempotencyKey(idempotencyKey);
  const texts = steps.map(({ key, action, condition }) =>
    typeof action === 'string'
      ? [key, action, condition.kind, versionsInCondition(condition)]
      : [key, serializeRequest(hashes, { mutation: action, condition })],
  );
  return {
    key: IDEMPOTENCY_RECORD_PREFIX + idempotencyKey.toWellFormed(),
    id: hashes.text(JSON.stringify(texts)).toString(36),
  };
}

function macOf(seal: Seal, purpose: string, payload: Uint8Array): string {
  return seal.seal(purpose, payload).slice(-MAC_LENGTH);
}

/**
 * Serializes a request for hashing. Registers store the hash, so the text must be the same for every retry, on every node and in every
 * release.
 */
function serializeRequest(hashes: Hashes, { mutation, condition }: WriteContent): string {
  const commonParts = [
    mutation.kind === 'edit' ? mutation.edit.kind : mutation.kind,
    condition.kind,
    versionsInCondition(condition),
  ];
  if (mutation.kind === 'delete') return JSON.stringify(commonParts);
  if (mutation.kind === 'edit') return JSON.stringify([...commonParts, ...editPartsToHash(hashes, mutation.edit)]);
  const { value } = mutation;
  return JSON.stringify([...commonParts, hashes.bytes(value.body).toString(16), value.contentType, ttlToHash(value)]);
}

/**
 * The parts of an edit (a partial update) that go into the request's hash. An edit that release 0.3.0 supported
 * (`isLegacyEdit`) is hashed as that release hashed it, because registers may still store such ids.
 */
function editPartsToHash(hashes: Hashes, edit: Edit): readonly (number | string | null | undefined)[] {
  const ttl = edit.ttlMs === null ? 'for ever' : edit.ttlMs;
  if (edit.kind === 'touch') return [ttl];
  if (edit.kind === 'increment')
    return [isLegacyEdit(edit) ? Number(edit.by) : String(edit.by), edit.min, edit.max, ttl];
  if (edit.kind === 'increment-fields') return [hashes.bytes(edit.steps).toString(16), ttl];
  const patch = hashes.bytes(edit.patch).toString(16);
  // `removeWith` is the string that removes a field in this patch, in place of `null`.
  const marker = edit.removeWith === undefined ? [] : [edit.removeWith];
  return isLegacyEdit(edit) ? [patch] : [patch, ttl, Number(edit.create === true), ...marker];
}

/** The TTL that a put asks for, in the form that goes into the request's hash. `null` if the request names none. */
function ttlToHash({ ttlSeconds, expiresAtMs }: PutValue): number | string | null {
  if (expiresAtMs !== undefined) return `until ${expiresAtMs}`;
  return ttlSeconds === null ? 'for ever' : (ttlSeconds ?? null);
}
