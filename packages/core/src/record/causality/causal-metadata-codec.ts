// Binary codec for the causal metadata of a sibling: the state in which the write found its key (`causal-metadata.ts`).
// Its main part is the *incarnation*, which identifies one lifetime of the key by its start time. If regions created
// the key concurrently, `firstMs` and `lastMs` are the earliest and the latest start.
//
// `seen` has the writes that the writer had seen. `foldedMs` is when partial updates were last applied to the stored
// value, or 0 if never.

import { type ByteReader, type ByteWriter, MalformedBytes } from '../../base/bytes.ts';
import { type CausalMetadata, EMPTY_DIGEST_LIST, type Incarnation } from './causal-metadata.ts';
import { readTime, readVector, writeTime, writeVector } from './vector-codec.ts';
import { EMPTY_VECTOR } from './version-vector.ts';

/**
 * The metadata has two lists of digests: `disputedPathDigests`, for fields that count as modified although they look
 * untouched, and `winDigests`, for field conflicts that earlier puts won. They are stored as one list, `winDigests`
 * last. This offset is added to each digest in `winDigests`, which puts it above all plain digests.
 */
const WINS_OFFSET = 2 ** 43;

/**
 * Most causal metadata consists only of an incarnation with a single start time. This short form is one
 * number: twice the age of the incarnation at `timeMs`, the sibling's timestamp. It takes one byte for
 * a new key. An odd number means that the remaining fields follow.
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
