// Reads and parses request bodies, with a size limit and a JSON shape per kind of route.

import { invalidBody, MeridianError } from '@meridian/core/base/errors';
import { JsonError } from '@meridian/core/base/json/scanner';
import { bareMediaType, isInUtf8, JSON_MEDIA } from '@meridian/core/base/media-types';
import { WRITE_ID_PARAMETER } from '@meridian/core/base/write-id';
import type { FastifyContextConfig, FastifyReply, FastifyRequest } from 'fastify';
import { inTimeSlices } from '../../admission/time-slices.ts';
import { parseContentEncoding } from '../codings.ts';
import { PlainRequest } from '../connection/plain/plain-request.ts';
import { readBody } from '../connection/read-body.ts';
import type { App, HttpContext } from '../http-context.ts';
import {
  FULL_JSON_SHAPE,
  JsonPathError,
  type JsonShape,
  readJson,
  tryReadSimpleEnvelope,
  withoutByteOrderMark,
} from '../json/reader.ts';
import { envelopeBytesMax, RESTORE_BYTES_MAX } from '../limits.ts';
import { rejectMislabeledEnvelope } from './bare-envelope.ts';
import { BodyDecompressor } from './body-decompressor.ts';
import {
  BATCH_SHAPE,
  DELETE_BODY_SHAPE,
  EDIT_SHAPE,
  ENVELOPE_SHAPE,
  RECORDS_ADVICE,
  RECORDS_SHAPE,
  RESTORE_SHAPE,
  TRANSACTION_SHAPE,
} from './body-shapes.ts';
import { fingerprintBody } from './fingerprint.ts';
import { BYTES_MEDIA, contentTypeToStore, JSON_PATCH_MEDIA, MERGE_PATCH_MEDIA } from './media.ts';
import { checkPermissionBeforeBody } from './permission-to-send.ts';
import { UnknownNameError } from './unknown-names.ts';

/**
 * The body that a route expects. Routes without a kind read no body.
 * - `envelope`: a JSON object that wraps a value and its options, such as `{"value":1,"ttl":60}`.
 * - `value`: a raw value, or an envelope.
 * - `edit`: a partial update, or a JSON merge patch.
 * - `context`: the optional body of a DELETE, with a context token. It must be JSON, regardless of its content
 *   type.
 * - `batch`, `transaction`: a list of operations.
 * - `records`, `restore`: the records for `POST /replicate/` and `POST /admin/restore`.
 * - `access`: roles and tokens.
 * - `json`: any JSON that has no kind of its own.
 */
export type BodyKind =
  'value' | 'envelope' | 'edit' | 'batch' | 'transaction' | 'records' | 'restore' | 'access' | 'context' | 'json';

declare module 'fastify' {
  interface FastifyContextConfig {
    body?: BodyKind;
  }
}

const OTHER_JSON_BYTES_MAX = 256 * 1024;
/** Sized for all roles and tokens of a cluster. */
const ACCESS_BYTES_MAX = 2 * 1024 * 1024;
/**
 * Permissions are checked before a body is read, and again by the route. For a body up to this size that has already
 * arrived, the first check is skipped, because it would cost more than parsing the body. `decode` also does not charge
 * a body this short to the memory budget.
 */
const SHORT_BYTES = 16 * 1024;

/** Fastify finds the parser for these content types directly. For others, it must first parse the header. */
const COMMON_TYPES = [JSON_MEDIA, BYTES_MEDIA, 'text/plain'];

type BodyDone = (error: Error | null, body?: unknown) => void;

/** Replaces Fastify's parsers, which accept invalid UTF-8 and start to read before they check the size. */
export function installBodyParsers(app: App, http: HttpContext): void {
  const { valueBytesMax, batchBytesMax } = http.limits;
  const envelope = { shape: ENVELOPE_SHAPE, bytesMax: envelopeBytesMax(valueBytesMax) };
  const jsonRules: Readonly<Record<BodyKind, { readonly shape: JsonShape; readonly bytesMax: number }>> = {
    value: envelope,
    envelope,
    edit: { shape: EDIT_SHAPE, bytesMax: envelope.bytesMax },
    batch: { shape: BATCH_SHAPE, bytesMax: batchBytesMax },
    transaction: { shape: TRANSACTION_SHAPE, bytesMax: batchBytesMax },
    records: { shape: RECORDS_SHAPE, bytesMax: batchBytesMax },
    restore: { shape: RESTORE_SHAPE, bytesMax: RESTORE_BYTES_MAX },
    access: { shape: FULL_JSON_SHAPE, bytesMax: ACCESS_BYTES_MAX },
    context: { shape: DELETE_BODY_SHAPE, bytesMax: envelope.bytesMax },
    json: { shape: FULL_JSON_SHAPE, bytesMax: OTHER_JSON_BYTES_MAX },
  };
  const rawValueRule = { shape: undefined, bytesMax: valueBytesMax };
  // The shape `sent` validates the JSON, and keeps its raw bytes.
  const mergePatchRule = { shape: 'sent', bytesMax: valueBytesMax } as const;
  const decompressor = new BodyDecompressor(http.compressor, http.bodyBudget);
  app.decorateRequest('bodyFingerprint', 0);
  app.removeAllContentTypeParsers();
  app.addContentTypeParser([...COMMON_TYPES, '*'], (request, _payload, done: BodyDone) => {
    const { body: kind } = request.routeOptions.config as FastifyContextConfig;
    if (kind === undefined || ((kind === 'json' || kind === 'context') && isEmpty(request))) {
      done(null, undefined);
      return;
    }
    const { raw, headers } = request;
    const encoding = headers['content-encoding'];
    const coding = encoding === undefined ? undefined : parseContentEncoding(encoding);
    // Most bodies are short, and the fast path has read them together with their headers, as a `PlainRequest`.
    const completeBody = raw instanceof PlainRequest && coding === undefined ? raw.body : undefined;
    if (!completeBody || completeBody.length > SHORT_BYTES) checkPermissionBeforeBody(http, request);
    const { shape, bytesMax } = checkIsJson(request, kind)
      ? jsonRules[kind]
      : kind === 'edit'
        ? mergePatchRule
        : rawValueRule;
    if (completeBody && completeBody.length <= bytesMax) {
      decode(http, request, completeBody, shape, done);
      return;
    }
    readBody(raw, bytesMax, http.bodyBudget, (error, bytes) => {
      if (error) done(error);
      else if (coding === undefined) decode(http, request, bytes as Buffer, shape, done);
      else
        decompressor.decompress(raw, bytes as Buffer, coding, bytesMax).then(
          (content) => process.nextTick(decode, http, request, content, shape, done),
          (failure: Error) => process.nextTick(done, failure),
        );
    });
  });
}

/** Some clients send a content type without a body, for example `curl -d ''`. */
function isEmpty({ headers }: FastifyRequest): boolean {
  return headers['transfer-encoding'] === undefined && Number(headers['content-length'] ?? 0) === 0;
}

/** For calls whose fields are all optional: a missing body counts as `{}`. */
export function allowNoBody(request: FastifyRequest, _reply: FastifyReply, done: () => void): void {
  if (request.body === undefined) request.body = {};
  done();
}

/**
 * Validates the body's content type, and returns whether to parse the body with the JSON shape of its kind.
 * @throws UNSUPPORTED_MEDIA_TYPE
 */
function checkIsJson(request: FastifyRequest, kind: BodyKind): boolean {
  const { 'content-type': type } = request.headers;
  if (type === JSON_MEDIA || kind === 'context') return true;
  const mediaType = type === undefined ? undefined : bareMediaType(type);
  const isJson = mediaType === JSON_MEDIA;
  const isMerge = kind === 'edit' && mediaType === MERGE_PATCH_MEDIA;
  if ((isJson || isMerge) && !isInUtf8(type as string))
    throw new MeridianError('UNSUPPORTED_MEDIA_TYPE', 'JSON must be encoded as UTF-8.');
  if (kind === 'value') {
    // Called only to validate: it throws if the content type cannot be stored with a value.
    if (!isJson) contentTypeToStore(type);
  } else if (!isJson && !isMerge) {
    const detail =
      kind === 'edit' && mediaType === JSON_PATCH_MEDIA
        ? `JSON Patch is not supported. Send an object with the changed fields, as "Content-Type: ${MERGE_PATCH_MEDIA}".`
        : 'This call needs JSON. Send the header "Content-Type: application/json".';
    throw new MeridianError('UNSUPPORTED_MEDIA_TYPE', detail);
  }
  return isJson;
}

/**
 * Parses a body according to `shape`. Without a shape, the body is a raw value and stays bytes. Large bodies are parsed
 * in time slices, interleaved with other requests.
 */
function decode(
  { bodyBudget }: HttpContext,
  request: FastifyRequest,
  bytes: Buffer,
  shape: JsonShape | undefined,
  onDecoded: BodyDone,
): void {
  // A client sends the id of a write as a parameter of the `Accept` header.
  const done = request.headers.accept?.includes(WRITE_ID_PARAMETER)
    ? afterFingerprint(request, bytes, onDecoded)
    : onDecoded;
  const fail = (error: unknown): void => {
    done(error instanceof JsonError ? toRequestError(error, shape) : (error as Error));
  };
  let body: unknown;
  try {
    if (bytes.length > SHORT_BYTES) bodyBudget.admit(request.raw, bytes.length);
    if (shape === DELETE_BODY_SHAPE && bytes.length === 0) body = undefined;
    else if (shape)
      body = (shape === ENVELOPE_SHAPE ? tryReadSimpleEnvelope(bytes) : undefined) ?? parseJsonBody(bytes, shape);
    else body = inTimeSlices(rejectMislabeledEnvelope(bytes, request.headers['content-type']));
  } catch (error) {
    fail(error);
    return;
  }
  if (!(body instanceof Promise)) {
    done(null, body);
    return;
  }
  body.then(
    (parsedBody: unknown) => process.nextTick(done, null, parsedBody),
    (error: unknown) => process.nextTick(fail, error),
  );
}

/**
 * Wraps `done` so that the body is hashed first. For a write with an id, this fingerprint distinguishes a retry from a
 * different request that reuses the id.
 */
function afterFingerprint(request: FastifyRequest, bytes: Buffer, done: BodyDone): BodyDone {
  return (error, body) => {
    const hashing = error ? undefined : fingerprintBody(request, bytes);
    if (hashing)
      hashing.then(
        () => process.nextTick(done, null, body),
        (failure: Error) => process.nextTick(done, failure),
      );
    else done(error, body);
  };
}

function parseJsonBody(bytes: Buffer, shape: JsonShape): unknown {
  const json = withoutByteOrderMark(bytes);
  if (json.length === 0) throw new JsonError('is empty, and this call needs JSON');
  return inTimeSlices(readJson(json, shape));
}

function toRequestError(error: JsonError, shape: JsonShape | undefined): MeridianError {
  if (!(error instanceof JsonPathError)) return invalidBody(`The body ${error.message}.`);
  const { path, field, allowedFields } = error;
  const part = path.length === 0 ? 'The body' : `"${path.join('.').slice(0, 60)}"`;
  if (field === undefined) return invalidBody(`${part} ${error.message}.`);
  const problem = `${part} ${error.message}.`;
  return new UnknownNameError({ kind: 'field', name: field, known: allowedFields, problem, hint: HINTS.get(shape) });
}

/** Hints for the error about an unknown field, by body shape. */
const HINTS: ReadonlyMap<JsonShape | undefined, string> = new Map<JsonShape, string>([
  [ENVELOPE_SHAPE, 'If it is part of the value, send the value in an envelope: {"value": ...}.'],
  [EDIT_SHAPE, 'If it is a field of the value, send it in a merge: {"merge": {...}}.'],
  [RECORDS_SHAPE, RECORDS_ADVICE],
]);
