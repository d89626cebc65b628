import type { RecordKey } from '@meridian/core/ids';

/** Of a longer key its length and its end, where those that start alike differ. */
const CHARS_MAX = 64;

/**
 * Which of 2^`bits` places a key has in a table: the hash of Fowler, Noll and Vo (FNV-1a, here of 16-bit units), its upper
 * bits mixed into the lower ones.
 */
export function placeOfKey(key: RecordKey, bits: number): number {
  let hash = 0x811c9dc5 ^ key.length;
  for (let at = Math.max(0, key.length - CHARS_MAX); at < key.length; at++) {
    hash = Math.imul(hash ^ key.charCodeAt(at), 0x01000193);
  }
  return (hash ^ (hash >>> 15)) & (2 ** bits - 1);
}

/** With the 65,536 keys that a turn of the commit log has at most, one in 64 of all other keys seems to be there. */
const FILTER_BITS = 22;

/**
 * Says quickly of most keys that are not in a set that they are not: a Bloom filter with one hash function (Bloom, *Space/time trade-offs
 * in hash coding with allowable errors*, 1970). Looking up a text in a `Map` takes much longer if the text was just put together, because V8
 * first looks for its copy among all texts.
 */
export class KeyFilter {
  readonly #bits = new Uint8Array(2 ** (FILTER_BITS - 3));

  add(key: RecordKey): void {
    const bit = placeOfKey(key, FILTER_BITS);
    this.#bits[bit >>> 3] = (this.#bits[bit >>> 3] as number) | (1 << (bit & 7));
  }

  /** `false` if the key was never added. */
  mayHold(key: RecordKey): boolean {
    const bit = placeOfKey(key, FILTER_BITS);
    return ((this.#bits[bit >>> 3] as number) & (1 << (bit & 7))) !== 0;
  }
}
