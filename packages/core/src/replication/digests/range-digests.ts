// The first step of anti-entropy repair. One store sends the digests of ranges of its keys, and the
// other compares them with its own chunks to find the ranges in which they may differ. A digest is a
// sum over rows, so the digests of adjacent ranges can be added. A *chunk* is the smallest range for which a store
// keeps a digest. The hashes of the keys determine where chunks end.

import { MalformedBytes } from '../../base/bytes.ts';
import { compareKeys, type RecordKey } from '../../base/ids.ts';
import type { Chunk } from './chunk-list.ts';

/** The digest of a range of keys. The range starts after the previous one in the list, and ends with the last key of a chunk. */
export interface RangeDigest {
  /** The hash of the range's last key. */
  readonly lastKeyHash: bigint;
  readonly digest: bigint;
}

/** This store and one peer, which compare the keys that both hold. */
export interface StorePair {
  /** The digest of the shared keys in one of this store's chunks. */
  readonly digestOf: (chunk: Chunk) => bigint;
  readonly isShared: (key: RecordKey) => boolean;
  readonly hash: (text: string) => bigint;
}

/**
 * Combines the digests of adjacent chunks into digests of larger ranges, of about `keys` keys each. A range ends at a key that belongs on
 * both stores, so that the other store can find the same boundary. Only the last range may end elsewhere: it ends where `chunks` end, and
 * the next list of ranges must begin there.
 */
export function combineIntoRangeDigests(
  chunks: readonly Chunk[],
  pair: StorePair,
  keys: number,
): readonly RangeDigest[] {
  const ranges: RangeDigest[] = [];
  let digest = 0n;
  chunks.forEach((chunk, at) => {
    digest += pair.digestOf(chunk);
    const lastKeyHash = pair.hash(chunk.upTo);
    const isEnd = at === chunks.length - 1 || (lastKeyHash % BigInt(keys) === 0n && pair.isShared(chunk.upTo));
    if (!isEnd) return;
    ranges.push({ lastKeyHash, digest: BigInt.asUintN(64, digest) });
    digest = 0n;
  });
  return ranges;
}

/** Keys above `after`, up to `upTo`. */
export interface ComparedKeyRange {
  readonly after: RecordKey;
  readonly upTo: RecordKey;
}

/**
 * Returns the ranges of keys in which this store and a peer may differ. Equal digests are taken to mean equal rows.
 *
 * This store's `chunks` and the peer's ranges, `peerRanges`, may end at different keys. So the digests are summed
 * between the boundaries that both have, and the sums are compared. Both lists must cover all keys from `after` up to
 * `upTo`.
 */
export function differingRanges(
  { after, upTo }: ComparedKeyRange,
  chunks: readonly Chunk[],
  peerRanges: readonly RangeDigest[],
  pair: StorePair,
): readonly ComparedKeyRange[] {
  const indexByEnd = new Map(peerRanges.map(({ lastKeyHash }, at) => [lastKeyHash, at]));
  const differing: ComparedKeyRange[] = [];
  let rangeStart = after;
  let digest = 0n;
  let nextPeerIndex = 0;
  for (const chunk of chunks) {
    digest += pair.digestOf(chunk);
    const peerIndex = indexByEnd.get(pair.hash(chunk.upTo));
    if (peerIndex === undefined || peerIndex < nextPeerIndex) continue;
    let peerDigest = 0n;
    for (; nextPeerIndex <= peerIndex; nextPeerIndex++) peerDigest += (peerRanges[nextPeerIndex] as RangeDigest).digest;
    if (BigInt.asUintN(64, digest - peerDigest) !== 0n) differing.push({ after: rangeStart, upTo: chunk.upTo });
    rangeStart = chunk.upTo;
    digest = 0n;
  }
  // The keys after the last common boundary cannot be compared, so report them as differing. This happens if the other store
  // sent no ranges, or if its last range ends at a key that is not a chunk boundary in this store.
  if (compareKeys(rangeStart, upTo) < 0) differing.push({ after: rangeStart, upTo });
  return differing;
}

const RANGE_BYTES = 16;

export function encodeRanges(ranges: readonly RangeDigest[]): Uint8Array {
  const view = new DataView(new ArrayBuffer(ranges.length * RANGE_BYTES));
  ranges.forEach(({ lastKeyHash, digest }, at) => {
    view.setBigUint64(at * RANGE_BYTES, lastKeyHash);
    view.setBigUint64(at * RANGE_BYTES + 8, digest);
  });
  return new Uint8Array(view.buffer);
}

/** @throws MalformedBytes */
export function decodeRanges(bytes: Uint8Array): readonly RangeDigest[] {
  if (bytes.length % RANGE_BYTES !== 0) throw new MalformedBytes('the hash of a key range is truncated');
  const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.byteLength);
  return Array.from({ length: bytes.length / RANGE_BYTES }, (_none, at) => ({
    lastKeyHash: view.getBigUint64(at * RANGE_BYTES),
    digest: view.getBigUint64(at * RANGE_BYTES + 8),
  }));
}
