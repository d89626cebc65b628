// A hash of JSON text that is independent of formatting and member order.

import type { Coroutine } from '../coroutine.ts';
import { JSON_DEPTH_MAX, PAUSE_BYTES } from './scanner.ts';

const QUOTE = 0x22;
const COMMA = 0x2c;
const MINUS = 0x2d;
const DOT = 0x2e;
const ZERO = 0x30;
const BACKSLASH = 0x5c;
const BRACKET_OPEN = 0x5b;
const BRACKET_CLOSE = 0x5d;
const BRACE_OPEN = 0x7b;
const BRACE_CLOSE = 0x7d;
/** Hashed at the end of a string. No byte has this value, so an escaped quote hashes differently from the end of a string. */
const END = 0x100;
const SEED = 0x11c9dc5;
/**
 * The maximum length of the stack `#enclosingLevels`, which holds two numbers per nesting level. It allows twice the
 * maximum depth of a value, because a request body may wrap the value in further levels.
 * Only invalid input nests deeper.
 */
const STACK_LENGTH_MAX = 4 * JSON_DEPTH_MAX;

/** The bytes that the escapes `\b`, `\f`, `\n`, `\r` and `\t` represent, keyed by the code of their letter. */
const ESCAPED: Readonly<Record<number, number>> = { 98: 8, 102: 12, 110: 10, 114: 13, 116: 9 };

/**
 * A 32-bit hash of JSON that does not depend on white space, member order, escapes or number notation. It takes one pass, builds
 * no values, and pauses with `yield`. Invalid JSON also gets an arbitrary hash. The hash detects mistakes, not forgeries.
 */
export function* jsonFingerprint(json: Uint8Array): Coroutine<number> {
  const hasher = new JsonHasher(json);
  while (!hasher.advance()) yield;
  return hasher.hash;
}

class JsonHasher {
  /** The hash of the current member, or of the whole text outside objects. */
  hash = SEED;
  readonly #bytes: Uint8Array;
  #at = 0;
  #isInString = false;
  /** The sum of the hashes of the current object's finished members, which is independent of their order. `undefined` in an array. */
  #memberHashSum: number | undefined;
  /** `hash` and `#memberHashSum` of each enclosing level. */
  readonly #enclosingLevels: (number | undefined)[] = [];

  constructor(bytes: Uint8Array) {
    this.#bytes = bytes;
  }

  /** Hashes about `PAUSE_BYTES`, and returns whether it has reached the end. */
  advance(): boolean {
    const bytes = this.#bytes;
    const end = Math.min(this.#at + PAUSE_BYTES, bytes.length);
    while (this.#at < end) {
      const byte = bytes[this.#at] as number;
      if (this.#isInString) this.#hashStringContents(end);
      else if (byte === MINUS || isDigit(byte)) this.#hashNumber();
      else {
        this.#at++;
        if (byte > 0x20) this.#hashPunctuation(byte);
      }
    }
    return this.#at >= bytes.length;
  }

  /** Also handles the letters of `true`, `false` and `null`. */
  #hashPunctuation(byte: number): void {
    if (byte === QUOTE) this.#isInString = true;
    else if ((byte === BRACE_OPEN || byte === BRACKET_OPEN) && this.#enclosingLevels.length < STACK_LENGTH_MAX) {
      this.#enclosingLevels.push(this.hash, this.#memberHashSum);
      this.hash = SEED;
      this.#memberHashSum = byte === BRACE_OPEN ? 0 : undefined;
    } else if (byte === BRACE_CLOSE || byte === BRACKET_CLOSE) {
      const inner = (this.#memberHashSum ?? 0) + scramble(this.hash);
      this.#memberHashSum = this.#enclosingLevels.pop();
      this.hash = mix(scramble(this.#enclosingLevels.pop() ?? SEED), inner);
    } else if (byte === COMMA && this.#memberHashSum !== undefined) {
      this.#memberHashSum = (this.#memberHashSum + scramble(this.hash)) | 0;
      this.hash = SEED;
      return;
    }
    if (byte !== BRACE_OPEN) this.hash = mix(this.hash, byte);
  }

  #hashStringContents(end: number): void {
    const bytes = this.#bytes;
    let { hash } = this;
    let at = this.#at;
    for (; at < end; at++) {
      const byte = bytes[at] as number;
      if (byte === QUOTE || byte === BACKSLASH) break;
      hash = mix(hash, byte);
    }
    this.hash = hash;
    this.#at = at;
    if (at === end) return;
    if (bytes[at] === BACKSLASH) this.#hashEscape();
    else {
      this.hash = mix(hash, END);
      this.#isInString = false;
      this.#at++;
    }
  }

  /** Hashes the UTF-8 bytes of the escaped character. */
  #hashEscape(): void {
    const kind = this.#bytes[this.#at + 1] ?? 0;
    if (kind !== 0x75) {
      this.hash = mix(this.hash, ESCAPED[kind] ?? kind);
      this.#at += 2;
      return;
    }
    // A `\u` escape. A high surrogate (0xD800 to 0xDBFF) and a following low one form a single code point.
    let point = this.#unitAt(this.#at);
    this.#at += 6;
    const low = point >> 10 === 0x36 ? this.#unitAt(this.#at) : 0;
    if (low >> 10 === 0x37) {
      point = 0x10000 + ((point & 0x3ff) << 10) + (low & 0x3ff);
      this.#at += 6;
    }
    const continuationBytes = point < 0x80 ? 0 : point < 0x800 ? 1 : point < 0x10000 ? 2 : 3;
    const lead = continuationBytes === 0 ? 0 : (0xff80 >> continuationBytes) & 0xff;
    this.hash = mix(this.hash, lead | (point >> (6 * continuationBytes)));
    for (let left = continuationBytes - 1; left >= 0; left--)
      this.hash = mix(this.hash, 0x80 | ((point >> (6 * left)) & 0x3f));
  }

  /** The code unit of the `\u` escape at this offset, or 0 if there is none. */
  #unitAt(at: number): number {
    const bytes = this.#bytes;
    if (bytes[at] !== BACKSLASH || bytes[at + 1] !== 0x75) return 0;
    let unit = 0;
    for (let index = at + 2; index < at + 6; index++) {
      const digit = bytes[index] ?? 0;
      unit = (unit << 4) | ((digit & 0xf) + (digit > 0x40 ? 9 : 0));
    }
    return unit;
  }

  /** Hashes the sign, the significant digits and the exponent. A double would miss a change in the last digits of a long id. */
  #hashNumber(): void {
    const bytes = this.#bytes;
    let at = this.#at;
    let digitsHash = bytes[at] === MINUS ? mix(SEED, bytes[at++] as number) : SEED;
    let isZero = true;
    let isFraction = false;
    // Counts zeros that may turn out to be trailing. Those go into the exponent, so that 100 equals 1e2.
    let zeros = 0;
    let exponent = 0;
    for (let byte = bytes[at] ?? 0; isDigit(byte) || byte === DOT; byte = bytes[++at] ?? 0) {
      if (isFraction) exponent--;
      if (byte === DOT) isFraction = true;
      else if (byte === ZERO) zeros += isZero ? 0 : 1;
      else {
        for (; zeros > 0; zeros--) digitsHash = mix(digitsHash, ZERO);
        digitsHash = mix(digitsHash, byte);
        isZero = false;
      }
    }
    this.#at = at;
    exponent += zeros + this.#readExponent();
    this.hash = mix(this.hash, isZero ? ZERO : scramble(mix(scramble(digitsHash), exponent)));
  }

  #readExponent(): number {
    const bytes = this.#bytes;
    if (((bytes[this.#at] ?? 0) | 0x20) !== 0x65) return 0;
    const sign = bytes[++this.#at] ?? 0;
    if (!isDigit(sign)) this.#at++;
    let exponent = 0;
    while (isDigit(bytes[this.#at] ?? 0)) exponent = (exponent * 10 + (bytes[this.#at++] as number) - ZERO) | 0;
    return sign === MINUS ? -exponent : exponent;
  }
}

function isDigit(byte: number): boolean {
  return byte >= ZERO && byte <= 0x39;
}

/** A step of FNV-1a. */
function mix(hash: number, value: number): number {
  return Math.imul(hash ^ value, 0x1000193);
}

/** The finalizer of MurmurHash3. Without it, two members that swap their values would often have the same sum. */
function scramble(hash: number): number {
  const once = Math.imul(hash ^ (hash >>> 16), 0x85ebca6b);
  const twice = Math.imul(once ^ (once >>> 13), 0xc2b2ae35);
  return twice ^ (twice >>> 16);
}
