// Binary codec for a register (a replica's Paxos state for one strong key), with helpers that inspect
// an encoded register without fully decoding it.
//
// A value may carry transaction *markers*: an intent (a provisional write), or commit markers (proof that a transaction
// has committed). An *idempotency record* is a register that only stores a transaction's result, for retries.
//
// A value also lists its *requests*: the recent writes that were applied to it, kept so that retries are recognized.
// The field `committed` holds the last proposal known to be chosen by Paxos, and is unrelated to transaction commits.

import { ByteReader, ByteWriter, MalformedBytes } from '../../base/bytes.ts';
import type { Sequence, StoreId } from '../../base/ids.ts';
import { uncompressedSizeOf } from '../../record/values/compressed-value.ts';
import { extendRetentionForRetries } from '../paxos/applied-requests.ts';
import { type Ballot, compareBallots, sameBallot } from '../paxos/ballot.ts';
import { clientWritesKeptUntilMs } from '../paxos/client-writes.ts';
import type { Proposal, RegisterState, RegisterValue } from '../paxos/register.ts';
import { readBallot, writeBallot } from './register-ballot-codec.ts';
import {
  EncodedValue,
  foldRequests,
  mergeValueSessionInto,
  peekClientWrites,
  peekHasBody,
  peekHasMarkers,
  peekIsAbsent,
  peekIsCompressed,
  peekNeverExpires,
  peekWasInTransaction,
  type RequestFold,
  readEncodedValue,
  readExpiry,
  readHasIntent,
  readValue,
  readValueWithoutRequests,
  skipToIntentValueIfAny,
  skipValue,
  writeValue,
} from './register-value-codec.ts';

/**
 * The first byte of an encoded register. It differs from that of a record (record-codec.ts). Disk and network use the same bytes,
 * and the encoding is canonical: equal states have equal bytes.
 */
const REGISTER_FORMAT = 2;

/**
 * The values of the second byte, which specifies what follows the promised ballot. A row is laid out as: format, kind,
 * promised ballot, then up to two proposals, each a ballot and a value.
 */
const NOTHING_ACCEPTED = 0;
const ACCEPTED = 1;
/** The accepted proposal is also known to be chosen (committed), so it is stored only once. */
const ACCEPTED_AND_COMMITTED = 2;
/** Two proposals follow: the accepted one, and an earlier one that is known to be chosen. */
const ACCEPTED_ABOVE_COMMITTED = 3;
/**
 * Like `ACCEPTED` and `ACCEPTED_ABOVE_COMMITTED`, but this store never voted for the proposal: it replaced a lost disk,
 * and copied the proposal from other replicas. Such a proposal is called *hearsay*.
 */
const HEARSAY = 4;
const HEARSAY_ABOVE_COMMITTED = 5;
/**
 * Followed by `missed`: the ballot of a chosen value that another replica has reported, and that this replica may lack.
 */
const NOTHING_ACCEPTED_BUT_MISSED = 6;

const writer = new ByteWriter();

/** Whether a stored row is a register and not a record. */
export function isRegisterBytes(bytes: Uint8Array): boolean {
  return bytes[0] === REGISTER_FORMAT;
}

/** Whether the last accepted value of a register is known to be chosen. Does not decode the register. */
export function isLastAcceptedChosen(bytes: Uint8Array): boolean {
  return bytes[1] === ACCEPTED_AND_COMMITTED;
}

/**
 * Whether the last accepted value is `null`, or a tombstone without markers. Reads only the start of the
 * row, because listings call this for every row that they scan.
 * @throws MalformedBytes
 */
export function isAbsentInRegister(bytes: Uint8Array): boolean {
  const reader = readerAtAcceptedValue(bytes);
  return reader !== undefined && peekIsAbsent(reader);
}

/**
 * Whether the last accepted value has an intent or a commit marker. Reads only the start of the row.
 * @throws MalformedBytes
 */
export function hasMarkersInRegister(bytes: Uint8Array): boolean {
  const reader = readerAtAcceptedValue(bytes);
  return reader !== undefined && peekHasMarkers(reader);
}

/** Whether the last accepted value has an intent. @throws MalformedBytes */
export function hasIntentInRegister(bytes: Uint8Array): boolean {
  const reader = readerAtAcceptedValue(bytes);
  return reader !== undefined && readHasIntent(reader);
}

/** The approximate size of a register's row, excluding its value. */
const REGISTER_BYTES = 100;

/** Adds the row size for a request that stores a transaction's result. `foldRequests` calls it for each request. */
const addResultSize: RequestFold = (sum, _hasIdempotencyKey, _timeMs, resultBytes) =>
  resultBytes === undefined ? sum : sum + REGISTER_BYTES + resultBytes;

/**
 * For a key that has been in a transaction, the approximate length of its row if its intent commits. `undefined` for other keys.
 * @throws MalformedBytes
 */
export function estimateRowBytesAfterCommit(bytes: Uint8Array): number | undefined {
  const reader = readerAtAcceptedValue(bytes);
  if (!reader || !peekWasInTransaction(reader)) return undefined;
  // If an intent writes the key, skip to the value that it would commit.
  skipToIntentValueIfAny(reader);
  // An idempotency record has no body, but stores the result of its transaction.
  return peekHasBody(reader)
    ? REGISTER_BYTES + uncompressedSizeOf(readValueWithoutRequests(reader))
    : foldRequests(reader, addResultSize);
}

/**
 * Whether the key has been in a transaction, according to its last accepted value.
 * @throws MalformedBytes
 */
export function wasInTransaction(bytes: Uint8Array): boolean {
  const reader = readerAtAcceptedValue(bytes);
  return reader !== undefined && peekWasInTransaction(reader);
}

/** Whether the last accepted or the last chosen value is compressed. Decodes neither. @throws MalformedBytes */
export function registerHasCompressedValue(bytes: Uint8Array): boolean {
  const reader = readerAtAcceptedValue(bytes);
  if (!reader) return false;
  if (peekIsCompressed(reader)) return true;
  if (bytes[1] !== ACCEPTED_ABOVE_COMMITTED && bytes[1] !== HEARSAY_ABOVE_COMMITTED) return false;
  skipValue(reader);
  skipBallot(reader);
  return peekIsCompressed(reader);
}

/** Merges the writer's session token, stored in the last accepted value, into `sessionToken`. @throws MalformedBytes */
export function mergeRegisterSessionInto(sessionToken: Map<StoreId, Sequence>, bytes: Uint8Array): void {
  const reader = readerAtAcceptedValue(bytes);
  if (reader) mergeValueSessionInto(sessionToken, reader);
}

/** A reader that is positioned at the register's last accepted value. `undefined` if nothing was accepted. */
function readerAtAcceptedValue(bytes: Uint8Array): ByteReader | undefined {
  const reader = new ByteReader(bytes);
  const kind = readKind(reader);
  if (kind === NOTHING_ACCEPTED || kind === NOTHING_ACCEPTED_BUT_MISSED) return undefined;
  // The promised ballot comes before the accepted one.
  skipBallot(reader);
  skipBallot(reader);
  return reader;
}

/** Skips a ballot's round and proposer id. Must not be used for round 0 (nothing promised), which has no id. */
function skipBallot(reader: ByteReader): void {
  reader.varint();
  reader.skipTextUnchecked();
}

/** @throws RangeError if `decodeRegister` would reject the state, so that unreadable bytes never reach a disk */
export function encodeRegister(state: RegisterState): Uint8Array {
  const { promised, accepted, committed, missed } = state;
  if (committed && (!accepted || compareBallots(committed.ballot, accepted.ballot) > 0))
    writer.reject('the committed Paxos ballot of a key is inconsistent with its accepted ballot');
  if (accepted && compareBallots(accepted.ballot, promised) > 0)
    writer.reject('the accepted Paxos ballot of a key is above its promised ballot');
  const kind = kindOf(state);
  writer.uint8(REGISTER_FORMAT);
  writer.uint8(kind);
  // A ballot omits its proposer id if that equals the last argument, the previous ballot's id. The first has none ('').
  writeBallot(writer, promised, '');
  if (missed) writeBallot(writer, missed, promised.proposer);
  if (!accepted) return writer.take();
  writeProposal(accepted, promised.proposer);
  if (committed && kind !== ACCEPTED_AND_COMMITTED) writeProposal(committed, accepted.ballot.proposer);
  return writer.take();
}

function kindOf({ accepted, committed, isHearsay, missed }: RegisterState): number {
  if (missed && (accepted || isHearsay || missed.round === 0))
    writer.reject(
      'the Paxos state of a key records a missed proposal without a ballot, or together with an accepted value',
    );
  if (missed) return NOTHING_ACCEPTED_BUT_MISSED;
  if (accepted && !committed) return isHearsay ? HEARSAY : ACCEPTED;
  if (accepted && committed && compareBallots(committed.ballot, accepted.ballot) < 0)
    return isHearsay ? HEARSAY_ABOVE_COMMITTED : ACCEPTED_ABOVE_COMMITTED;
  if (isHearsay)
    writer.reject(
      'the Paxos state of a key flags an uncommitted value as copied from another replica, but has no such value',
    );
  return accepted ? ACCEPTED_AND_COMMITTED : NOTHING_ACCEPTED;
}

function writeProposal({ ballot, value }: Proposal, proposerBefore: string): void {
  if (ballot.round === 0) writer.reject('a Paxos proposal has no ballot');
  writeBallot(writer, ballot, proposerBefore);
  writeValue(writer, value);
}

/**
 * Encodes a value on its own.
 * @throws RangeError if `decodeRegisterValue` would reject the value
 */
export function encodeRegisterValue(value: RegisterValue | null): Uint8Array {
  if (value instanceof EncodedValue) return value.bytes;
  writeValue(writer, value);
  return writer.take();
}

/**
 * Encodes a value once, so that all messages and rows can reuse the bytes.
 * @throws RangeError if `decodeRegisterValue` would reject the value
 */
export function toEncodedValue(value: RegisterValue): EncodedValue {
  return value instanceof EncodedValue ? value : new EncodedValue(encodeRegisterValue(value), value);
}

/**
 * Reads and checks a state. Its values are views on `bytes`, and are decoded when one of their fields is first read.
 * @throws MalformedBytes unless `encodeRegister` could have written `bytes`
 */
export function decodeRegister(bytes: Uint8Array): RegisterState {
  return decodeWith(bytes, readEncodedValue);
}

interface ProposalOf<Value> {
  readonly ballot: Ballot;
  readonly value: Value;
}

interface StateOf<Value> extends Omit<RegisterState, 'accepted' | 'committed'> {
  readonly accepted: ProposalOf<Value> | undefined;
  readonly committed: ProposalOf<Value> | undefined;
}

/** Reads and checks a state. `read` must check and skip one value, and returns as much of it as the caller needs. */
function decodeWith<Value>(bytes: Uint8Array, read: (reader: ByteReader) => Value): StateOf<Value> {
  const reader = new ByteReader(bytes);
  const kind = readKind(reader);
  const promised = readBallot(reader, '');
  if (kind === NOTHING_ACCEPTED)
    return requireEnd(reader, { promised, accepted: undefined, committed: undefined, isHearsay: false });
  if (kind === NOTHING_ACCEPTED_BUT_MISSED) {
    const missed = readMissed(reader, promised);
    return requireEnd(reader, { promised, accepted: undefined, committed: undefined, isHearsay: false, missed });
  }
  const accepted = readProposal(reader, promised, read);
  if (compareBallots(accepted.ballot, promised) > 0)
    throw new MalformedBytes('the accepted Paxos ballot of a key is above its promised ballot');
  const isHearsay = kind === HEARSAY || kind === HEARSAY_ABOVE_COMMITTED;
  if (kind === ACCEPTED || kind === HEARSAY)
    return requireEnd(reader, { promised, accepted, committed: undefined, isHearsay });
  if (kind === ACCEPTED_AND_COMMITTED)
    return requireEnd(reader, { promised, accepted, committed: accepted, isHearsay });
  const committed = readProposal(reader, accepted.ballot, read);
  if (compareBallots(committed.ballot, accepted.ballot) >= 0)
    throw new MalformedBytes('the committed Paxos ballot of a key is inconsistent with its accepted ballot');
  return requireEnd(reader, { promised, accepted, committed, isHearsay });
}

function readKind(reader: ByteReader): number {
  if (reader.uint8() !== REGISTER_FORMAT) throw new MalformedBytes('the Paxos state of a key has an unknown format');
  const kind = reader.uint8();
  if (kind > NOTHING_ACCEPTED_BUT_MISSED) throw new MalformedBytes('the Paxos state of a key has an unknown type');
  return kind;
}

/** The ballots of a register. If the last accepted proposal is known to be chosen, `accepted` and `committed` are the same object. */
export interface RegisterBallots {
  readonly accepted: Ballot | undefined;
  readonly committed: Ballot | undefined;
  readonly missed?: Ballot;
}

/** Reads only the ballots, in a third of the time of `decodeRegister`. @throws MalformedBytes */
export function decodeBallots(bytes: Uint8Array): RegisterBallots {
  const reader = new ByteReader(bytes);
  const kind = readKind(reader);
  const promised = readBallot(reader, '');
  if (kind === NOTHING_ACCEPTED) return { accepted: undefined, committed: undefined };
  if (kind === NOTHING_ACCEPTED_BUT_MISSED)
    return { accepted: undefined, committed: undefined, missed: readMissed(reader, promised) };
  const accepted = readBallot(reader, promised.proposer);
  if (kind === ACCEPTED_AND_COMMITTED) return { accepted, committed: accepted };
  if (kind === ACCEPTED || kind === HEARSAY) return { accepted, committed: undefined };
  skipValue(reader);
  return { accepted, committed: readBallot(reader, accepted.proposer) };
}

/**
 * Marks the last accepted proposal of an encoded register as chosen, without decoding its value, and returns the new bytes. Returns
 * `undefined` if nothing was accepted, if the proposal has another ballot, or if it is marked already. @throws MalformedBytes
 */
export function markChosenInBytes(bytes: Uint8Array, ballot: Ballot): Uint8Array | undefined {
  const reader = new ByteReader(bytes);
  const kind = readKind(reader);
  if (kind === NOTHING_ACCEPTED || kind === NOTHING_ACCEPTED_BUT_MISSED || kind === ACCEPTED_AND_COMMITTED)
    return undefined;
  const promised = readBallot(reader, '');
  if (!sameBallot(readBallot(reader, promised.proposer), ballot)) return undefined;
  skipValue(reader);
  writer.uint8(REGISTER_FORMAT);
  writer.uint8(ACCEPTED_AND_COMMITTED);
  writer.raw(bytes.subarray(2, reader.offset));
  return writer.take();
}

/** Decodes only a value. @throws MalformedBytes unless `encodeRegisterValue` could have written `bytes` */
export function decodeRegisterValue(bytes: Uint8Array): RegisterValue | null {
  const reader = new ByteReader(bytes);
  return requireEnd(reader, readValue(reader));
}

/** Checks a value, and decodes it when one of its fields is first read. @throws MalformedBytes */
export function decodeValueLazily(bytes: Uint8Array): EncodedValue | null {
  const reader = new ByteReader(bytes);
  return requireEnd(reader, readEncodedValue(reader));
}

function requireEnd<Read>(reader: ByteReader, read: Read): Read {
  if (!reader.isAtEnd) throw new MalformedBytes('there are extra bytes after the Paxos state of a key');
  return read;
}

function readMissed(reader: ByteReader, promised: Ballot): Ballot {
  const missed = readBallot(reader, promised.proposer);
  if (missed.round === 0)
    throw new MalformedBytes('the Paxos state of a key records a missed proposal without a ballot');
  return missed;
}

function readProposal<Value>(
  reader: ByteReader,
  previousBallot: Ballot,
  read: (reader: ByteReader) => Value,
): ProposalOf<Value> {
  const ballot = readBallot(reader, previousBallot.proposer);
  if (ballot.round === 0) throw new MalformedBytes('a Paxos proposal has no ballot');
  return { ballot, value: read(reader) };
}

/**
 * The time from which a register has no readable value: the later of the expiry times of its last
 * chosen and last accepted values, or 0 if it has no value.
 * Returns `undefined` if either value never expires. Also returns `undefined` while this replica may lack a chosen value
 * that another replica has reported, because the key must not be removed until that is resolved.
 * @throws MalformedBytes
 */
export function registerAbsentFromMs(bytes: Uint8Array): number | undefined {
  return computeAbsentFromMs(bytes, readerAtAcceptedValue(bytes));
}

/**
 * The time until which a register's row must be kept, or `undefined` for no limit. This is `registerAbsentFromMs`,
 * except that a tombstone is kept for as long as clients may retry the writes that it lists. @throws MalformedBytes
 */
export function registerNeededUntilMs(bytes: Uint8Array): number | undefined {
  const atAccepted = readerAtAcceptedValue(bytes);
  const fromMs = computeAbsentFromMs(bytes, atAccepted);
  if (fromMs !== 0 || !atAccepted) return fromMs;
  // There is no value (`fromMs` is 0). Writes without an idempotency key (`clientWrites`) and requests with one are
  // remembered for different times, so take the later end.
  return Math.max(
    clientWritesKeptUntilMs(peekClientWrites(atAccepted)),
    foldRequests(atAccepted, extendRetentionForRetries),
  );
}

/** See `registerAbsentFromMs`. `atAccepted` is a reader at the last accepted value, if there is one. */
function computeAbsentFromMs(bytes: Uint8Array, atAccepted: ByteReader | undefined): number | undefined {
  // Stores call this for every row that they write, so the common case, a value that never expires, is
  // decided from the value's first byte.
  if (atAccepted && peekNeverExpires(atAccepted)) return undefined;
  // With `readExpiry`, each `value` is an expiry time: 0 for a tombstone, and infinity if the value never expires.
  const { accepted, committed, missed } = decodeWith(bytes, readExpiry);
  const deadFromMs = Math.max(accepted?.value ?? 0, committed?.value ?? 0);
  if (missed || deadFromMs === Number.POSITIVE_INFINITY) return undefined;
  // A tombstone with transaction markers is still needed. An expiring value reports its expiry time even
  // if it has markers, so that watchers of the key learn when it expires.
  return deadFromMs === 0 && atAccepted && peekHasMarkers(atAccepted) ? undefined : deadFromMs;
}
