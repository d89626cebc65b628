// The HTTP routes for restoring a backup: preparing a namespace, and writing the backed-up records.
// A namespace's *generation* distinguishes it from earlier namespaces of the same name. A strong key's *past* is its
// version and the idempotency keys of its recent writes, which a restore preserves so that retries are still detected.

import { MalformedBytes } from '@meridian/core/base/bytes';
import { invalidBody } from '@meridian/core/base/errors';
import type { Sequence, StoreId } from '@meridian/core/base/ids';
import { CONTENT_TYPE_LENGTH_MAX } from '@meridian/core/base/request-limits';
import { fromApi } from '@meridian/core/cluster/placement/namespace-settings';
import { decodeRestoredMetadata, VERSION_BASE_MAX } from '@meridian/core/consensus/codec/past-codec';
import type { RestoredMetadata } from '@meridian/core/consensus/paxos/restored-requests';
import { IDEMPOTENCY_RECORD_PREFIX } from '@meridian/core/consensus/transactions/idempotency-records';
import { vectorOf } from '@meridian/core/protocol/fields';
import { TIME_MS_MAX } from '@meridian/core/record/causality/hybrid-clock';
import { type Static, Type } from 'typebox';
import { checkKey } from '../../admission/check-key.ts';
import { inTimeSlices } from '../../admission/time-slices.ts';
import type { RestoredRecord, RestoredValue } from '../../node/service/backups.ts';
import type { App, HttpContext } from '../http-context.ts';
import { RECORDS_MAX } from '../limits.ts';
import { allowNoBody } from '../request/body-parser.ts';
import { SIBLINGS_MAX } from '../request/body-shapes.ts';
import { namespaceFromPath } from '../request/call.ts';
import { decodeBase64 } from '../request/envelope.ts';
import { jsonRoute } from '../response/typed-route.ts';
import { NAMESPACE_FIELDS } from './namespaces/namespaces.ts';
import { decodeValue, versionVectorSchema } from './portable-records.ts';
import { jsonResponse, operationResponses, WRITE_ERRORS } from './responses.ts';
import { model, NamespaceParams, NoQuery, OptionsHeaders, OptionsQuery, strictModel } from './schemas.ts';

/**
 * Higher than the number of times that any namespace is dropped. It must stay small enough for a node's memory, because
 * the catalog lists every earlier generation of a name as dropped.
 */
export const GENERATION_MAX = 1_000_000;
/** An idempotency key has at most 256 bytes. */
const IDEMPOTENCY_RECORD_KEY_LENGTH_MAX = IDEMPOTENCY_RECORD_PREFIX.length + 256;

const Value = strictModel('BackedUpValue', {
  body: Type.String({ description: 'Base64.' }),
  contentType: Type.String({ maxLength: CONTENT_TYPE_LENGTH_MAX, pattern: '^[ -~]*$' }),
  expiresAtMs: Type.Optional(Type.Integer({ minimum: 0, maximum: TIME_MS_MAX })),
});
const RestoreBody = strictModel('BackedUpRecords', {
  into: Type.String({
    minLength: 1,
    maxLength: 100,
    description: 'The name of a namespace, or the id of a prepared namespace.',
  }),
  replace: Type.Optional(
    Type.Boolean({
      default: false,
      description: 'Overwrites keys that have a value. Otherwise they are left unchanged.',
    }),
  ),
  repeated: Type.Optional(
    Type.Boolean({
      description:
        'An earlier attempt got no response. Keys that hold only the first of their concurrent values ' +
        'receive the rest.',
    }),
  ),
  records: Type.Array(
    strictModel('BackedUpRecord', {
      key: Type.String(),
      values: Type.Array(Value, { maxItems: SIBLINGS_MAX, description: 'Concurrent values, the winner first.' }),
      past: Type.Optional(
        Type.String({
          description: 'For a strong key: its version and idempotency keys, as encoded by `meridian backup`. Base64.',
        }),
      ),
      includes: Type.Optional(
        versionVectorSchema('For a key with partial updates: the writes that its values include.'),
      ),
    }),
    { maxItems: RECORDS_MAX },
  ),
});
const Counts = model('RestoredRecordCounts', {
  written: Type.Integer(),
  kept: Type.Integer({ description: 'Keys that already had a value and were left unchanged.' }),
  keptKeys: Type.Optional(Type.Array(Type.String(), { description: 'The names of those keys, if there are any.' })),
  expired: Type.Integer({ description: 'Keys whose values have expired since the backup.' }),
  postponed: Type.Optional(
    Type.Integer({
      description:
        'Keys skipped because they include updates that have not yet arrived from another store and would be ' +
        'counted twice.',
    }),
  ),
});
const Prepared = model('PreparedNamespace', { id: Type.String() });

/** The settings of the namespace to prepare. The `former…` fields describe the namespace in the backup. */
const PrepareBody = strictModel('BackedUpNamespace', {
  ...NAMESPACE_FIELDS,
  formerGeneration: Type.Optional(
    Type.Integer({
      minimum: 0,
      maximum: GENERATION_MAX,
      description:
        'The generation of the backed-up namespace. The new namespace gets a later one, so that no old ' +
        '`If-Match` matches.',
    }),
  ),
  formerVersionBase: Type.Optional(
    Type.Integer({
      minimum: 0,
      maximum: VERSION_BASE_MAX,
      description: 'The starting version of the namespace in the backup. New versions start far above it.',
    }),
  ),
});

const tags = ['Administration'];

export function restoreRoutes(app: App, http: HttpContext): void {
  jsonRoute(app, http, {
    method: 'POST',
    url: '/admin/restore/:ns',
    config: { body: 'json' },
    preValidation: allowNoBody,
    schema: {
      tags,
      operationId: 'prepareRestore',
      summary: 'Prepare a namespace to receive data from a backup',
      description:
        'The namespace is invisible until `POST /namespaces/{ns}/restore` with its `id` and `"replace": ' +
        'true` swaps it in for the live one.',
      params: NamespaceParams,
      querystring: NoQuery,
      headers: OptionsHeaders,
      body: PrepareBody,
      response: operationResponses({ 201: jsonResponse('Prepared.', Prepared) }, [
        ...(['INVALID_NAMESPACE', 'NAMESPACE_CONFLICT', 'OUTSIDE_RESIDENCY', 'UPGRADE_NOT_READY'] as const),
        ...WRITE_ERRORS,
      ]),
    },
    respond: async (service, options, request) => {
      const { formerGeneration = 0, formerVersionBase, ...settings } = request.body;
      const name = namespaceFromPath(request);
      const inBackup = { generation: formerGeneration, versionBase: formerVersionBase };
      const id = await service.backupRestore.prepare(name, fromApi(settings), inBackup, options);
      return { status: 201, body: { id } };
    },
  });
  jsonRoute(app, http, {
    method: 'POST',
    url: '/admin/restore',
    config: { body: 'restore', isIdempotent: true },
    schema: {
      tags,
      operationId: 'restoreRecords',
      summary: 'Write values from a backup',
      querystring: OptionsQuery,
      headers: OptionsHeaders,
      body: RestoreBody,
      response: operationResponses({ 200: jsonResponse('The number of keys for each outcome.', Counts) }, [
        'INVALID_KEY',
        'OUTSIDE_RESIDENCY',
        ...WRITE_ERRORS,
      ]),
    },
    respond: async (service, options, request) => {
      const { into, records, replace = false, repeated } = request.body;
      const decodedRecords = await inTimeSlices(decodeRecords(records, http.limits.valueBytesMax));
      return { body: await service.backupRestore.write(into, decodedRecords, { replace, repeated }, options) };
    },
  });
}

/** Validates the records of a request and decodes their base64. Pauses with `yield`, so that other requests can run. */
function* decodeRecords(
  records: Static<typeof RestoreBody>['records'],
  valueBytesMax: number,
): Generator<void, readonly RestoredRecord[]> {
  const decodedRecords: RestoredRecord[] = [];
  for (const [at, { key, values, past, includes }] of records.entries()) {
    yield;
    // An idempotency record stores the result of a transaction for its retries. It has a `past` but no values, and a
    // reserved key that `checkKey` would reject.
    if (past === undefined || values.length > 0 || !isIdempotencyRecord(key)) checkKey(key);
    const decodedValues: RestoredValue[] = [];
    for (const { body, ...value } of values)
      decodedValues.push({
        ...value,
        body: yield* decodeValue(body, value.contentType, `"records.${at}"`, valueBytesMax),
      });
    decodedRecords.push({
      key,
      values: decodedValues,
      past: past === undefined ? undefined : parseRegisterPast(past, at),
      includes: includes && vectorOf(Object.entries(includes) as [StoreId, Sequence][]),
    });
  }
  return decodedRecords;
}

function isIdempotencyRecord(key: string): boolean {
  return (
    key.startsWith(IDEMPOTENCY_RECORD_PREFIX) && key.length <= IDEMPOTENCY_RECORD_KEY_LENGTH_MAX && key.isWellFormed()
  );
}

/** @throws INVALID_BODY */
function parseRegisterPast(text: string, at: number): RestoredMetadata {
  try {
    const bytes = decodeBase64(text);
    if (bytes) return decodeRestoredMetadata(bytes);
  } catch (error) {
    if (!(error instanceof MalformedBytes)) throw error;
  }
  throw invalidBody(
    `"records.${at}.past" is not valid version metadata of a strong key. Use "meridian backup restore", which fills in this field.`,
  );
}
