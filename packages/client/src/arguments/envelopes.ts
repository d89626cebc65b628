// Builds the JSON request bodies (envelopes) of writes: the value, its encoding and media type, and the TTL.

import { valueForm } from '../../../core/src/base/media-types.ts';
import type { PutOptions, WriteOptions } from '../api/options.ts';
import type { BatchOperation, ReadEntry } from '../api/types.ts';
import type { Digits } from '../json/digits.ts';
import { TextEncoder } from '../runtime/platform.ts';
import { withOwnTtl } from './given-options.ts';
import {
  argumentText,
  argumentTexts,
  invalid,
  type Json,
  type JsonMembers,
  jsonObject,
  jsonText,
} from './json-text.ts';
import { plainOptions } from './option-validators.ts';
import { rejectContextOfMissingKey } from './read-results.ts';
import { HEADER, invalidArgumentError, validateArgument } from './validators.ts';
import { contextOfWinner } from './values.ts';

const CHUNK_BYTES = 8_192;

const BYTES_MEDIA = 'application/octet-stream';

/** Like `valueFields`, but also accepts a `Blob`. */
export async function contentOf(value: unknown, options: PutOptions = {}, digits?: Digits): Promise<JsonMembers> {
  if (!isBlob(value)) return valueFields(value, options, digits);
  return bytesFields(new Uint8Array(await value.arrayBuffer()), options.contentType ?? (value.type || BYTES_MEDIA));
}

/**
 * The envelope fields for a value. Bytes are stored as bytes, anything else as JSON or text.
 * @throws MeridianRequestError INVALID_BODY like `jsonText`
 */
export function valueFields(value: unknown, { contentType, encoding }: PutOptions, digits?: Digits): JsonMembers {
  const bytes = asBytes(value);
  if (bytes) return bytesFields(bytes, contentType ?? BYTES_MEDIA);
  // Text is sent as base64, whose size is bounded. JSON escapes can take six bytes per character.
  if (
    encoding === undefined &&
    contentType !== undefined &&
    typeof value === 'string' &&
    valueForm(contentType) === 'text'
  )
    return bytesFields(encodeUtf8('value', value), contentType);
  if (isReadResult(value))
    throw invalid(
      'value',
      'The value has the fields of a read result, such as `head`. Use its `value`: `entry.value`.',
    );
  const text = jsonText(value, digits, true);
  return (encoding ?? contentType) === undefined
    ? { value: text }
    : { value: text, ...argumentTexts({ encoding, contentType }) };
}

export function ttlFields(options: WriteOptions): JsonMembers {
  const ttl = ttlOf(options);
  if (ttl !== undefined) return { ttl: argumentText('ttl', ttl) };
  return options.expiresAt === undefined ? {} : { expiresAt: argumentText('expiresAt', options.expiresAt) };
}

export function ttlOf({ ttlSeconds, ttl }: Pick<WriteOptions, 'ttlSeconds' | 'ttl'>): number | null | undefined {
  return ttlSeconds === undefined ? ttl : ttlSeconds;
}

/**
 * The request fields of a partial update. If `isMerge` is set, an undefined `merge` is rejected. Otherwise
 * `{ merge: undefined, ttl: 60 }` would be sent as `{ ttl: 60 }`, which is a different operation: a `touch`.
 */
export function editFields(change: Edit, isMerge: boolean, digits?: Digits): JsonMembers {
  const { increment, merge, ...others } = change;
  return {
    increment: increment === undefined ? undefined : jsonText(increment, digits, false, 'increment'),
    merge: isMerge || merge !== undefined ? jsonText(merge, digits, true, 'merge') : undefined,
    ...argumentTexts(others),
  };
}

/** A partial update: an increment, a merge of fields, or only a new TTL (a `touch`). */
export interface Edit {
  readonly increment?: unknown;
  readonly merge?: unknown;
  readonly ttl?: unknown;
}

/** The operation fields that the client interprets itself. The node validates all others, and rejects unknown fields. */
const PUT_OPTIONS = ['ttlSeconds', 'ttl', 'expiresAt', 'encoding', 'contentType', 'siblings'] as const;
const EDIT_OPTIONS = ['ttlSeconds', 'ttl'] as const;

/** The JSON text of an operation of a batch or a transaction. */
export function operationText(given: BatchOperation, digits?: Digits): Json {
  // Translates the TTL options of other clients, such as Redis's `EX`, to Meridian's.
  const operation = withOwnTtl(given, given.op === 'put' ? PUT_OPTIONS : EDIT_OPTIONS);
  // `plainOptions`, below, validates the named options and copies them.
  if (operation.op === 'increment' || operation.op === 'touch' || operation.op === 'merge') {
    const { ttlSeconds: _ttlSeconds, ...others }: Pick<WriteOptions, 'ttlSeconds' | 'ttl'> = operation;
    const head = argumentTexts({ op: operation.op, key: operation.key });
    return jsonObject({
      ...head,
      ...editFields({ ...others, ttl: ttlOf(plainOptions(operation, EDIT_OPTIONS)) }, operation.op === 'merge', digits),
    });
  }
  if (operation.op === 'put' || operation.op === 'delete') rejectContextOfMissingKey(operation);
  if (operation.op !== 'put') return argumentText('operations', operation);
  const { value, encoding, contentType, ttl, ttlSeconds, expiresAt, context, siblings, ...others } = operation;
  const options: PutOptions = plainOptions(
    { encoding, contentType, ttl, ttlSeconds, expiresAt, siblings },
    PUT_OPTIONS,
  );
  // `siblings` comes from an earlier read. The put then uses the context of the first sibling (the winner), so that it
  // replaces only that value.
  return jsonObject({
    ...argumentTexts({ ...others, context: contextOfWinner(options) ?? context }),
    ...valueFields(value, options, digits),
    ...ttlFields(options),
  });
}

/** @throws MeridianRequestError INVALID_PARAMETER unless the media type is a valid header value */
export function mediaTypeOf(contentType: unknown): string {
  if (typeof contentType !== 'string')
    throw invalidArgumentError(
      'contentType',
      "The media type, such as 'image/png', comes after the bytes and before the options.",
    );
  return validateArgument('contentType', contentType, HEADER);
}

function encodeUtf8(name: string, text: string): Uint8Array {
  if (text.isWellFormed()) return new TextEncoder().encode(text);
  throw invalid(
    name,
    'The text has half a surrogate pair, as when `slice` cuts an emoji, and UTF-8 cannot encode that. Pass `toWellFormed()` of it.',
  );
}

/**
 * The bytes of a raw value. Plain JavaScript may pass any kind of buffer, or a string.
 * @throws MeridianRequestError INVALID_PARAMETER for anything else
 */
export function rawBytesOf(value: unknown): Uint8Array {
  if (typeof value === 'string') return encodeUtf8('bytes', value);
  const bytes = asBytes(value);
  if (!bytes)
    throw invalidArgumentError(
      'bytes',
      'A raw value must be bytes, such as a Uint8Array. For JSON, use `put` or `create`.',
    );
  return bytes;
}

export function isBlob(value: unknown): value is Blob {
  return typeof Blob !== 'undefined' && value instanceof Blob;
}

function asBytes(value: unknown): Uint8Array | undefined {
  if (ArrayBuffer.isView(value)) return new Uint8Array(value.buffer, value.byteOffset, value.byteLength);
  return value instanceof ArrayBuffer ? new Uint8Array(value) : undefined;
}

export function bytesFields(bytes: Uint8Array, contentType: string): JsonMembers {
  return argumentTexts({ value: encodeBase64(bytes), encoding: 'base64', contentType });
}

/** Like `toBase64` on newer platforms. Works in chunks, because a call takes a limited number of arguments. */
function encodeBase64(bytes: Uint8Array): string {
  const chunks: string[] = [];
  for (let at = 0; at < bytes.length; at += CHUNK_BYTES)
    chunks.push(String.fromCharCode(...bytes.subarray(at, at + CHUNK_BYTES)));
  return btoa(chunks.join(''));
}

/** As in `put(key, { ...(await get(key)), seen: true })`, which would store the client's metadata. */
function isReadResult(value: unknown): boolean {
  const { head, context } = Object(value) as Partial<ReadEntry>;
  return typeof context === 'string' && typeof head === 'object' && 'etag' in Object(head) && 'value' in Object(value);
}
