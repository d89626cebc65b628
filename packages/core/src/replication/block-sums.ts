import { ByteReader, ByteWriter, MalformedBytes } from '../base/bytes.ts';
import { DeltaWriter, type Hash } from './delta.ts';

/**
 * Block sums let a sender compute a delta against a base that only the receiver has, as in rsync (Tridgell and
 * Mackerras, 1996). They consist of the block length, and a checksum of each full block of the base. The
 * checksums may be weak, because the hash in the delta detects a false match.
 */

const SUM_BYTES = 4;
const BLOCK_BYTES_MIN = 64;
const FACTOR = 0x2c1b3c6d;

/** Computes the block sums of `base`. They take about 1 KB for a base of 100 KB, and 10 KB for a base of 8 MiB. */
export function computeBlockSums(base: Uint8Array): Uint8Array {
  // Longer blocks need fewer sums, but each change costs a whole block.
  const blockBytes = Math.max(BLOCK_BYTES_MIN, Math.ceil(Math.sqrt(1.5 * base.length)));
  const sums = new DataView(new ArrayBuffer(SUM_BYTES * Math.floor(base.length / blockBytes)));
  for (let at = 0; at < sums.byteLength; at += SUM_BYTES)
    sums.setInt32(at, sumOf(base, (at / SUM_BYTES) * blockBytes, blockBytes));
  const writer = new ByteWriter();
  writer.varint(blockBytes);
  writer.raw(new Uint8Array(sums.buffer));
  return writer.take();
}

/**
 * Returns a delta that turns the base described by these sums into `target`. In the worst case it contains the whole target.
 * @throws MalformedBytes
 */
export function computeDeltaFromSums(encoded: Uint8Array, target: Uint8Array, hash: Hash): Uint8Array {
  const { blockBytes, sums } = decodeSums(encoded);
  const blocks = new Map(sums.map((sum, block) => [sum, block] as const).reverse());
  const writer = new DeltaWriter(target);
  const lastAt = sums.length === 0 ? -1 : target.length - blockBytes;
  for (let at = 0; at <= lastAt;) {
    const match = findBlock(blocks, blockBytes, target, at);
    if (!match) {
      // The search skips increasingly far ahead, so unrelated values cost little.
      at += blockBytes + Math.floor((at - writer.encodedUpTo) / 4);
      continue;
    }
    at = match.at + blockBytes;
    for (let next = match.block + 1; at <= lastAt && sums[next] === sumOf(target, at, blockBytes); next++)
      at += blockBytes;
    writer.copy(match.at, at - match.at, match.block * blockBytes);
  }
  return writer.finish(hash);
}

/**
 * Searches for a matching block that starts less than one block length after `from`. Such a block
 * exists if the target is unchanged there.
 */
function findBlock(blocks: ReadonlyMap<number, number>, blockBytes: number, target: Uint8Array, from: number) {
  // The checksum is a rolling hash. This is the weight of the byte that leaves the window at each step.
  let leavingFactor = 1;
  for (let bytesLeft = blockBytes; bytesLeft > 0; bytesLeft--) leavingFactor = Math.imul(leavingFactor, FACTOR);
  let sum = sumOf(target, from, blockBytes);
  for (let at = from; at < from + blockBytes && at + blockBytes <= target.length; at++) {
    const block = blocks.get(sum);
    if (block !== undefined) return { at, block };
    sum =
      (Math.imul(sum, FACTOR) + (target[at + blockBytes] ?? 0) - Math.imul(target[at] as number, leavingFactor)) | 0;
  }
  return undefined;
}

function sumOf(bytes: Uint8Array, from: number, length: number): number {
  let sum = 0;
  for (let at = from; at < from + length; at++) sum = (Math.imul(sum, FACTOR) + (bytes[at] as number)) | 0;
  return sum;
}

function decodeSums(encoded: Uint8Array): { readonly blockBytes: number; readonly sums: readonly number[] } {
  const reader = new ByteReader(encoded);
  const blockBytes = reader.varint();
  const length = Math.floor((encoded.length - reader.offset) / SUM_BYTES);
  if (blockBytes < Math.max(BLOCK_BYTES_MIN, length))
    throw new MalformedBytes('the checksums for a delta transfer have too small a block size');
  const view = new DataView(encoded.buffer, encoded.byteOffset + reader.offset);
  return { blockBytes, sums: Array.from({ length }, (_none, block) => view.getInt32(SUM_BYTES * block)) };
}
