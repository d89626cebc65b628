import { ByteReader, ByteWriter, MalformedBytes } from '@meridian/core/base/bytes';
import { invalidBody } from '@meridian/core/base/errors';
import type { Sequence, StoreId } from '@meridian/core/base/ids';
import { JSON_MEDIA } from '@meridian/core/base/media-types';
import type { CausalMetadata } from '@meridian/core/record/causality/causal-metadata';
import { readCausalMetadata, writeCausalMetadata } from '@meridian/core/record/causality/causal-metadata-codec';
import type { Dot } from '@meridian/core/record/causality/dot';
import { TIME_MS_MAX } from '@meridian/core/record/causality/hybrid-clock';
import { covers, sameVector, type VersionVector } from '@meridian/core/record/causality/version-vector';
import { decodeRecord, encodeRecord } from '@meridian/core/record/codec/record-codec';
import { checkChanges } from '@meridian/core/record/entries/check-changes';
import { decodePageChanges } from '@meridian/core/record/entries/crdt-table';
import {
  compareSiblings,
  type LedgerEntry,
  type Sibling,
  type VersionedRecord,
} from '@meridian/core/record/entries/record';
import {
  checkInternalSibling,
  decodeOverwrite,
  encodeOverwrite,
  isCompressed,
  isOrdinarySibling,
  LIFETIME,
  OVERWRITE,
  SUBTOTAL,
  unwrapOverwrite,
} from '@meridian/core/record/legacy/sibling-kinds';
import { compareLedgerEntries } from '@meridian/core/record/merge/ledger';
import { type Decompress, decompressed } from '@meridian/core/record/values/compressed-value';
import { isValidJson } from '@meridian/core/record/values/json-members';
import { shownValues } from '@meridian/core/record/view/whole-values';
import type { PortableRecord, PortableSibling } from '../service/replication.ts';

// Converts records to and from their *portable* form: the JSON in which `/replicate/` exports and imports them. An
// imported record comes from a client, so it is validated before it may be merged.
//
// The portable form lists a record's siblings and ledger. It has no JSON for `changes`, the CRDT entries of partial
// updates. So a record with changes is also exported whole, in its binary encoding, as the field `stored`. An import
// then uses `stored`, and ignores the listed siblings and ledger.

/**
 * The `kind` that the portable form gives to each *internal sibling*. Records of older releases keep counters and TTLs
 * in such siblings, which a special content type identifies:
 * - `SUBTOTAL`: one store's share of a counter;
 * - `OVERWRITE`: a wrapper around a value or tombstone that was written over a counter;
 * - `LIFETIME`: a new TTL for other siblings.
 */
const KINDS: ReadonlyMap<string, NonNullable<PortableSibling['kind']>> = new Map([
  [SUBTOTAL, 'part'],
  [OVERWRITE, 'overwrite'],
  [LIFETIME, 'lifetime'],
]);

function typeOfKind(kind: PortableSibling['kind']): string {
  for (const [type, name] of KINDS) if (name === kind) return type;
  throw invalidBody('A value in an imported record has an unknown "kind". Send the record as it was exported.');
}

/** Converts a record to its portable form, in which no value is compressed. */
export function toPortableRecord(
  namespace: string,
  key: string,
  record: VersionedRecord,
  decompress: Decompress,
): PortableRecord {
  const portable = (sibling: Sibling): PortableSibling => portableSibling(decompressedSibling(sibling, decompress));
  const ledger = record.ledger.map(({ sibling, ...times }) => ({ ...portable(sibling), ...times }));
  return {
    namespace,
    key,
    vector: Object.fromEntries(record.vector),
    siblings: (record.changes ? siblingsForReaders(record, decompress) : record.siblings).map(portable),
    ...(ledger.length === 0 ? {} : { ledger }),
    ...(record.changes && { stored: encodeRecord(decompressedRecord(record, decompress)).toBase64() }),
  };
}

/** The siblings to list for a record with changes: its values with the changes applied, and its tombstones. */
function siblingsForReaders(record: VersionedRecord, decompress: Decompress): readonly Sibling[] {
  const tombstones = record.siblings.map(unwrapOverwrite).filter(({ body }) => body === null);
  // `nowMs: 0` includes expired values, and `isLww: false` includes the values that lose under last writer wins.
  const values = shownValues(record, { nowMs: 0, isLww: false, decompress });
  return [...values, ...tombstones.map((tombstone) => ({ ...tombstone, expiresAtMs: null }))];
}

function decompressedRecord(record: VersionedRecord, decompress: Decompress): VersionedRecord {
  const siblings = record.siblings.map((sibling) => decompressedSibling(sibling, decompress));
  const ledger = record.ledger.map((entry) => ({ ...entry, sibling: decompressedSibling(entry.sibling, decompress) }));
  return { ...record, siblings, ledger };
}

function decompressedSibling(sibling: Sibling, decompress: Decompress): Sibling {
  if (sibling.contentType !== OVERWRITE) return decompressed(sibling, decompress);
  return { ...sibling, body: encodeOverwrite(decompressed(decodeOverwrite(sibling), decompress)) };
}

function portableSibling({ dot, timeMs, body, contentType, expiresAtMs, session, causal }: Sibling): PortableSibling {
  return {
    store: dot.store,
    sequence: dot.sequence,
    timeMs,
    body: body === null ? null : body.toBase64(),
    ...(isOrdinarySibling({ contentType }) ? { contentType } : { contentType: '', kind: KINDS.get(contentType) }),
    expiresAtMs,
    ...(session.size === 0 ? {} : { session: Object.fromEntries(session) }),
    ...(causal && { notes: encodeCausalMetadata(causal, timeMs) }),
  };
}

const writer = new ByteWriter();

/** Encodes a sibling's causal metadata (what its writer had seen) for the portable field `notes`. */
function encodeCausalMetadata(causal: CausalMetadata, timeMs: number): string {
  writeCausalMetadata(writer, causal, timeMs);
  return writer.take().toBase64();
}

function parseCausalMetadata(text: string, timeMs: number): CausalMetadata {
  try {
    const reader = new ByteReader(Uint8Array.fromBase64(text));
    const causal = readCausalMetadata(reader, timeMs);
    // `foldedMs` is a write time too: that of the last write that applied changes to the stored value.
    if (reader.isAtEnd && causal.foldedMs <= VALUE_TIME_MS_MAX) return causal;
  } catch (error) {
    if (!(error instanceof MalformedBytes || error instanceof SyntaxError)) throw error;
  }
  throw invalidBody(
    'The field "notes" of a value in an imported record is corrupt. Send the record as it was exported.',
  );
}

/**
 * Parses and validates the portable form of a record.
 * @throws INVALID_BODY if it breaks an invariant of `VersionedRecord`
 */
export function parsePortableRecord(portable: PortableRecord): VersionedRecord {
  const vector = parseVector(portable.vector);
  if (portable.stored !== undefined) return parseStoredRecord(parseBase64Body(portable.stored), vector);
  const siblings = portable.siblings.map((sibling) => parseSibling(sibling, vector)).sort(compareSiblings);
  const ledger = (portable.ledger ?? [])
    .map(
      (entry): LedgerEntry => ({
        sibling: parseSibling(entry, vector),
        hiddenAtMs: checkTime(entry.hiddenAtMs),
        keepUntilMs: checkTime(entry.keepUntilMs),
      }),
    )
    .sort(compareLedgerEntries);
  const dots = [...siblings, ...ledger.map(({ sibling }) => sibling)].map(({ dot }) => `${dot.store}:${dot.sequence}`);
  if (new Set(dots).size < dots.length)
    throw invalidBody(
      'An imported record has two values with the same "store" and "sequence". Send the record as it was exported.',
    );
  return { vector, siblings, ledger };
}

function parseStoredRecord(bytes: Uint8Array, vector: VersionVector): VersionedRecord {
  try {
    const record = decodeRecord(bytes);
    if (record.changes) checkChanges(record.changes, vector);
    const siblings = [...record.siblings, ...record.ledger.map(({ sibling }) => sibling)];
    const timestampedEntries = [...siblings, ...decodePageChanges(record.changes?.pages ?? [])];
    for (const entry of timestampedEntries) {
      checkTime(entry.timeMs, VALUE_TIME_MS_MAX);
      // `parseVector` throws if the writer's session token is invalid.
      if ('session' in entry) parseVector(Object.fromEntries(entry.session));
    }
    if (
      sameVector(record.vector, vector) &&
      siblings.every((sibling) => isImportable(sibling) && matchesContentType(unwrapOverwrite(sibling)))
    )
      return record;
  } catch (error) {
    if (!(error instanceof MalformedBytes)) throw error;
  }
  throw invalidBody(
    'The field "stored" of an imported record is corrupt, or does not match its "vector". Send the record as it was exported.',
  );
}

/** Whether a value with the JSON content type is valid JSON, which readers assume. */
function matchesContentType({ body, contentType }: Sibling): boolean {
  return body === null || contentType !== JSON_MEDIA || isValidJson(body);
}

/**
 * The latest write time that an imported value may have: the year 6429. It is far below `TIME_MS_MAX`, the limit of all
 * other times, because a record needs times above that of its last write:
 * - The key's next write must get a higher time.
 * - A value that loses under last writer wins stays in the ledger only if its `keepUntilMs` is above that time.
 */
const VALUE_TIME_MS_MAX = 2 ** 47;

const STORE_ID = /^[a-z0-9][a-z0-9._-]{0,120}\.[a-z0-9]{4,64}$/;

function parseVector(entries: Readonly<Record<string, number>>): VersionVector {
  const vector = new Map<StoreId, Sequence>();
  for (const [store, sequence] of Object.entries(entries)) {
    if (!STORE_ID.test(store))
      throw invalidBody(
        'A version vector in an imported record contains an invalid store id. Store ids look like "us-east-1.k3j9".',
      );
    if (!Number.isSafeInteger(sequence) || sequence < 1)
      throw invalidBody(
        'A version vector in an imported record has an invalid sequence number. Each must be a positive integer.',
      );
    vector.set(store as StoreId, sequence as Sequence);
  }
  return vector;
}

function parseSibling(portable: PortableSibling, vector: VersionVector): Sibling {
  const dot = { store: portable.store, sequence: portable.sequence } as Dot;
  if (!Number.isSafeInteger(dot.sequence) || dot.sequence < 1 || !covers(vector, dot))
    throw invalidBody(
      'The "store" and "sequence" of a value are not covered by the version vector of its record. Send the record as it was exported.',
    );
  const sibling = {
    dot,
    timeMs: checkTime(portable.timeMs, VALUE_TIME_MS_MAX),
    body: portable.body === null ? null : parseBase64Body(portable.body),
    contentType: portable.kind === undefined ? portable.contentType : typeOfKind(portable.kind),
    expiresAtMs: portable.expiresAtMs === null ? null : checkTime(portable.expiresAtMs),
    session: parseVector(portable.session ?? {}),
    causal: portable.notes === undefined ? undefined : parseCausalMetadata(portable.notes, portable.timeMs),
  };
  if (portable.kind !== undefined && !isImportable(sibling))
    throw invalidBody(
      `A value of kind "${portable.kind}" in an imported record has an invalid "body". Send the record as it was exported.`,
    );
  return sibling;
}

function isImportable(sibling: Sibling): boolean {
  try {
    checkInternalSibling(sibling);
    // A compressed value is rejected, because readers would decompress it without a limit on its size.
    return !isCompressed(sibling);
  } catch (error) {
    if (error instanceof MalformedBytes) return false;
    throw error;
  }
}

function checkTime(timeMs: number, maxMs = TIME_MS_MAX): number {
  if (!Number.isSafeInteger(timeMs) || timeMs < 0 || timeMs > maxMs)
    throw invalidBody(
      'A timestamp in an imported record is out of range. Timestamps must be whole milliseconds since 1970.',
    );
  return timeMs;
}

function parseBase64Body(text: string): Uint8Array {
  try {
    return Uint8Array.fromBase64(text);
  } catch {
    throw invalidBody(
      'A "body" or "stored" field in an imported record is not valid base64. Send the record as it was exported.',
    );
  }
}
