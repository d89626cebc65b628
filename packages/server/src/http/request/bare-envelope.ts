// Catches a common mistake in writes. An envelope is the JSON wrapper of a value and its options, such as
// `{"value":5,"ttl":60}`. Sent without the JSON content type, that text would be stored as the value, without TTL.

import { MeridianError } from '@meridian/core/base/errors';
import { JsonError } from '@meridian/core/base/json/scanner';
import { bareMediaType } from '@meridian/core/base/media-types';
import { readJson, withoutByteOrderMark } from '../json/reader.ts';
import { ENVELOPE_SHAPE } from './body-shapes.ts';
import { ENVELOPE_FIELDS } from './envelope.ts';

const URLENCODED = 'application/x-www-form-urlencoded';
const MULTIPART = 'multipart/form-data';
/**
 * The default content types that tools use for a string body: `fetch`, and the clients of .NET, Dart and Python's
 * aiohttp. They are compared exactly. `meridian put` sends `text/plain;charset=utf-8`, in lower case and without a
 * space, so its values are never taken for envelopes.
 */
const DEFAULT_STRING_TYPES = ['text/plain;charset=UTF-8', 'text/plain; charset=utf-8'];

const ENVELOPE_FIELD_NAMES: ReadonlySet<string> = new Set(ENVELOPE_FIELDS);
/**
 * A client may send a read's response back as an envelope, with these fields. They are also common in ordinary data,
 * such as `{"value":1,"time":2}`, so a body with any of them counts as an envelope only if it also has `context`.
 */
const RESPONSE_FIELDS = [
  'time',
  'region',
  'conflict',
  'conflicts',
  'overruled',
  'siblings',
  'status',
  'expiresAt',
  'version',
];

/** The start of a JSON object, optionally after a byte order mark. */
const OBJECT_START = /^(?:\xef\xbb\xbf)?\s*\{/;
/** An envelope whose quotes a shell has removed. */
const UNQUOTED_ENVELOPE = /^\s*'?\{\s*value\s*:/;

interface FormField {
  readonly name: string;
  readonly content: Buffer;
}

const NAME_BYTES_MAX = 100;
const HEAD_BYTES_MAX = 1024;
const HEAD_END = '\r\n\r\n';
const MULTIPART_FIELD_NAME = /^content-disposition:.*?[;\s]name="?([^";\r\n]*)/im;

/**
 * Rejects an envelope that has no content type, as many clients send it, or only the default type of the client's tool.
 * If the user has chosen a type, the body is stored unchanged. Returns the body. On a large body, pauses with `yield`
 * so that other requests can run.
 * @throws UNSUPPORTED_MEDIA_TYPE
 */
export function* rejectMislabeledEnvelope(body: Buffer, type: string | undefined): Generator<void, Buffer> {
  if (!(yield* isMislabeledEnvelope(body, type))) return body;
  const typeDescription = type === undefined ? 'the request has no "Content-Type"' : `its type is "${type}"`;
  throw new MeridianError(
    'UNSUPPORTED_MEDIA_TYPE',
    `The body looks like a JSON envelope, {"value": ...}, but ${typeDescription}. Nothing was written. Send JSON with the header "Content-Type: application/json". To keep these bytes as they are, name ${type === undefined ? 'their' : 'another'} type, for example "text/plain".`,
  );
}

function* isMislabeledEnvelope(body: Buffer, type: string | undefined): Generator<void, boolean> {
  if (type === undefined || DEFAULT_STRING_TYPES.includes(type)) return yield* isEnvelope(body);
  const mediaType = bareMediaType(type);
  if (mediaType === URLENCODED)
    return (yield* isEnvelope(body)) || UNQUOTED_ENVELOPE.test(body.toString('latin1', 0, 40)) || isEnvelopeForm(body);
  return mediaType === MULTIPART && (yield* isMultipartEnvelope(body));
}

/** Whether a URL-encoded form is an envelope. `value=5&ttl=60` is one. `value=5` alone is not: it loses no option. */
function isEnvelopeForm(body: Buffer): boolean {
  const names = new Set<string>();
  for (const name of urlencodedNames(body)) {
    if (!ENVELOPE_FIELD_NAMES.has(name) || names.has(name)) return false;
    names.add(name);
  }
  return names.size > 1 && areEnvelopeFields(names);
}

/** Whether the form's fields are those of an envelope, or one field, such as an uploaded file, contains an envelope. */
function* isMultipartEnvelope(body: Buffer): Generator<void, boolean> {
  const fields = multipartFields(body, ENVELOPE_FIELDS.length);
  const names = fields.map(({ name }) => name);
  if (names.every((name) => ENVELOPE_FIELD_NAMES.has(name)) && areEnvelopeFields(new Set(names))) return true;
  for (const { content } of fields) if (yield* isEnvelope(content)) return true;
  return false;
}

function* isEnvelope(body: Buffer): Generator<void, boolean> {
  if (!OBJECT_START.test(body.toString('latin1', 0, 40))) return false;
  try {
    const envelope = (yield* readJson(withoutByteOrderMark(body), ENVELOPE_SHAPE)) as object;
    return areEnvelopeFields(new Set(Object.keys(envelope)));
  } catch (error) {
    if (error instanceof JsonError) return false;
    throw error;
  }
}

function areEnvelopeFields(names: ReadonlySet<string>): boolean {
  return names.has('value') && (names.has('context') || !RESPONSE_FIELDS.some((name) => names.has(name)));
}

/** The field names of an `application/x-www-form-urlencoded` form, undecoded. */
function* urlencodedNames(body: Buffer): Generator<string> {
  for (let at = 0; at < body.length;) {
    yield body.toString('latin1', at, at + NAME_BYTES_MAX).split(/[=&]/, 1)[0] as string;
    const end = body.indexOf('&', at);
    at = end < 0 ? body.length : end + 1;
  }
}

/** The first `max` fields of a `multipart/form-data` form (RFC 7578). The body's first line is the boundary. */
function multipartFields(body: Buffer, max: number): readonly FormField[] {
  const fields: FormField[] = [];
  const lineEnd = body.subarray(0, HEAD_BYTES_MAX).indexOf('\r\n');
  if (lineEnd < 0) return fields;
  const separator = Buffer.concat([Buffer.from('\r\n'), body.subarray(0, lineEnd)]);
  for (let at = lineEnd; fields.length < max;) {
    const end = body.indexOf(separator, at);
    if (end < 0) break;
    const head = body.toString('latin1', at, Math.min(end, at + HEAD_BYTES_MAX)).split(HEAD_END, 1)[0] as string;
    fields.push({
      name: MULTIPART_FIELD_NAME.exec(head)?.[1] ?? '',
      content: body.subarray(at + head.length + HEAD_END.length, end),
    });
    at = end + separator.length;
  }
  return fields;
}
