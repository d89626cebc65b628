// Translates a client's write to a strong key into two things that the key's register checks:
// - A `Condition` on the key's version. A client can name a version in two ways: by an ETag in `If-Match`, or by the
//   context token from its earlier read. If it sends both, both must hold.
// - A *request id*, by which the register recognizes a retry. It is a hash of the idempotency key, followed by a
//   *fingerprint*: a hash of the request's content. The fingerprint detects a reused idempotency key.

import { parseEtags, versionTagOf } from '@meridian/core/base/entity-tags';
import { MeridianError } from '@meridian/core/base/errors';
import type { StoreId } from '@meridian/core/base/ids';
import { CONDITION_VERSIONS_MAX } from '@meridian/core/base/request-limits';
import type { Namespace } from '@meridian/core/cluster/placement/namespace';
import { IDEMPOTENCY_KEY_LENGTH, REQUEST_ID_LENGTH_MAX } from '@meridian/core/consensus/paxos/applied-requests';
import { type Condition, versionsInCondition } from '@meridian/core/consensus/paxos/change';
import { IDEMPOTENCY_RECORD_PREFIX } from '@meridian/core/consensus/transactions/idempotency-records';
import type { IdempotencyRecordRef } from '@meridian/core/consensus/transactions/transaction';
import type { VersionVector } from '@meridian/core/record/causality/version-vector';
import { type Edit, hasShortFingerprint } from '@meridian/core/record/edits/edit';
import type { Mutation } from '@meridian/core/record/mutation';
import type { Hashes } from '../../ports/hash.ts';
import type { PutValue } from '../service/key-values.ts';
import type { WriteConditions } from '../service/request.ts';

const IDEMPOTENCY_KEY_BYTES_MAX = 256;
/** The length of a fingerprint: 12 characters. */
const FINGERPRINT_LENGTH = REQUEST_ID_LENGTH_MAX - IDEMPOTENCY_KEY_LENGTH;
const utf8 = new TextEncoder();

/**
 * The entity tag (`ETag`) of a register's version, without quotes. Versions start at 1 again when a namespace is
 * dropped and recreated. So the tag also includes the namespace's generation: the part of its id after the name.
 */
export function formatRegisterEtag({ id, name }: Namespace, version: number): string {
  return `v${version}.${id.slice(name.length + 1)}`;
}

/**
 * A strong key's context is a version vector with one real entry, which maps the key's last writer to its version. If
 * the read found a tombstone, the vector has a second entry under this id. The context then stays valid after the
 * tombstone, and with it the version, has been garbage-collected (`orRemoved` in the condition).
 */
export const ABSENT_MARKER_ID = '-' as StoreId;

/** Stands for an empty context token. It says that the key had no value, but names no version. */
export const SAW_NO_VALUE = Symbol('no value');

/**
 * Builds a write's condition from its `If-Match` and `If-None-Match` headers, and from its context (`seen`). The write
 * must not overwrite a later version than the one in the context.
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
  // `If-Match` requires a value, which contradicts the empty context. The empty list makes the condition fail.
  if (seen === SAW_NO_VALUE) return ifMatch === undefined ? { kind: 'absent' } : { kind: 'versions', versions: [] };
  // The version that the client has read: 0 if the key was never written, and `undefined` without a context.
  const version = seen && Math.max(0, ...seen.values());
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

/** The condition for `If-Match: *`. Any live value matches, unless a context restricts the write to one `version`. */
function conditionForAnyValue(version: number | undefined): Condition {
  if (version === undefined) return { kind: 'present' };
  return { kind: 'versions', versions: version === 0 ? [] : [version] };
}

/**
 * The condition for `If-Match` with a list of ETags. A tag from another generation of the namespace matches nothing.
 * `seen` is the version in the client's context, if it sent one. No other version can then match.
 */
function conditionFromTags(namespace: Namespace, header: string, seen: number | undefined): Condition {
  const versions: number[] = [];
  const tags = parseEtags(header).map(versionTagOf);
  if (tags.every((tag) => parseTagVersion(tag) === undefined))
    throw new MeridianError(
      'INVALID_PARAMETER',
      '"If-Match" has no ETag of a strong key, so it could never match. Nothing was written. Send the ETag of a read unchanged, such as "v3.1" with its quotes, and not its "version". In the client, that is `head.etag`.',
      { parameter: 'If-Match' },
    );
  for (const tag of tags) {
    const version = parseTagVersion(tag);
    // No key reaches a version beyond the safe integers, and nodes cannot send one to each other.
    if (version !== undefined && Number.isSafeInteger(version) && formatRegisterEtag(namespace, version) === tag)
      versions.push(version);
    if (versions.length > CONDITION_VERSIONS_MAX)
      throw new MeridianError(
        'INVALID_PARAMETER',
        `"If-Match" has more than ${CONDITION_VERSIONS_MAX} tags. Send fewer.`,
        {
          parameter: 'If-Match',
        },
      );
  }
  return { kind: 'versions', versions: seen === undefined ? versions : versions.filter((version) => version === seen) };
}

/** The content of a write request, from which its fingerprint is computed. */
export interface WriteContent {
  readonly mutation: Mutation<PutValue>;
  readonly condition: Condition;
}

/**
 * The id under which a register stores a request. It survives both a restore and a change of the cluster's secret.
 * Unkeyed hashes suffice: a register compares the id only with its own requests, and anyone who could cause a collision
 * there may write the key anyway.
 * @throws INVALID_PARAMETER
 */
export function computeRequestId(hashes: Hashes, idempotencyKey: string, content: WriteContent): string {
  validateIdempotencyKey(idempotencyKey);
  const digits = (text: string, length: number): string =>
    hashes.text(text).toString(36).padStart(length, '0').slice(-length);
  // One hash has too few digits, so the key is hashed twice, with different prefixes.
  const keyText = ['a', 'b'].map((half) => digits(half + idempotencyKey, IDEMPOTENCY_KEY_LENGTH / 2)).join('');
  return keyText + digits(serializeRequest(hashes, content), FINGERPRINT_LENGTH);
}

/**
 * The condition to use for the fingerprint, which must be the same on every retry. Suppose that a request has
 * `If-Match: "v7.1"`, and a restore then starts generation 2 of the namespace. For the retry, `buildCondition` drops
 * the outdated tag, and lists no versions. This function puts version 7 back.
 */
export function conditionAsSent(condition: Condition, { ifMatch }: WriteConditions = {}): Condition {
  if (condition.kind !== 'versions' || condition.versions.length > 0 || ifMatch === undefined) return condition;
  return { kind: 'versions', versions: parseEtags(ifMatch).flatMap((tag) => parseTagVersion(versionTagOf(tag)) ?? []) };
}

function parseTagVersion(tag: string): number | undefined {
  const digits = /^v([1-9][0-9]{0,15})\./.exec(tag)?.[1];
  return digits === undefined ? undefined : Number(digits);
}

/** @throws INVALID_PARAMETER */
function validateIdempotencyKey(idempotencyKey: string): void {
  const { length } = utf8.encode(idempotencyKey);
  if (length > 0 && length <= IDEMPOTENCY_KEY_BYTES_MAX) return;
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
 * A transaction's retry is recognized by an *idempotency record*, which is stored under a hidden key. Returns that
 * `key`, and the transaction's fingerprint as `id`. The hidden key contains the idempotency key unhashed, so it can
 * neither collide with another nor change with the cluster's secret.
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

/**
 * The text from which a fingerprint is computed. Registers store fingerprints, so the text must be the same for every
 * retry, on every node and in every release.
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

/** The parts of an edit (a partial update) that go into the fingerprint. */
function editPartsToHash(hashes: Hashes, edit: Edit): readonly (number | string | null | undefined)[] {
  const ttl = edit.ttlMs === null ? 'for ever' : edit.ttlMs;
  if (edit.kind === 'touch') return [ttl];
  if (edit.kind === 'increment')
    return [hasShortFingerprint(edit) ? Number(edit.by) : String(edit.by), edit.min, edit.max, ttl];
  if (edit.kind === 'increment-fields') return [hashes.bytes(edit.steps).toString(16), ttl];
  const patch = hashes.bytes(edit.patch).toString(16);
  // `removeWith` is the string that removes a field in this patch, in place of `null`.
  const marker = edit.removeWith === undefined ? [] : [edit.removeWith];
  return hasShortFingerprint(edit) ? [patch] : [patch, ttl, Number(edit.create === true), ...marker];
}

/** A put's TTL, as it goes into the fingerprint. `null` if the request names none. */
function ttlToHash({ ttlSeconds, expiresAtMs }: PutValue): number | string | null {
  if (expiresAtMs !== undefined) return `until ${expiresAtMs}`;
  return ttlSeconds === null ? 'for ever' : (ttlSeconds ?? null);
}
