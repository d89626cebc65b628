import { codeUnitAt } from '@meridian/core/base/key-map';

/** With this many bits per key, the false positive rate is 1 in 15. A fresh filter has at least twice as many bits. */
const BITS_PER_KEY_MIN = 6;
const WORD_BITS = 32;
/** 4 MiB at least, and at most 128 MiB, which is enough for 180 million keys. */
const [WORDS_MIN, WORDS_MAX] = [2 ** 20, 2 ** 25];

/**
 * A Bloom filter of the keys in LevelDB, with all four bits of a key in one word. Each write first looks
 * up its key, and without the filter, a new key would cause a search of every LevelDB level on the event
 * loop. Removed keys stay in the filter until it is full and is rebuilt.
 */
export class KeyBloomFilter {
  readonly #words: Int32Array;
  #keysAdded = 0;
  /** The bit mask of the key most recently passed to `#wordOf`. */
  #bits = 0;

  constructor(keys: number) {
    const wordsWanted = 2 ** Math.ceil(Math.log2((2 * BITS_PER_KEY_MIN * keys) / WORD_BITS));
    this.#words = new Int32Array(Math.min(WORDS_MAX, Math.max(WORDS_MIN, wordsWanted)));
  }

  /** Whether the filter should be replaced with a larger filter. */
  get isFull(): boolean {
    return this.#words.length < WORDS_MAX && this.#keysAdded * BITS_PER_KEY_MIN > this.#words.length * WORD_BITS;
  }

  /** `from` is where the key begins in the text. */
  add(text: string, from = 0): void {
    const at = this.#wordOf(text, from);
    this.#words[at] = (this.#words[at] as number) | this.#bits;
    this.#keysAdded += 1;
  }

  /** `false` if the key was never added. */
  mayHold(key: string): boolean {
    return ((this.#words[this.#wordOf(key, 0)] as number) & this.#bits) === this.#bits;
  }

  /** Hashes a key twice. Returns the index of its word, and leaves its bit mask in `#bits`. */
  #wordOf(text: string, from: number): number {
    let wordHash = 0x811c9dc5 | 0;
    let bitsHash = 0;
    for (let at = from, { length } = text; at < length; at++) {
      const code = codeUnitAt(text, at);
      wordHash = Math.imul(wordHash ^ code, 0x01000193);
      bitsHash = Math.imul(bitsHash + code, 0x9e3779b1) ^ (bitsHash >>> 13);
    }
    // A shift uses the lowest five bits of its count.
    this.#bits =
      (1 << (bitsHash >>> 27)) | (1 << (bitsHash >>> 22)) | (1 << (bitsHash >>> 17)) | (1 << (bitsHash >>> 12));
    return (wordHash ^ (wordHash >>> 15)) & (this.#words.length - 1);
  }
}
