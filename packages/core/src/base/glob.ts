// Parses and matches Redis glob patterns, with `*`, `?`, `[a-c]`, `[^a]` and `\`. Matching is bytewise, so patterns and
// names are binary strings: one character per byte.

import { type Coroutine, PauseBudget, STEP_LENGTH } from './coroutine.ts';

const ANY_TEXT = Symbol('any text');
/** An inclusive range of bytes. */
type Range = readonly [from: number, to: number];
/** A literal character, a character class, or `*`. */
type Part = string | { readonly ranges: readonly Range[]; readonly isNegated: boolean } | typeof ANY_TEXT;

/** `?`: a class that excludes nothing. */
const ANY_ONE: Part = { ranges: [], isNegated: true };
const PART = /\*+|\?|\[(\^?)((?:\\.|[^\]])*)\]?|\\?(.)/gs;
const CLASS_MEMBER = /\\(.)|(.)-(.)|(.)/gs;
const BYTES = 256;

export function parseGlob(pattern: string): readonly Part[] {
  return Array.from(pattern.matchAll(PART), ([whole, caret, classContents, literal]): Part => {
    if (literal !== undefined) return literal;
    if (classContents !== undefined) return { ranges: rangesOf(classContents), isNegated: caret === '^' };
    return whole === '?' ? ANY_ONE : ANY_TEXT;
  });
}

/** The literal prefix that all matching names share. */
export function literalPrefixOf(parts: readonly Part[]): string {
  const plainCount = parts.findIndex((part) => typeof part !== 'string');
  return ((plainCount < 0 ? parts : parts.slice(0, plainCount)) as string[]).join('');
}

function rangesOf(classContents: string): readonly Range[] {
  return Array.from(classContents.matchAll(CLASS_MEMBER), ([, escaped, from, to, literal = '']) => {
    const [one, other] = [(escaped ?? from ?? literal).charCodeAt(0), (escaped ?? to ?? literal).charCodeAt(0)];
    return [Math.min(one, other), Math.max(one, other)];
  });
}

/**
 * Matches names against a pattern by tracking all possible positions in it simultaneously, with one bit each
 * (the shift-and method of Baeza-Yates and Gonnet, 1992). So each byte of a name is read once. Backtracking
 * would take time proportional to the name's length times the pattern's.
 * Bit `n` of the state is set if the bytes so far match the first `n` characters of the pattern.
 */
export class GlobMatcher {
  /** The number of characters in the pattern, excluding its stars. */
  readonly #length: number;
  /** How many 32-bit words the state and each mask need. */
  readonly #words: number;
  /** One mask per byte value. Bit `n` is set if that byte matches the `n`th character of the pattern. */
  readonly #byteMasks: Int32Array;
  /** Bit `n` is set if a `*` follows the first `n` characters. Such a bit of the state stays set for any byte. */
  readonly #starMask: Int32Array;
  readonly #state: Int32Array;

  constructor(parts: readonly Part[]) {
    this.#length = parts.filter((part) => part !== ANY_TEXT).length;
    const words = (this.#length >>> 5) + 1;
    this.#words = words;
    this.#byteMasks = new Int32Array(BYTES * words);
    this.#starMask = new Int32Array(words);
    this.#state = new Int32Array(words);
    const negatedMask = new Int32Array(words);
    let bit = 0;
    for (const part of parts) {
      if (part === ANY_TEXT) setBit(this.#starMask, 0, bit);
      else if (typeof part === 'string') setBit(this.#byteMasks, part.charCodeAt(0) * words, ++bit);
      else {
        bit += 1;
        if (part.isNegated) setBit(negatedMask, 0, bit);
        for (const [from, to] of part.ranges)
          for (let byte = from; byte <= to; byte++) setBit(this.#byteMasks, byte * words, bit);
      }
    }
    // Inverts the bit of each negated class in the masks of all bytes.
    for (let at = 0; at < this.#byteMasks.length; at++) this.#byteMasks[at]! ^= negatedMask[at % words]!;
  }

  /** Returns the names that match. Pauses between names and within long ones, so that other work can run. */
  *filterMatching(names: readonly string[]): Coroutine<readonly string[]> {
    const matchingNames: string[] = [];
    const pace = new PauseBudget();
    const stepLength = Math.ceil(STEP_LENGTH / this.#words);
    // Whether the pattern ends with `*`, so that a name matches as soon as a prefix of it does.
    const isOpenEnded = hasBit(this.#starMask, this.#length);
    for (const name of names) {
      this.#state.fill(0)[0] = 1;
      let isUndecided = name.length >= this.#length;
      for (let at = 0; isUndecided && at < name.length; at += stepLength) {
        const end = Math.min(name.length, at + stepLength);
        isUndecided = this.#advance(name, at, end, isOpenEnded);
        if (pace.shouldPauseAfter((end - at) * this.#words)) yield;
      }
      if (hasBit(this.#state, this.#length)) matchingNames.push(name);
      if (pace.shouldPauseAfter(0)) yield;
    }
    return matchingNames;
  }

  matches(name: string): boolean {
    this.#state.fill(0)[0] = 1;
    if (name.length >= this.#length) this.#advance(name, 0, name.length, hasBit(this.#starMask, this.#length));
    return hasBit(this.#state, this.#length);
  }

  /** Advances the state over a range of a name's bytes. Returns whether further bytes can change the result. */
  #advance(name: string, from: number, to: number, isOpenEnded: boolean): boolean {
    const [state, byteMasks, starMask, words] = [this.#state, this.#byteMasks, this.#starMask, this.#words];
    for (let at = from; at < to; at++) {
      const row = (name.charCodeAt(at) % BYTES) * words;
      let carry = 0;
      let allNewBits = 0;
      for (let word = 0; word < words; word++) {
        const oldBits = state[word]!;
        const newBits = (((oldBits << 1) | carry) & byteMasks[row + word]!) | (oldBits & starMask[word]!);
        state[word] = newBits;
        carry = oldBits >>> 31;
        allNewBits |= newBits;
      }
      if (allNewBits === 0 || (isOpenEnded && hasBit(state, this.#length))) return false;
    }
    return true;
  }
}

function setBit(words: Int32Array, from: number, bit: number): void {
  words[from + (bit >>> 5)]! |= 1 << (bit & 31);
}

function hasBit(words: Int32Array, bit: number): boolean {
  return (words[bit >>> 5]! & (1 << (bit & 31))) !== 0;
}
