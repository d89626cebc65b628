import { randomFillSync } from 'node:crypto';
import type { Random } from '../../ports/random.ts';

const ALPHABET = 'abcdefghijklmnopqrstuvwxyz0123456789';
/**
 * The largest multiple of 36 in a byte. Higher bytes are ignored, because they would make the first letters more likely.
 */
const UNBIASED_BYTE_LIMIT = 252;

/** A call to the kernel's generator takes a microsecond, so random bytes are fetched for many numbers at once. */
const pool = Buffer.alloc(4096);
let usedBytes = pool.length;

/** Reserves `count` unused random bytes, and returns their offset in `pool`. */
function reserveBytes(count: number): number {
  if (usedBytes + count > pool.length) {
    randomFillSync(pool);
    usedBytes = 0;
  }
  usedBytes += count;
  return usedBytes - count;
}

/** Cryptographically secure random numbers from the operating system. */
export const systemRandom: Random = {
  uint32: () => {
    const at = reserveBytes(4);
    return pool.readUInt32LE(at);
  },
  id: (length) => {
    let id = '';
    while (id.length < length) {
      const byte = pool[reserveBytes(1)] as number;
      if (byte < UNBIASED_BYTE_LIMIT) id += ALPHABET.charAt(byte % ALPHABET.length);
    }
    return id;
  },
};
