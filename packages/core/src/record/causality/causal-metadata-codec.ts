// Binary codec for a sibling's causal metadata: what a put knew about its key's past (`causal-metadata.ts`).
// Usually only the *incarnation* is set: the time at which the key was created. That is a range, from `firstMs` to
// `lastMs`, if regions created the key concurrently.
//
// The encoding starts with one number: twice the time from `lastMs` to the sibling's timestamp, so one byte for a new
// key. In the *short form*, for a single creation time and no other fields, that number is all. The *long form* adds 1
// to it, and continues with the remaining fields.

import { type ByteReader, type ByteWriter, MalformedBytes } from '../../base/bytes.ts';
import { type CausalMetadata, EMPTY_DIGEST_LIST, type Incarnation } from './causal-metadata.ts';
import { readTime, readVector, writeTime, writeVector } from './vector-codec.ts';
import { EMPTY_VECTOR } from './version-vector.ts';

/**
 * Two lists of 42-bit hashes, `disputedPathDigests` and then `winDigests`, are stored as one list. To tell them apart,
 * this offset is added to each entry of `winDigests`.
 */
const WINS_OFFSET = 2 ** 43;

/**
 * Uses the short form whenever possible. `timeMs` is the sibling's timestamp.
 * @throws RangeError if the incarnation starts after `timeMs`
 */
export function writeCausalMetadata(target: ByteWriter, causal: CausalMetadata, timeMs: number): void {
  const { incarnation, seen, disputedPathDigests, winDigests, foldedMs } = causal;
  const isShort = fitsShortForm(causal);
  target.varint(2 * (timeMs - incarnation.lastMs) + (isShort ? 0 : 1));
  if (isShort) return;
  target.varint(incarnation.lastMs - incarnation.firstMs);
  writeTime(target, foldedMs);
  writeVector(target, seen);
  target.varint(disputedPathDigests.length + winDigests.length);
  for (const digest of disputedPathDigests) target.varint(digest);
  for (const digest of winDigests) target.varint(WINS_OFFSET + digest);
}

/** @throws MalformedBytes unless `writeCausalMetadata` could have written the bytes */
export function readCausalMetadata(reader: ByteReader, timeMs: number): CausalMetadata {
  const head = reader.varint();
  const isShort = head % 2 === 0;
  const lastMs = timeMs - Math.floor(head / 2);
  const incarnation = { firstMs: isShort ? lastMs : lastMs - reader.varint(), lastMs };
  if (incarnation.firstMs < 0) throw new MalformedBytes("a key's creation time is before 1970");
  if (isShort)
    return {
      incarnation,
      seen: EMPTY_VECTOR,
      disputedPathDigests: EMPTY_DIGEST_LIST,
      winDigests: EMPTY_DIGEST_LIST,
      foldedMs: 0,
    };
  return readLongCausalMetadata(reader, incarnation);
}

/** Validates causal metadata as `readCausalMetadata` does, without allocating an object for the common short form. */
export function skipCausalMetadata(reader: ByteReader, timeMs: number): void {
  const { offset } = reader;
  const head = reader.varint();
  if (head % 2 === 0 && head / 2 <= timeMs) return;
  reader.rewind(offset);
  readCausalMetadata(reader, timeMs);
}

function readLongCausalMetadata(reader: ByteReader, incarnation: Incarnation): CausalMetadata {
  const foldedMs = readTime(reader);
  const seen = readVector(reader);
  const disputedPathDigests: number[] = [];
  const winDigests: number[] = [];
  for (let remaining = reader.count(); remaining > 0; remaining--) {
    const digest = reader.varint();
    if (digest >= WINS_OFFSET) winDigests.push(digest - WINS_OFFSET);
    else if (winDigests.length === 0) disputedPathDigests.push(digest);
    else throw new MalformedBytes("the digests in a value's conflict resolution metadata are out of order");
  }
  const causal = { incarnation, seen, disputedPathDigests, winDigests, foldedMs };
  if (fitsShortForm(causal))
    throw new MalformedBytes("a value's conflict resolution metadata is not in its shortest encoding");
  return causal;
}

function fitsShortForm({ incarnation, seen, disputedPathDigests, winDigests, foldedMs }: CausalMetadata): boolean {
  return (
    incarnation.firstMs === incarnation.lastMs &&
    seen.size === 0 &&
    disputedPathDigests.length + winDigests.length === 0 &&
    foldedMs === 0
  );
}
