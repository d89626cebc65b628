import { randomFillSync } from 'node:crypto';
import type { Random } from '../../ports/random.ts';

const ALPHABET = 'abcdefghijklmnopqrstuvwxyz0123456789';
/**
 * The largest multiple of 36 in a byte. Higher bytes are ignored, because they would make the first letters more likely.
 */
const FAIR_BELOW = 252;

/** A call to the kernel's generator takes a microsecond, so random bytes are fetched for many numbers at once. */
const pool = Buffer.alloc(4096);
let used = pool.length;

/** Reserves `count` unused random bytes, and returns their offset in `pool`. */
function take(count: number): number {
  if (used + count > pool.length) {
    randomFillSync(pool);
    used = 0;
  }
  used += count;
  return used - count;
}

/** Cryptographically secure random numbers from the operating system. */
export const systemRandom: Random = {
  uint32: () => {
    const at = take(4);
    return pool.readUInt32LE(at);
  },
  id: (length) => {
    let id = '';
    while (id.length < length) {
      const byte = pool[take(1)] as number;
      if (byte < FAIR_BELOW) id += ALPHABET.charAt(byte % ALPHABET.length);
    }
    return id;
  },
};
