// Binary codec for one attempt to commit a transaction: its id, its proposer, its keys, and for each key the round
// number of the Paxos ballot under which the attempt proposes that key's write.

import { BoundedMap } from '../../base/bounded-map.ts';
import { type ByteReader, ByteWriter, MalformedBytes } from '../../base/bytes.ts';
import { memoLimits } from '../../base/memo-limits.ts';
import { isAscii, textIfUtf8, utf8BytesOf } from '../../base/texts.ts';
import type { ProposerId } from '../paxos/ballot.ts';
import type { TransactionAttempt } from '../paxos/register.ts';

/**
 * An attempt with many keys (at least `memoLimits.attemptsFromKeys`) is encoded or decoded once and then cached, so
 * later uses only copy or compare its bytes. The cache never affects a result.
 */
const CACHED_ATTEMPTS_MAX = 256;

const encodedCache = new WeakMap<TransactionAttempt, Uint8Array>();
/** Decoded attempts, keyed by the hash of their ids. */
const decodedCache = new BoundedMap<number, TransactionAttempt>(CACHED_ATTEMPTS_MAX);
const cacheWriter = new ByteWriter();

export function writeAttempt(writer: ByteWriter, attempt: TransactionAttempt): void {
  if (attempt.keys.length < memoLimits.attemptsFromKeys) writeFields(writer, attempt);
  else writer.raw(encodedCache.get(attempt) ?? encodeAndCache(writer, attempt));
}

/** Encodes and caches an attempt. On failure, it also discards the encoding in progress in the caller's `writer`. */
function encodeAndCache(writer: ByteWriter, attempt: TransactionAttempt): Uint8Array {
  try {
    writeFields(cacheWriter, attempt);
  } catch (error) {
    writer.reject((error as Error).message);
  }
  const bytes = cacheWriter.take();
  encodedCache.set(attempt, bytes);
  return bytes;
}

function writeFields(writer: ByteWriter, { id, proposer, keys, rounds }: TransactionAttempt): void {
  writer.shortText(id);
  writer.shortText(proposer);
  writer.varint(keys.length);
  for (let at = 0; at < keys.length; at++) {
    writeKey(writer, keys[at] as string);
    writer.varint(rounds[at] as number);
  }
}

/** Writes a key as a blob of UTF-8. The characters of an ASCII key are its bytes, so only other keys are converted first. */
function writeKey(writer: ByteWriter, key: string): void {
  if (!isAscii(key)) {
    writer.blob(utf8BytesOf(key));
    return;
  }
  writer.varint(key.length);
  for (let at = 0; at < key.length; at++) writer.uint8(key.charCodeAt(at));
}

/** @throws MalformedBytes */
export function readAttempt(reader: ByteReader): TransactionAttempt {
  const from = reader.offset;
  const idHash = reader.hashText();
  reader.rewind(from);
  const cachedAttempt = decodedCache.get(idHash);
  if (cachedAttempt && reader.skipIfNext(encodedCache.get(cachedAttempt) as Uint8Array)) return cachedAttempt;
  const attempt = readFields(reader);
  if (attempt.keys.length >= memoLimits.attemptsFromKeys) {
    decodedCache.set(idHash, attempt);
    encodedCache.set(attempt, new Uint8Array(reader.bytesSince(from)));
  }
  return attempt;
}

function readFields(reader: ByteReader): TransactionAttempt {
  const id = reader.shortText();
  const proposer = reader.shortText() as ProposerId;
  const keys: string[] = [];
  const rounds: number[] = [];
  for (let left = reader.count(); left > 0; left--) {
    keys.push(readKey(reader));
    rounds.push(reader.varint());
  }
  return { id, proposer, keys, rounds };
}

function readKey(reader: ByteReader): string {
  const key = textIfUtf8(reader.blob());
  if (key === undefined) throw new MalformedBytes('a key in a transaction is not UTF-8');
  return key;
}

/** Checks and skips what `readAttempt` would read. @throws MalformedBytes */
export function skipAttempt(reader: ByteReader): void {
  const from = reader.offset;
  reader.skipText(); // id
  reader.skipText(); // proposer
  const count = reader.count();
  if (count >= memoLimits.attemptsFromKeys) {
    reader.rewind(from);
    readAttempt(reader);
    return;
  }
  for (let left = count; left > 0; left--) {
    skipKey(reader);
    reader.varint(); // round
  }
}

/** Skips a key, and checks that it is valid UTF-8. An ASCII key is always valid, so only other keys are decoded. */
function skipKey(reader: ByteReader): void {
  const from = reader.offset;
  let bits = 0;
  for (let left = reader.count(); left > 0; left--) bits |= reader.uint8();
  if (bits < 0x80) return;
  reader.rewind(from);
  readKey(reader);
}
