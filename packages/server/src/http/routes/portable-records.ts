// Schemas and validation for portable records: the JSON form in which versioned records are exported and imported.

import { invalidBody, MeridianError } from '@meridian/core/base/errors';
import { CONTENT_TYPE_LENGTH_MAX } from '@meridian/core/base/request-limits';
import { TIME_MS_MAX } from '@meridian/core/record/causality/hybrid-clock';
import { LEDGER_ENTRIES_MAX } from '@meridian/core/record/merge/ledger';
import { Type } from 'typebox';
import { checkKey } from '../../admission/check-key.ts';
import type { PortableRecord } from '../../node/service/replication.ts';
import { RECORDS_MAX } from '../limits.ts';
import { RECORDS_ADVICE, SIBLINGS_MAX, VECTOR_STORES_MAX } from '../request/body-shapes.ts';
import { checkValueIfJson, decodeBase64 } from '../request/envelope.ts';
import { compileValidator, type SchemaToCompile } from '../request/validators.ts';
import { mapOf, nullable, strictModel, strictObject, stringEnum } from './schemas.ts';

const Sequence = Type.Integer({ minimum: 1, maximum: Number.MAX_SAFE_INTEGER });
const Instant = Type.Integer({ minimum: 0, maximum: TIME_MS_MAX, description: 'Milliseconds since the Unix epoch.' });
const STORE_PATTERN = '^[A-Za-z0-9._-]{3,200}$';

export const versionVectorSchema = (description: string) =>
  mapOf(Sequence, {
    title: 'VersionVector',
    description,
    maxProperties: VECTOR_STORES_MAX,
    propertyNames: { pattern: STORE_PATTERN },
  });
/** The fields of one stored value. `store` and `sequence` are the dot of the write that created it. */
const SIBLING = {
  store: Type.String({ pattern: STORE_PATTERN }),
  sequence: Sequence,
  timeMs: Instant,
  body: nullable(Type.String({ description: 'Base64.' })),
  contentType: Type.String({ maxLength: CONTENT_TYPE_LENGTH_MAX, pattern: '^[ -~]*$' }),
  kind: Type.Optional(
    stringEnum(['part', 'overwrite', 'lifetime'], {
      description:
        'The sibling belongs to a counter, or sets a new TTL for other siblings. `body` then has a special ' +
        'format.',
    }),
  ),
  expiresAtMs: nullable(Instant),
  session: Type.Optional(versionVectorSchema("The writes that the writer's session had seen.")),
};
const PortableSibling = strictModel('PortableSibling', {
  ...SIBLING,
  notes: Type.Optional(
    Type.String({
      maxLength: 65_536,
      description: 'Metadata that the write recorded for later merges. Import it unchanged.',
    }),
  ),
});
const PortableLedgerEntry = strictModel('PortableLedgerEntry', {
  ...SIBLING,
  /** When the value lost a conflict under last writer wins. */
  hiddenAtMs: Instant,
  keepUntilMs: Instant,
});
export const PortableRecordSchema = strictModel(
  'PortableRecord',
  {
    namespace: Type.String({ minLength: 1, maxLength: 200 }),
    key: Type.String(),
    vector: versionVectorSchema('For each store, the highest sequence that the record includes.'),
    siblings: Type.Array(PortableSibling, { maxItems: SIBLINGS_MAX }),
    ledger: Type.Optional(
      Type.Array(PortableLedgerEntry, {
        maxItems: LEDGER_ENTRIES_MAX,
        description: 'Values hidden by a later concurrent write.',
      }),
    ),
    stored: Type.Optional(
      Type.String({
        description:
          'Set if the key has partial updates: the record in an internal format, as base64. An import uses ' +
          'this field and ignores `siblings`, in which the updates are already applied.',
      }),
    ),
  },
  {
    description:
      'A versioned record. `body: null` is a tombstone. Without siblings, the key was deleted or has expired.',
  },
);

/** The body of `POST /replicate/`. */
export const PortableRecordsBody = strictModel('PortableRecords', {
  records: Type.Array(PortableRecordSchema, { maxItems: RECORDS_MAX }),
});
const AnyRecords = strictObject({ records: Type.Array(Type.Unknown(), { maxItems: RECORDS_MAX }) });

const checkSchema = compileValidator({ schema: PortableRecordSchema, httpPart: 'body' });

/**
 * Compiles the route's schemas, but leaves the records to `checkRecords`: validating them all at once
 * could block the event loop for too long.
 */
export function compileValidatorExceptRecords(part: SchemaToCompile): ReturnType<typeof compileValidator> {
  return compileValidator(part.httpPart === 'body' ? { ...part, schema: AnyRecords } : part);
}

/**
 * Validates the records of a request. Pauses with `yield`.
 * @throws INVALID_KEY, INVALID_BODY, VALUE_TOO_LARGE
 */
export function* checkRecords(records: readonly PortableRecord[], valueBytesMax: number): Generator<void, void> {
  for (const [at, record] of records.entries()) {
    yield;
    const checkResult = checkSchema(record);
    if (checkResult !== true) throw errorAtPath(`records.${at}`, checkResult.error);
    yield* checkRecord(record, `"records.${at}"`, valueBytesMax);
  }
}

/** Rewrites a validation error to refer to the record at `path` instead of "the body", and appends advice on where to get records. */
function errorAtPath(path: string, { code, message, figures: details }: MeridianError): MeridianError {
  const detail = message.startsWith('"') ? `"${path}.${message.slice(1)}` : message.replace('The body', `"${path}"`);
  return new MeridianError(code, `${detail} ${RECORDS_ADVICE}`, details);
}

/** Checks what the schema cannot express. */
function* checkRecord(record: PortableRecord, location: string, valueBytesMax: number): Generator<void, void> {
  checkKey(record.key);
  // An import uses `stored`, the record in its internal format, in place of the siblings.
  if (record.stored !== undefined) return;
  for (const sibling of [...record.siblings, ...(record.ledger ?? [])]) {
    const sequenceInVector = Object.hasOwn(record.vector, sibling.store) ? (record.vector[sibling.store] as number) : 0;
    if (sequenceInVector < sibling.sequence)
      throw invalidBody(
        `${location} has a sibling with a higher sequence than the record's vector. Send the record as it was exported.`,
      );
    if (sibling.body !== null) yield* decodeValue(sibling.body, sibling.contentType, location, valueBytesMax);
  }
}

/**
 * The bytes of a value that was sent as base64. `location` names its record in error messages.
 * @throws INVALID_BODY, VALUE_TOO_LARGE
 */
export function* decodeValue(
  text: string,
  contentType: string,
  location: string,
  valueBytesMax: number,
): Generator<void, Uint8Array> {
  const body = decodeBase64(text);
  if (!body) throw invalidBody(`${location} has a "body" that is not base64.`);
  if (body.length > valueBytesMax) {
    throw new MeridianError(
      'VALUE_TOO_LARGE',
      `${location} has a value of ${body.length} bytes, but at most ${valueBytesMax} are allowed.`,
      { bytes: body.length, bytesMax: valueBytesMax },
    );
  }
  yield* checkValueIfJson(body, contentType, location);
  return body;
}
