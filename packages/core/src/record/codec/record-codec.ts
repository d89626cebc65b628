// Binary codec for a record (a replica's state for one eventual key), with helpers that inspect an
// encoded record without fully decoding it.
//
// The layout is: a format byte, the version vector, the siblings, the ledger, and optionally the *changes*, which are
// the CRDT entries that partial updates add. Changes are stored in *pages*, each decoded only when it is needed.

import { ByteReader, ByteWriter, MalformedBytes } from '../../base/bytes.ts';
import { NO_SEQUENCE, type Sequence, type StoreId } from '../../base/ids.ts';
import { invariant } from '../../base/invariant.ts';
import { readCausalMetadata, skipCausalMetadata, writeCausalMetadata } from '../causality/causal-metadata-codec.ts';
import { dotText } from '../causality/dot.ts';
import { readTime, readVector, skipVector, writeTime, writeVector } from '../causality/vector-codec.ts';
import { covers, EMPTY_VECTOR, type VersionVector } from '../causality/version-vector.ts';
import { type CrdtEntry, neverToNull } from '../entries/crdt-entry.ts';
import { CrdtPage } from '../entries/crdt-page.ts';
import { CrdtTable, decodePageChanges } from '../entries/crdt-table.ts';
import {
  compareSiblings,
  EMPTY_RECORD,
  type LedgerEntry,
  type Sibling,
  type VersionedRecord,
} from '../entries/record.ts';
import { checkInternalSibling, LIFETIME, OVERWRITE, SUBTOTAL } from '../legacy/sibling-kinds.ts';
import { compareLedgerEntries } from '../merge/ledger.ts';
import { COMPRESSED } from '../values/compressed-value.ts';
import { latestExpiryMs } from '../view/key-parts.ts';

/**
 * The first byte of an encoded record. Disk and network use the same bytes, so replication sends records as they are stored. The
 * encoding is canonical: equal records have equal bytes.
 */
const RECORD_FORMAT = 1;
/** The first byte of a record that has changes (CRDT entries). Their pages follow the ledger. */
const FORMAT_WITH_CHANGES = 3;

const FLAG_TOMBSTONE = 1;
const FLAG_EXPIRES = 2;
const FLAG_SESSION = 4;
const FLAG_CAUSAL_METADATA = 128;
const TYPE_SHIFT = 3;
/**
 * Common content types, which are stored as their index in this list. Index 0 means that the type follows as text. The last four are
 * internal: one store's share of a counter, a value written over a counter, a new expiry time for other siblings, and
 * a compressed value.
 */
const KNOWN_TYPES = [
  '',
  'application/json',
  'application/octet-stream',
  'text/plain',
  'text/plain;charset=utf-8',
  SUBTOTAL,
  OVERWRITE,
  LIFETIME,
  COMPRESSED,
];
/** The index of the first internal type in `KNOWN_TYPES`. */
const FIRST_INTERNAL_TYPE = KNOWN_TYPES.indexOf(SUBTOTAL);
/** The index of the last internal type whose siblings affect the value or expiry time of other siblings. */
const LAST_COMBINING_TYPE = KNOWN_TYPES.indexOf(LIFETIME);

const writer = new ByteWriter();

/**
 * Encodes a record for disk and network. Rejects anything that `decodeRecord` would reject, because a
 * failed write is better than an unreadable record.
 * @throws RangeError if a time, sequence or text is out of range, or the vector does not include a dot
 */
export function encodeRecord(record: VersionedRecord): Uint8Array {
  invariant(
    record.ledger.length === 0 || !hasRepeatedDots(record.siblings, record.ledger),
    'a record has each write once',
  );
  writer.uint8(record.changes ? FORMAT_WITH_CHANGES : RECORD_FORMAT);
  const stores = writeVector(writer, record.vector);
  writer.varint(record.siblings.length);
  for (const sibling of record.siblings) writeSibling(sibling, stores);
  writer.varint(record.ledger.length);
  for (const entry of record.ledger) {
    writeSibling(entry.sibling, stores);
    writeTime(writer, entry.hiddenAtMs);
    writeTime(writer, entry.keepUntilMs);
  }
  if (record.changes) writeChanges(record.changes);
  return writer.take();
}

function writeChanges({ pages }: CrdtTable): void {
  if (pages.length === 0) writer.reject('a record has an empty table of CRDT entries');
  writer.varint(pages.length);
  for (const { bytes } of pages) writer.blob(bytes);
}

function readChanges(reader: ByteReader, vector: VersionVector): CrdtTable {
  const pages: CrdtPage[] = [];
  for (let remaining = reader.count(); remaining > 0; remaining--) pages.push(new CrdtPage(reader.blob()));
  const changes = new CrdtTable(pages);
  if (changes.isEmpty || !coversAll(vector, changes.keyLevelChanges))
    throw new MalformedBytes("a record's version vector does not cover its CRDT entries");
  return changes;
}

function coversAll(vector: VersionVector, changes: readonly CrdtEntry[]): boolean {
  return changes.every(({ dot }) => covers(vector, dot));
}

/** Reads the first byte of a record, and returns whether the record has changes. */
function readFormat(reader: ByteReader): boolean {
  const format = reader.uint8();
  if (format !== RECORD_FORMAT && format !== FORMAT_WITH_CHANGES)
    throw new MalformedBytes("a key's record has an unknown format");
  return format === FORMAT_WITH_CHANGES;
}

function typeIndexInFlags(flags: number): number {
  return (flags & ~FLAG_CAUSAL_METADATA) >> TYPE_SHIFT;
}

function writeSibling(sibling: Sibling, stores: readonly StoreId[]): void {
  const type = Math.max(0, KNOWN_TYPES.indexOf(sibling.contentType, 1));
  writer.uint8(
    (sibling.body === null ? FLAG_TOMBSTONE : 0) |
      (sibling.expiresAtMs === null ? 0 : FLAG_EXPIRES) |
      (sibling.session.size === 0 ? 0 : FLAG_SESSION) |
      (sibling.causal ? FLAG_CAUSAL_METADATA : 0) |
      (type << TYPE_SHIFT),
  );
  writer.varint(stores.indexOf(sibling.dot.store));
  writer.varint(sibling.dot.sequence);
  writeTime(writer, sibling.timeMs);
  if (sibling.causal) writeCausalMetadata(writer, sibling.causal, sibling.timeMs);
  if (type === 0) writer.shortText(sibling.contentType);
  if (sibling.expiresAtMs !== null) writeTime(writer, sibling.expiresAtMs);
  if (sibling.session.size > 0) writeVector(writer, sibling.session);
  if (sibling.body !== null) writer.blob(sibling.body);
}

/**
 * Reads and checks a record. Its bodies are views on `bytes`, not copies. The changes of fields are decoded and checked only when they are
 * used.
 * @throws MalformedBytes unless `encodeRecord` could have written `bytes`
 */
export function decodeRecord(bytes: Uint8Array): VersionedRecord {
  const reader = new ByteReader(bytes);
  const hasChanges = readFormat(reader);
  const vector = readVector(reader);
  const siblings = new Array<Sibling>(reader.count());
  for (let at = 0; at < siblings.length; at++) {
    const sibling = readSibling(reader, vector);
    if (at > 0 && compareSiblings(siblings[at - 1] as Sibling, sibling) >= 0)
      throw new MalformedBytes("a key's concurrent values are not sorted");
    siblings[at] = sibling;
  }
  const ledger = readLedger(reader, vector);
  const changes = hasChanges ? readChanges(reader, vector) : undefined;
  if (!reader.isAtEnd) throw new MalformedBytes("there are extra bytes after a key's record");
  if (siblings.length + ledger.length > 1 && hasRepeatedDots(siblings, ledger))
    throw new MalformedBytes("a key's record contains the same write twice");
  return changes ? { vector, siblings, ledger, changes } : { vector, siblings, ledger };
}

/** Reads the ledger, and checks that it is sorted. */
function readLedger(reader: ByteReader, vector: VersionVector): readonly LedgerEntry[] {
  const count = reader.count();
  if (count === 0) return EMPTY_RECORD.ledger;
  const ledger: LedgerEntry[] = [];
  while (ledger.length < count) {
    const entry = { sibling: readSibling(reader, vector), hiddenAtMs: readTime(reader), keepUntilMs: readTime(reader) };
    const last = ledger.at(-1);
    if (last && compareLedgerEntries(last, entry) >= 0)
      throw new MalformedBytes("a key's list of values that lost a conflict is not sorted");
    ledger.push(entry);
  }
  return ledger;
}

/**
 * Like `decodeRecord`, but also decodes all changes, and so detects corruption in any of them.
 * @throws MalformedBytes
 */
export function decodeRecordEagerly(bytes: Uint8Array): VersionedRecord {
  const record = decodeRecord(bytes);
  if (record.changes && !coversAll(record.vector, decodePageChanges(record.changes.pages)))
    throw new MalformedBytes("a record's version vector does not cover its CRDT entries");
  return record;
}

/** Whether a record has the same dot twice. Checking the sort order is not enough, because the two entries may differ in time. */
function hasRepeatedDots(siblings: readonly Sibling[], ledger: readonly LedgerEntry[]): boolean {
  const dots = new Set<string>();
  for (const { dot } of siblings) dots.add(dotText(dot));
  for (const { sibling } of ledger) dots.add(dotText(sibling.dot));
  return dots.size < siblings.length + ledger.length;
}

/** A sibling identifies its store by the store's index in the record's vector. */
function storeAt(vector: VersionVector, storeIndex: number): StoreId | undefined {
  let at = 0;
  for (const store of vector.keys()) if (at++ === storeIndex) return store;
  return undefined;
}

function readSibling(reader: ByteReader, vector: VersionVector): Sibling {
  const flags = reader.uint8();
  const type = KNOWN_TYPES[typeIndexInFlags(flags)];
  const store = storeAt(vector, reader.varint());
  const sequence = reader.varint() as Sequence;
  if (type === undefined || store === undefined)
    throw new MalformedBytes('a stored value has an unknown content type or store id');
  if (sequence === 0 || (vector.get(store) as Sequence) < sequence)
    throw new MalformedBytes("a record's version vector does not cover one of its values");
  const timeMs = readTime(reader);
  const causal = flags & FLAG_CAUSAL_METADATA ? readCausalMetadata(reader, timeMs) : undefined;
  const contentType = type === '' ? reader.shortText() : type;
  if (type === '' && KNOWN_TYPES.indexOf(contentType, 1) > 0)
    throw new MalformedBytes('a common content type is encoded as text instead of as its index');
  const expiresAtMs = flags & FLAG_EXPIRES ? readTime(reader) : null;
  const session = flags & FLAG_SESSION ? readVector(reader) : EMPTY_VECTOR;
  if (flags & FLAG_SESSION && session.size === 0)
    throw new MalformedBytes('a stored value is flagged as having a session token, but the token is empty');
  const body = flags & FLAG_TOMBSTONE ? null : reader.blob();
  const sibling = { dot: { store, sequence }, timeMs, body, contentType, expiresAtMs, session, causal };
  if (typeIndexInFlags(flags) >= FIRST_INTERNAL_TYPE) checkInternalSibling(sibling);
  return sibling;
}

/**
 * Reads one entry of a record's vector, which is all that replication needs to decide whether to send the record.
 * @throws MalformedBytes
 */
export function decodeSequence(bytes: Uint8Array, store: StoreId): Sequence {
  const reader = new ByteReader(bytes);
  readFormat(reader);
  for (let remaining = reader.count(); remaining > 0; remaining--) {
    const isOfStore = reader.shortText() === store;
    const sequence = reader.varint() as Sequence;
    if (isOfStore) return sequence;
  }
  return NO_SEQUENCE;
}

/** Reads only the vector of a record. */
export function decodeVector(bytes: Uint8Array): VersionVector {
  const reader = new ByteReader(bytes);
  readFormat(reader);
  return readVector(reader);
}

/**
 * The time from which the record is dead: no value can be read any more, and no entry of its ledger restored. It is 0
 * if the record has only tombstones, and `undefined` if it has a value that never expires.
 * This skips bodies and does not validate the record, so it is much faster than `decodeRecord`.
 *
 * @throws MalformedBytes if the bytes end too early
 */
export function readRecordDeadAtMs(bytes: Uint8Array): number | undefined {
  const reader = new ByteReader(bytes);
  if (bytes[0] === FORMAT_WITH_CHANGES) return computeDeadAtMs(decodeRecord(bytes));
  if (reader.uint8() !== RECORD_FORMAT) return undefined;
  skipVector(reader);
  let deadFromMs = 0;
  for (let remaining = reader.count(); remaining > 0; remaining--) {
    // Counter siblings and `LIFETIME` siblings affect other siblings, so a record with one must be decoded in full.
    // A `LIFETIME` can give a TTL to a value that never expired. The early return below for such a value is still safe:
    // siblings are stored newest first, so the loop meets the `LIFETIME` before the value.
    const type = typeIndexInFlags(bytes[reader.offset] as number);
    if (type >= FIRST_INTERNAL_TYPE && type <= LAST_COMBINING_TYPE) return computeDeadAtMs(decodeRecord(bytes));
    const untilMs = skipSibling(reader);
    if (untilMs === undefined) return undefined;
    deadFromMs = Math.max(deadFromMs, untilMs);
  }
  for (let remaining = reader.count(); remaining > 0; remaining--) {
    skipSibling(reader);
    reader.varint(); // hidden at
    deadFromMs = Math.max(deadFromMs, reader.varint());
  }
  return deadFromMs;
}

/**
 * A quick test, much faster than `decodeRecord`, of whether a record may hold compressed values or internal siblings for counters or expiry
 * times. If it returns `false`, the record has only tombstones and values as clients sent them.
 * @throws MalformedBytes
 */
export function mayHaveInternalTypes(bytes: Uint8Array): boolean {
  const reader = new ByteReader(bytes);
  reader.uint8();
  skipVector(reader);
  for (let remaining = reader.count(); remaining > 0; remaining--) {
    if (typeIndexInFlags(bytes[reader.offset] as number) >= FIRST_INTERNAL_TYPE) return true;
    skipSibling(reader);
  }
  // Few records have a ledger, so return `true` for any ledger instead of reading it.
  return reader.count() > 0;
}

/** Like `readRecordDeadAtMs`, for a decoded record. It also accounts for changes and internal siblings. */
function computeDeadAtMs(record: VersionedRecord): number | undefined {
  // `latestExpiryMs` returns infinity if a value never expires, and `neverToNull` turns infinity into `null`.
  return (
    neverToNull(Math.max(latestExpiryMs(record), ...record.ledger.map(({ keepUntilMs }) => keepUntilMs))) ?? undefined
  );
}

/**
 * Adds to the session token `seen` what a client sees by reading this record: its version vector, and the session tokens stored with its
 * siblings and changes. The result equals that of `tokenAfterRead`, but a record without changes is not decoded.
 *
 * @throws MalformedBytes
 */
export function addRecordToSession(seen: Map<StoreId, Sequence>, bytes: Uint8Array): void {
  const reader = new ByteReader(bytes);
  const hasChanges = readFormat(reader);
  readAndJoinVector(seen, reader);
  for (let remaining = reader.count(); remaining > 0; remaining--) skipSibling(reader, seen);
  if (!hasChanges) return;
  for (const change of decodeRecord(bytes).changes?.keyLevelChanges ?? [])
    for (const [store, sequence] of 'session' in change ? change.session : [])
      if (sequence > (seen.get(store) ?? 0)) seen.set(store, sequence);
}

/** Joins the next vector into `seen`. @throws MalformedBytes */
export function readAndJoinVector(seen: Map<StoreId, Sequence>, reader: ByteReader): void {
  for (let remaining = reader.count(); remaining > 0; remaining--) {
    const store = reader.shortText() as StoreId;
    const sequence = reader.varint() as Sequence;
    if (sequence > (seen.get(store) ?? 0)) seen.set(store, sequence);
  }
}

/**
 * Skips a sibling, and returns until when it can be read: 0 for a tombstone, `undefined` for a value that never expires. If
 * `seen` is given, the session token of the sibling's writer is joined into it.
 */
function skipSibling(reader: ByteReader, seen?: Map<StoreId, Sequence>): number | undefined {
  const flags = reader.uint8();
  reader.varint(); // store
  reader.varint(); // sequence
  const timeMs = reader.varint();
  if (flags & FLAG_CAUSAL_METADATA) skipCausalMetadata(reader, timeMs);
  if (typeIndexInFlags(flags) === 0) reader.skipTextUnchecked();
  const expiresAtMs = flags & FLAG_EXPIRES ? reader.varint() : undefined;
  if (flags & FLAG_SESSION) {
    if (seen) readAndJoinVector(seen, reader);
    else skipVector(reader);
  }
  if (flags & FLAG_TOMBSTONE) return 0;
  reader.skipBlob();
  return expiresAtMs;
}

/** Whether at `wallMs` the record has neither a readable value nor a ledger entry that can be restored. */
export function isDeadAt(record: VersionedRecord, wallMs: number): boolean {
  return (computeDeadAtMs(record) ?? Number.POSITIVE_INFINITY) <= wallMs;
}
