import { ByteReader, type ByteWriter, MalformedBytes } from '../../base/bytes.ts';
import type { Sequence, StoreId } from '../../base/ids.ts';
import { readTime, readVector, writeTime, writeVector } from '../../record/causality/vector-codec.ts';
import { EMPTY_VECTOR, type VersionVector } from '../../record/causality/version-vector.ts';
import { readAndJoinVector } from '../../record/codec/record-codec.ts';
import { COMPRESSED, checkCompressed } from '../../record/values/compressed-value.ts';
import { PROPOSAL_ID_KEEP_VERSIONS, REQUEST_ID_LENGTH_MAX, REQUESTS_MAX } from '../paxos/applied-requests.ts';
import type { AppliedRequest, Markers, RegisterValue } from '../paxos/register.ts';
import { hasMarkers, NO_MARKERS, withMarkers } from '../transactions/markers.ts';
import { advanceToIntentValue, beginsWithIntent, readMarkers, skipMarkers, writeMarkers } from './markers-codec.ts';

/**
 * The binary format of a register's value, which the format number in register-codec.ts covers too. The fields, with
 * optional ones in brackets: flags, version, writer (the proposing store), time, content type, [expiry],
 * [session token], [client writes], [requests], [body], [transaction markers].
 *
 * Two of these fields let the register recognize retries:
 * - `requests` lists the recently applied requests, each under a hash of its idempotency key, or else under an id from
 *   its proposer. Only an entry with an idempotency key can name its writer, and those of earlier releases do not.
 * - `clientWrites` has the results of recent writes without an idempotency key. It is an opaque blob here.
 *
 * `readValue` decodes everything. Most callers need less, so the other functions validate a value without decoding it,
 * or pick out single fields. In their comments, "the next value" is the encoded value at the reader's position.
 */

/** The first byte of `null`, the value of a register that was never written. Other values set the bit `VALUE`. */
const VALUE_NONE = 0;
const VALUE = 1;
const FLAG_TOMBSTONE = 2;
const FLAG_EXPIRES = 4;
const FLAG_SESSION = 8;
/** Set if the list `requests` follows. It may be preceded by `clientWrites`. */
const FLAG_REQUESTS = 16;
/** Set if the value is compressed. Its content type is then written as an empty string. */
const FLAG_COMPRESSED = 32;
/**
 * Set if transaction *markers* follow the body: an intent (a provisional write), or commit markers (proof that a
 * transaction has committed).
 */
const FLAG_MARKERS = 64;
/** Set once the key has been in a transaction. */
const FLAG_TRANSACTED = 128;

/**
 * No flag bit is left for `clientWrites`, so this byte precedes it. Without `clientWrites`, the number of requests is
 * at this position instead, and is then never 0.
 */
const CLIENT_WRITES = 0;

/** Set if the request had an idempotency key. */
const REQUEST_HAS_KEY = 1;
/** Set if the key had a live value before the request. */
const REQUEST_EXISTED = 2;
/**
 * Set on the request that wrote the value itself. Its version, time, expiry and writer are those of the value, so they
 * are not encoded again.
 */
const REQUEST_WROTE_VALUE = 4;
const REQUEST_EXPIRES = 8;
const REQUEST_WRITER = 16;
/** Set if the request was an increment, whose result follows its id. */
const REQUEST_HAS_COUNTER = 32;
/** Set if a transaction's results (`answer`) follow the id, as in the register that stores them for a retry. */
const REQUEST_HAS_RESULT = 64;
/** The flags that say that a request's expiry or writer is encoded. Neither may be set with `REQUEST_WROTE_VALUE`. */
const EARLIER_REQUEST_FLAGS = REQUEST_EXPIRES | REQUEST_WRITER;
const REQUEST_FLAGS =
  REQUEST_HAS_KEY |
  REQUEST_EXISTED |
  REQUEST_WROTE_VALUE |
  REQUEST_EXPIRES |
  REQUEST_WRITER |
  REQUEST_HAS_COUNTER |
  REQUEST_HAS_RESULT;

/** Up to this many requests are checked for duplicate ids by comparing every pair. */
const FEW_REQUESTS = 4;
/**
 * The maximum length of `requests`: up to `REQUESTS_MAX` entries with an idempotency key, and at most one other entry
 * for each of the last `PROPOSAL_ID_KEEP_VERSIONS` versions.
 */
const REQUEST_LIST_MAX = REQUESTS_MAX + PROPOSAL_ID_KEEP_VERSIONS;
/** Scratch space for `skipRequests`: a hash table of the ids skipped so far, with two slots per request. */
const skippedIds = new Int32Array(2 * REQUEST_LIST_MAX);

/** The fields that can be read without decoding `requests`, which only writes need. */
type ValueWithoutRequests = Omit<RegisterValue, 'requests' | 'clientWrites' | 'markers'>;

/**
 * A value that is decoded when one of its fields is first read. An acceptor stores and sends values, but compares only
 * their ballots, so it never has to decode them.
 */
export class EncodedValue implements RegisterValue {
  /** The encoded value, as `writeValue` writes it. These bytes have already been validated. */
  readonly bytes: Uint8Array;
  #decoded: RegisterValue | undefined;
  #withoutRequests: ValueWithoutRequests | undefined;

  constructor(bytes: Uint8Array, decoded?: RegisterValue) {
    this.bytes = bytes;
    this.#decoded = decoded;
  }

  /** The value as a plain object. */
  get decoded(): RegisterValue {
    this.#decoded ??= readValue(new ByteReader(this.bytes)) as RegisterValue;
    return this.#decoded;
  }

  get #fields(): ValueWithoutRequests {
    this.#withoutRequests ??= this.#decoded ?? readValueWithoutRequests(new ByteReader(this.bytes));
    return this.#withoutRequests;
  }

  get #flags(): number {
    return this.bytes[0] as number;
  }

  get version(): number {
    return this.#fields.version;
  }

  get writer(): StoreId {
    return this.#fields.writer;
  }

  get timeMs(): number {
    return this.#fields.timeMs;
  }

  get body(): Uint8Array | null {
    return this.#flags & FLAG_TOMBSTONE ? null : this.#fields.body;
  }

  get contentType(): string {
    return this.#fields.contentType;
  }

  get expiresAtMs(): number | null {
    return this.#flags & FLAG_EXPIRES ? this.#fields.expiresAtMs : null;
  }

  get session(): VersionVector {
    return this.#fields.session;
  }

  get requests(): readonly AppliedRequest[] {
    return this.decoded.requests;
  }

  get clientWrites(): Uint8Array | undefined {
    return this.decoded.clientWrites;
  }

  get markers(): Markers | undefined {
    const flags = this.#flags;
    if (flags & FLAG_MARKERS) return this.decoded.markers;
    return flags & FLAG_TRANSACTED ? NO_MARKERS : undefined;
  }
}

/** @throws RangeError if `readValue` would reject the value */
export function writeValue(writer: ByteWriter, value: RegisterValue | null): void {
  if (value === null) {
    writer.uint8(VALUE_NONE);
    return;
  }
  if (value instanceof EncodedValue) {
    writer.raw(value.bytes);
    return;
  }
  const { version, timeMs, body, contentType, expiresAtMs, session, requests, clientWrites, markers } = value;
  const flags =
    VALUE |
    (body === null ? FLAG_TOMBSTONE : 0) |
    (expiresAtMs === null ? 0 : FLAG_EXPIRES) |
    (session.size === 0 ? 0 : FLAG_SESSION) |
    (requests.length === 0 && !clientWrites ? 0 : FLAG_REQUESTS) |
    (contentType === COMPRESSED ? FLAG_COMPRESSED : 0) |
    (markers ? FLAG_TRANSACTED : 0) |
    (hasMarkers(value) ? FLAG_MARKERS : 0);
  if (!hasValidIdentity(flags, version, value.writer !== ''))
    writer.reject('a Paxos value lacks its version or the id of the store that wrote it');
  writer.uint8(flags);
  writer.varint(version);
  writer.shortText(value.writer);
  writeTime(writer, timeMs);
  writer.shortText(contentType === COMPRESSED ? '' : contentType);
  if (expiresAtMs !== null) writeTime(writer, expiresAtMs);
  if (session.size > 0) writeVector(writer, session);
  if (clientWrites) {
    writer.uint8(CLIENT_WRITES);
    writer.blob(clientWrites);
  }
  if (flags & FLAG_REQUESTS) writeRequests(writer, value);
  if (body !== null) writer.blob(body);
  if (flags & FLAG_MARKERS) writeMarkers(writer, markers as Markers, writeIntentValue);
}

/** Writes the value inside an intent, which replaces the key's value if the transaction commits. */
function writeIntentValue(writer: ByteWriter, next: RegisterValue): void {
  if (next.markers) writer.reject("a transaction's provisional write contains nested transaction metadata");
  writeValue(writer, next);
}

function readIntentValue(reader: ByteReader): RegisterValue {
  checkKindOfIntentValue(reader);
  return readValue(reader) as RegisterValue;
}

function skipIntentValue(reader: ByteReader): void {
  checkKindOfIntentValue(reader);
  skipOrReadValue(reader);
}

/** The value inside an intent must not be `null`, nor have the two highest flags, which concern transactions. */
function checkKindOfIntentValue(reader: ByteReader): void {
  const flags = reader.peek();
  if (flags === VALUE_NONE || flags >= FLAG_MARKERS)
    throw new MalformedBytes("a transaction's provisional write has an unknown value type");
}

function isKnownKind(flags: number): boolean {
  return (flags & VALUE) !== 0 && (flags & (FLAG_MARKERS | FLAG_TRANSACTED)) !== FLAG_MARKERS;
}

/**
 * Every value has a version and a writer, except for the placeholder tombstone that a transaction stores for a new key.
 */
function hasValidIdentity(flags: number, version: number, hasWriter: boolean): boolean {
  if (hasWriter) return version > 0;
  return (flags & ~FLAG_MARKERS) === (VALUE | FLAG_TOMBSTONE | FLAG_TRANSACTED);
}

function writeRequests(writer: ByteWriter, value: RegisterValue): void {
  const { requests } = value;
  const problem = findRequestListProblem(value);
  if (problem) writer.reject(problem);
  writer.varint(requests.length);
  let previousWriter = value.writer;
  for (const request of requests) {
    const { id, hasIdempotencyKey, version, timeMs, expiresAtMs, existed, writer: requestsWriter, counter } = request;
    const wroteValue = version === value.version;
    writer.uint8(
      (hasIdempotencyKey ? REQUEST_HAS_KEY : 0) |
        (existed ? REQUEST_EXISTED : 0) |
        (wroteValue ? REQUEST_WROTE_VALUE : 0) |
        (wroteValue || expiresAtMs === null ? 0 : REQUEST_EXPIRES) |
        (wroteValue || requestsWriter === null ? 0 : REQUEST_WRITER) |
        (counter === undefined ? 0 : REQUEST_HAS_COUNTER) |
        (request.answer ? REQUEST_HAS_RESULT : 0),
    );
    writer.shortText(id);
    if (counter !== undefined) writer.shortText(counter);
    if (request.answer) writer.blob(request.answer);
    if (wroteValue) continue;
    writer.varint(version);
    writeTime(writer, timeMs);
    if (expiresAtMs !== null) writeTime(writer, expiresAtMs);
    if (requestsWriter === null) continue;
    // Most requests have the same writer as the previous one, and an empty string stands for that.
    writer.shortText(requestsWriter === previousWriter ? '' : requestsWriter);
    previousWriter = requestsWriter;
  }
}

/** Returns the reason why a value's list of recently applied requests is invalid, or `undefined` if it is valid. */
function findRequestListProblem({ requests, version, writer, timeMs, expiresAtMs }: RegisterValue): string | undefined {
  if (requests.length > REQUEST_LIST_MAX) return "a key's request deduplication list is too long";
  let previousVersion = 0;
  for (const request of requests) {
    const { id } = request;
    if (id === '' || id.length > REQUEST_ID_LENGTH_MAX)
      return "an id in a key's request deduplication list is empty or too long";
    if (request.version <= previousVersion || request.version > version)
      return "a key's request deduplication list is not sorted by version";
    if (request.version === version && (request.timeMs !== timeMs || request.expiresAtMs !== expiresAtMs))
      return "a value's timestamp or expiry differs from that of the request that wrote it";
    if (request.writer === '' || (request.writer !== null && !request.hasIdempotencyKey))
      return "an entry in a key's request deduplication list has an invalid store id";
    if (request.counter === '' || (request.counter !== undefined && !request.hasIdempotencyKey))
      return "an entry in a key's request deduplication list has an invalid counter value";
    if (request.version === version && request.hasIdempotencyKey && request.writer !== writer)
      return "a value's store id differs from that of the request that wrote it";
    previousVersion = request.version;
  }
  return hasDuplicateIds(requests) ? "a key's request deduplication list has the same id twice" : undefined;
}

function hasDuplicateIds(requests: readonly AppliedRequest[]): boolean {
  if (requests.length > FEW_REQUESTS) return new Set(requests.map(({ id }) => id)).size < requests.length;
  for (let at = 1; at < requests.length; at++) {
    const { id } = requests[at] as AppliedRequest;
    for (let earlierAt = 0; earlierAt < at; earlierAt++)
      if ((requests[earlierAt] as AppliedRequest).id === id) return true;
  }
  return false;
}

/** @throws MalformedBytes unless `writeValue` could have written the bytes */
export function readValue(reader: ByteReader): RegisterValue | null {
  const flags = reader.uint8();
  if (flags === VALUE_NONE) return null;
  if (!isKnownKind(flags)) throw new MalformedBytes('a Paxos value has an unknown type');
  const head = readHead(reader, flags);
  const clientWrites = flags & FLAG_REQUESTS && consumeClientWritesTag(reader) ? reader.blob() : undefined;
  const requests = flags & FLAG_REQUESTS ? readRequests(reader, head) : [];
  const { version, writer, timeMs, contentType, expiresAtMs, session } = head;
  const value = {
    version,
    writer,
    timeMs,
    body: readBody(reader, flags),
    contentType,
    expiresAtMs,
    session,
    requests,
    clientWrites,
  };
  checkCompressed(value);
  const problem = flags & FLAG_REQUESTS ? findRequestListProblem(value) : undefined;
  if (problem) throw new MalformedBytes(problem);
  if (!(flags & FLAG_TRANSACTED)) return value;
  return withMarkers(value, flags & FLAG_MARKERS ? readMarkers(reader, readIntentValue) : NO_MARKERS);
}

/** Reads a value without its list of recently applied requests. The bytes must have been validated before. */
export function readValueWithoutRequests(reader: ByteReader): ValueWithoutRequests {
  const flags = reader.uint8();
  const { version, writer, timeMs, contentType, expiresAtMs, session } = readHead(reader, flags);
  if (flags & FLAG_REQUESTS) skipRequestsUnchecked(reader);
  return { version, writer, timeMs, body: readBody(reader, flags), contentType, expiresAtMs, session };
}

/** Advances the reader from the start of a value to its markers, without validating the bytes. */
function advanceToMarkers(reader: ByteReader): void {
  const flags = reader.uint8();
  advanceToSession(reader, flags);
  if (flags & FLAG_SESSION) readVector(reader);
  if (flags & FLAG_REQUESTS) skipRequestsUnchecked(reader);
  if (!(flags & FLAG_TOMBSTONE)) reader.skipBlob();
}

/** Skips to the session token, and returns the value's timestamp. */
function advanceToSession(reader: ByteReader, flags: number): number {
  reader.varint(); // version
  reader.skipTextUnchecked(); // writer
  const timeMs = reader.varint();
  reader.skipTextUnchecked(); // content type
  if (flags & FLAG_EXPIRES) reader.varint();
  return timeMs;
}

function readHead(reader: ByteReader, flags: number): Omit<ValueWithoutRequests, 'body'> {
  const version = reader.varint();
  const writer = reader.shortText() as StoreId;
  if (!hasValidIdentity(flags, version, writer !== ''))
    throw new MalformedBytes('a Paxos value lacks its version or the id of the store that wrote it');
  const timeMs = readTime(reader);
  const type = reader.shortText();
  if (flags & FLAG_COMPRESSED && type !== '')
    throw new MalformedBytes('a compressed Paxos value has an unexpected content type field');
  const contentType = flags & FLAG_COMPRESSED ? COMPRESSED : type;
  const expiresAtMs = flags & FLAG_EXPIRES ? readTime(reader) : null;
  const session = flags & FLAG_SESSION ? readVector(reader) : EMPTY_VECTOR;
  if (flags & FLAG_SESSION && session.size === 0)
    throw new MalformedBytes('a Paxos value is flagged as having a session token, but the token is empty');
  return { version, writer, timeMs, contentType, expiresAtMs, session };
}

function readBody(reader: ByteReader, flags: number): Uint8Array | null {
  return flags & FLAG_TOMBSTONE ? null : reader.blob();
}

/** Reads and checks a value without decoding it. @throws MalformedBytes */
export function readEncodedValue(reader: ByteReader): EncodedValue | null {
  const from = reader.offset;
  if (reader.uint8() === VALUE_NONE) return null;
  reader.rewind(from);
  const decoded = skipOrReadValue(reader);
  return new EncodedValue(reader.bytesSince(from), decoded);
}

/**
 * Whether the next value is `null`, or a tombstone without markers. Does not move the reader.
 * @throws MalformedBytes
 */
export function peekIsAbsent(reader: ByteReader): boolean {
  const flags = reader.peek();
  return flags === VALUE_NONE || (flags & (FLAG_TOMBSTONE | FLAG_MARKERS)) === FLAG_TOMBSTONE;
}

/** Whether the next value has an intent or a commit marker. Does not move the reader. @throws MalformedBytes */
export function peekHasMarkers(reader: ByteReader): boolean {
  return (reader.peek() & FLAG_MARKERS) !== 0;
}

/** Whether the next value has an intent. May move the reader. Does not decode the markers. @throws MalformedBytes */
export function readHasIntent(reader: ByteReader): boolean {
  if (!peekHasMarkers(reader)) return false;
  advanceToMarkers(reader);
  return beginsWithIntent(reader);
}

/**
 * If the next value has an intent that writes the key, advances to the value inside the intent. Otherwise does not move
 * the reader.
 * @throws MalformedBytes
 */
export function skipToIntentValueIfAny(reader: ByteReader): void {
  if (!peekHasMarkers(reader)) return;
  const from = reader.offset;
  advanceToMarkers(reader);
  if (!advanceToIntentValue(reader)) reader.rewind(from);
}

/** Whether the next value is neither `null` nor a tombstone. Does not move the reader. @throws MalformedBytes */
export function peekHasBody(reader: ByteReader): boolean {
  return (reader.peek() & (VALUE | FLAG_TOMBSTONE)) === VALUE;
}

/**
 * Validates and skips a value, and returns the expiry time of its body: 0 if there is no body, and infinity if the body
 * never expires.
 * @throws MalformedBytes
 */
export function readExpiry(reader: ByteReader): number {
  if (peekHasBody(reader)) return readEncodedValue(reader)?.expiresAtMs ?? Number.POSITIVE_INFINITY;
  skipValue(reader);
  return 0;
}

/**
 * Whether the next value belongs to a key that has been in a transaction. Does not move the reader.
 * @throws MalformedBytes
 */
export function peekWasInTransaction(reader: ByteReader): boolean {
  return (reader.peek() & FLAG_TRANSACTED) !== 0;
}

/** Whether the next value is compressed. Does not move the reader. @throws MalformedBytes */
export function peekIsCompressed(reader: ByteReader): boolean {
  return (reader.peek() & FLAG_COMPRESSED) !== 0;
}

/**
 * Whether the next value has a body that never expires. Does not move the reader.
 * @throws MalformedBytes
 */
export function peekNeverExpires(reader: ByteReader): boolean {
  return (reader.peek() & (VALUE | FLAG_TOMBSTONE | FLAG_EXPIRES)) === VALUE;
}

/** Merges the writer's session token, stored in the next value, into `sessionToken`. @throws MalformedBytes */
export function mergeValueSessionInto(sessionToken: Map<StoreId, Sequence>, reader: ByteReader): void {
  const flags = reader.uint8();
  if (!(flags & FLAG_SESSION)) return;
  advanceToSession(reader, flags);
  readAndJoinVector(sessionToken, reader);
}

/** Checks and skips a value. @throws MalformedBytes */
export function skipValue(reader: ByteReader): void {
  const from = reader.offset;
  if (reader.uint8() === VALUE_NONE) return;
  reader.rewind(from);
  skipOrReadValue(reader);
}

/** Checks and skips a value. Returns it if the check had to decode it. */
function skipOrReadValue(reader: ByteReader): RegisterValue | undefined {
  const from = reader.offset;
  const flags = reader.uint8();
  if (!isKnownKind(flags)) throw new MalformedBytes('a Paxos value has an unknown type');
  const version = reader.varint();
  const writerHash = reader.hashText();
  if (!hasValidIdentity(flags, version, writerHash !== 0))
    throw new MalformedBytes('a Paxos value lacks its version or the id of the store that wrote it');
  readTime(reader);
  reader.skipText();
  if (flags & FLAG_EXPIRES) readTime(reader);
  if (flags & FLAG_SESSION && readVector(reader).size === 0)
    throw new MalformedBytes('a Paxos value is flagged as having a session token, but the token is empty');
  if (flags & FLAG_COMPRESSED || (flags & FLAG_REQUESTS && !skipRequests(reader, version, writerHash))) {
    reader.rewind(from);
    return readValue(reader) as RegisterValue;
  }
  if (!(flags & FLAG_TOMBSTONE)) reader.skipBlob();
  if (flags & FLAG_MARKERS) skipMarkers(reader, skipIntentValue);
  return undefined;
}

/**
 * Validates and skips `requests` without decoding it, by comparing hashes instead of strings. An empty string has the
 * hash 0. Hashes can collide, so `false` means only that the list may be invalid. The caller must then rewind and
 * decode the value with `readValue`, whose checks are exact.
 * @throws MalformedBytes
 */
function skipRequests(reader: ByteReader, valuesVersion: number, writerHash: number): boolean {
  if (consumeClientWritesTag(reader)) reader.skipBlob();
  const count = reader.varint();
  if (count === 0 || count > REQUEST_LIST_MAX || writerHash === 0) return false;
  for (let slot = 0; slot < 2 * count; slot++) skippedIds[slot] = 0;
  for (let left = count, previousVersion = 0, previousWriter = writerHash; left > 0; left--) {
    const flags = reader.uint8();
    const wroteValue = (flags & REQUEST_WROTE_VALUE) !== 0;
    if (flags > REQUEST_FLAGS || (wroteValue && flags & EARLIER_REQUEST_FLAGS)) return false;
    if (flags & (REQUEST_WRITER | REQUEST_HAS_COUNTER) && !(flags & REQUEST_HAS_KEY)) return false;
    if (!skipId(reader, 2 * count) || (flags & REQUEST_HAS_COUNTER && reader.skipText() === 0)) return false;
    if (flags & REQUEST_HAS_RESULT) reader.skipBlob();
    const version = wroteValue ? valuesVersion : reader.varint();
    if (version <= previousVersion || version > valuesVersion || (version === valuesVersion && !wroteValue))
      return false;
    previousVersion = version;
    if (wroteValue) continue;
    readTime(reader);
    if (flags & REQUEST_EXPIRES) readTime(reader);
    const writer = flags & REQUEST_WRITER ? reader.hashText() : 0;
    if (writer === previousWriter) return false;
    previousWriter = writer || previousWriter;
  }
  return true;
}

/**
 * Skips a request id, and adds its hash to the first `slots` slots of `skippedIds`. Returns `false` if the id is
 * invalid, or its hash is there already.
 */
function skipId(reader: ByteReader, slots: number): boolean {
  const from = reader.offset + 1;
  const hash = reader.hashText();
  if (hash === 0 || reader.offset - from > REQUEST_ID_LENGTH_MAX) return false;
  let slot = (hash >>> 1) % slots;
  for (; skippedIds[slot] !== 0; slot = (slot + 1) % slots) if (skippedIds[slot] === hash) return false;
  skippedIds[slot] = hash;
  return true;
}

/** Adds one request to a total. `resultBytes` is `undefined` if the request has no stored result. */
export type RequestFold = (
  total: number,
  hasIdempotencyKey: boolean,
  timeMs: number,
  resultBytes: number | undefined,
) => number;

/**
 * Computes a total, starting from 0, over the requests of the next value. Neither decodes nor checks them.
 * @throws MalformedBytes
 */
export function foldRequests(reader: ByteReader, fold: RequestFold): number {
  const flags = reader.uint8();
  if (!(flags & FLAG_REQUESTS)) return 0;
  const timeMs = advanceToSession(reader, flags);
  if (flags & FLAG_SESSION) readVector(reader);
  return skipRequestsUnchecked(reader, fold, timeMs);
}

/** The `clientWrites` of the next value. Does not move the reader. @throws MalformedBytes */
export function peekClientWrites(reader: ByteReader): Uint8Array | undefined {
  if (!(reader.peek() & FLAG_REQUESTS)) return undefined;
  const from = reader.offset;
  const flags = reader.uint8();
  advanceToSession(reader, flags);
  if (flags & FLAG_SESSION) readVector(reader);
  const clientWrites = consumeClientWritesTag(reader) ? reader.blob() : undefined;
  reader.rewind(from);
  return clientWrites;
}

function consumeClientWritesTag(reader: ByteReader): boolean {
  if (reader.peek() !== CLIENT_WRITES) return false;
  reader.uint8();
  return true;
}

/** Skips a list of requests without checking it. Returns the total of `fold`, if that is given. */
function skipRequestsUnchecked(reader: ByteReader, fold?: RequestFold, valuesTimeMs = 0): number {
  if (consumeClientWritesTag(reader)) reader.skipBlob();
  let total = 0;
  for (let left = reader.count(); left > 0; left--) {
    const flags = reader.uint8();
    reader.skipTextUnchecked(); // id
    if (flags & REQUEST_HAS_COUNTER) reader.skipTextUnchecked();
    const resultBytes = flags & REQUEST_HAS_RESULT ? reader.skipBlob() : undefined;
    let timeMs = valuesTimeMs;
    if (!(flags & REQUEST_WROTE_VALUE)) {
      reader.varint(); // version
      timeMs = reader.varint();
      if (flags & REQUEST_EXPIRES) reader.varint();
      if (flags & REQUEST_WRITER) reader.skipTextUnchecked();
    }
    if (fold) total = fold(total, (flags & REQUEST_HAS_KEY) !== 0, timeMs, resultBytes);
  }
  return total;
}

function readRequests(
  reader: ByteReader,
  value: Pick<RegisterValue, 'version' | 'writer' | 'timeMs' | 'expiresAtMs'>,
): readonly AppliedRequest[] {
  const count = reader.count();
  if (count > REQUEST_LIST_MAX) throw new MalformedBytes("a key's request deduplication list is too long");
  const requests = new Array<AppliedRequest>(count);
  let previousWriter = value.writer;
  for (let at = 0; at < count; at++) {
    const flags = reader.uint8();
    const wroteValue = (flags & REQUEST_WROTE_VALUE) !== 0;
    if (flags > REQUEST_FLAGS || (wroteValue && flags & EARLIER_REQUEST_FLAGS))
      throw new MalformedBytes("an entry in a key's request deduplication list has unknown flags");
    const id = reader.shortText();
    const hasIdempotencyKey = (flags & REQUEST_HAS_KEY) !== 0;
    const existed = (flags & REQUEST_EXISTED) !== 0;
    const counter = flags & REQUEST_HAS_COUNTER ? reader.shortText() : undefined;
    const encodedResults = flags & REQUEST_HAS_RESULT ? reader.blob() : undefined;
    if (wroteValue) {
      const { version, timeMs, expiresAtMs } = value;
      requests[at] = {
        id,
        hasIdempotencyKey,
        version,
        timeMs,
        expiresAtMs,
        existed,
        writer: hasIdempotencyKey ? value.writer : null,
        counter,
        answer: encodedResults,
      };
      continue;
    }
    const version = reader.varint();
    if (version === value.version)
      throw new MalformedBytes("an older entry in a key's request deduplication list has the key's current version");
    const timeMs = readTime(reader);
    const expiresAtMs = flags & REQUEST_EXPIRES ? readTime(reader) : null;
    const writer = flags & REQUEST_WRITER ? readWriter(reader, previousWriter) : null;
    previousWriter = writer ?? previousWriter;
    requests[at] = {
      id,
      hasIdempotencyKey,
      version,
      timeMs,
      expiresAtMs,
      existed,
      writer,
      counter,
      answer: encodedResults,
    };
  }
  return requests;
}

/** Reads the id of the store that proposed a request. An empty string means the same store as `previousWriter`. */
function readWriter(reader: ByteReader, previousWriter: StoreId): StoreId {
  const text = reader.shortText();
  if (text === previousWriter)
    throw new MalformedBytes(
      "an entry in a key's request deduplication list redundantly repeats the previous store id",
    );
  return text === '' ? previousWriter : (text as StoreId);
}
