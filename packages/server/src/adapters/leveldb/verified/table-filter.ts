import { int32At } from '../sstable/byte-reader.ts';

/*
 * Queries the Bloom filters that LevelDB writes into each SSTable. The filter block has one filter per range of file offsets,
 * then the filters' offsets, the offset of that array, and the logarithm of a range's length. The constants are part of that
 * format.
 */

const SEED = 0xbc9f_1d34;
const FACTOR = 0xc6a4_a793;

export function filterHashOf(key: Buffer): number {
  const tailBytes = key.length % 4;
  const wholeWordBytes = key.length - tailBytes;
  let hash = SEED ^ Math.imul(key.length, FACTOR);
  for (let at = 0; at < wholeWordBytes; at += 4) {
    hash = Math.imul(hash + int32At(key, at), FACTOR);
    hash ^= hash >>> 16;
  }
  if (tailBytes === 0) return hash;
  hash = Math.imul(hash + key.readUIntLE(wholeWordBytes, tailBytes), FACTOR);
  return hash ^ (hash >>> 24);
}

/** Returns `false` if the data block at the offset `blockAt` has no entry for the key whose `filterHashOf` is `keyHash`. */
export function blockMayHoldKey(filters: Buffer, blockAt: number, keyHash: number): boolean {
  const offsetAt = int32At(filters, filters.length - 5) + 4 * (blockAt >>> (filters[filters.length - 1] as number));
  const start = int32At(filters, offsetAt);
  // The last byte of a filter says how many of its bits each key sets.
  const last = int32At(filters, offsetAt + 4) - 1;
  let hash = keyHash;
  const step = (hash >>> 17) | (hash << 15);
  for (let probesLeft = filters[last] as number; probesLeft > 0; probesLeft--) {
    const bit = (hash >>> 0) % (8 * (last - start));
    if (((filters[start + (bit >>> 3)] as number) & (1 << (bit & 7))) === 0) return false;
    hash = (hash + step) | 0;
  }
  return true;
}
