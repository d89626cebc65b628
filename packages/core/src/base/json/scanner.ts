// A resumable JSON validator that scans bytes without building values.

/** The maximum nesting depth of arrays and objects, far above that of real data. */
export const JSON_DEPTH_MAX = 200;

/** The scanner pauses after this many bytes, so that other work can run. Scanning them takes under a millisecond, whatever they contain. */
export const PAUSE_BYTES = 32 * 1024;

/** Invalid JSON. The message is written to complete a sentence that begins with "The body". */
export class JsonError extends Error {
  override readonly name = 'JsonError';
}

const QUOTE = 0x22;
const COMMA = 0x2c;
const COLON = 0x3a;
const BACKSLASH = 0x5c;
const BRACKET_OPEN = 0x5b;
const BRACKET_CLOSE = 0x5d;
const BRACE_OPEN = 0x7b;
const BRACE_CLOSE = 0x7d;

/** An offset beyond the end of any body. Passed as `pauseAt` where the scanner must not pause. */
const NEVER_PAUSE = 2 ** 30;

/** The bytes of `true`, `false` and `null`, keyed by their first byte. */
const LITERALS = new Map(['true', 'false', 'null'].map((text) => [text.charCodeAt(0), asciiOf(text)]));

const IS_SPACE = byteLookupTable(asciiOf(' \n\r\t'));
/** The bytes that need attention inside a JSON string: the quote, the backslash and control characters. */
const IS_SPECIAL = byteLookupTable([QUOTE, BACKSLASH, ...Array(0x20).keys()]);
/** Bytes that may follow a backslash, besides `u`. */
const IS_ESCAPE = byteLookupTable(asciiOf('"\\/bfnrt'));
const IS_HEX = byteLookupTable(asciiOf('0123456789abcdefABCDEF'));

/**
 * The stack of open arrays and objects: 1 for an object, 0 for an array. All scanners share it, because each needs it only while
 * `skipValue` runs, and allocating one for each scanner would slow down small values.
 */
const isObject = new Uint8Array(JSON_DEPTH_MAX);

/**
 * Checks JSON without building values, so that a value can be stored as the bytes that were sent. This preserves numbers beyond
 * double precision, the order of members, and members named `__proto__`. The bytes must be UTF-8: that is not checked here.
 */
export class JsonScanner<Bytes extends Uint8Array = Uint8Array> {
  readonly bytes: Bytes;
  /** Whether any string in the last skipped value contains an escape. */
  hasEscapes = false;
  #at: number;
  #pauseAt: number;
  /**
   * Where a paused `skipValue` resumes: whether it was inside a string, and its copy of the shared stack `isObject`.
   */
  #paused: { readonly isInText: boolean; readonly open: Uint8Array } | undefined;

  /** Starts at the offset `at`. */
  constructor(bytes: Bytes, at = 0) {
    this.bytes = bytes;
    this.#at = at;
    this.#pauseAt = at + PAUSE_BYTES;
  }

  get offset(): number {
    return this.#at;
  }

  /** Whether `PAUSE_BYTES` were read since the last pause. The caller must pause then. */
  isPauseDue(): boolean {
    if (this.#at < this.#pauseAt) return false;
    this.#pauseAt = this.#at + PAUSE_BYTES;
    return true;
  }

  /** Skips white space and returns the next byte without consuming it, or -1 at the end. */
  peek(): number {
    this.#at = afterSpace(this.bytes, this.#at);
    return this.bytes[this.#at] ?? -1;
  }

  /** Consumes `byte`, which must come next. `what` names it in the error. */
  take(byte: number, what: string): void {
    if (this.peek() !== byte) this.#fail(`${what} was expected`);
    this.#at++;
  }

  /** Consumes `byte` if it comes next, and returns whether it did. */
  takeIf(byte: number): boolean {
    if (this.peek() !== byte) return false;
    this.#at++;
    return true;
  }

  /** Checks that nothing but white space is left. */
  expectEnd(): void {
    if (this.peek() !== -1) this.#fail('something follows the end of the value');
  }

  /**
   * Validates and skips one value. Every `PAUSE_BYTES` it pauses and returns `false`; the next call then resumes the same value.
   *
   * This is one long function with local variables, because that takes half the time of several functions that share fields.
   */
  skipValue(): boolean {
    const { bytes } = this;
    const pauseAt = this.#pauseAt;
    let at = this.#at;
    let isInText = false;
    let depth = 0;
    if (this.#paused === undefined) {
      this.hasEscapes = false;
    } else {
      const { open } = this.#paused;
      isObject.set(open);
      depth = open.length;
      isInText = this.#paused.isInText;
      this.#paused = undefined;
    }
    for (;;) {
      if (at >= pauseAt) return this.#pause(at, isInText, depth);
      if (!isInText) {
        at = afterSpace(bytes, at);
        const byte = bytes[at];
        if (byte === QUOTE) {
          isInText = true;
          at++;
        } else if (byte === BRACE_OPEN) {
          this.#open(depth++, 1);
          at = afterSpace(bytes, at + 1);
          if (bytes[at] !== BRACE_CLOSE) {
            at = this.#afterName(at);
            continue;
          }
        } else if (byte === BRACKET_OPEN) {
          this.#open(depth++, 0);
          at = afterSpace(bytes, at + 1);
          if (bytes[at] !== BRACKET_CLOSE) continue;
        } else {
          at = this.#afterLiteral(at);
        }
      }
      if (isInText) {
        at = this.#afterString(at, pauseAt);
        if (at < 0) return this.#pause(-at, true, depth);
        isInText = false;
      }
      // A value has ended. Consume the brackets and braces that close after it, up to the next comma.
      for (;;) {
        if (depth === 0) {
          this.#at = at;
          return true;
        }
        at = afterSpace(bytes, at);
        const byte = bytes[at];
        const inObject = isObject[depth - 1] === 1;
        at++;
        if (byte === COMMA) {
          if (inObject) at = this.#afterName(afterSpace(bytes, at));
          break;
        }
        if (byte !== (inObject ? BRACE_CLOSE : BRACKET_CLOSE))
          this.#fail(`a comma or the end of the ${inObject ? 'object' : 'array'} was expected`, at - 1);
        depth--;
      }
    }
  }

  #open(depth: number, kind: 0 | 1): void {
    if (depth === JSON_DEPTH_MAX) throw new JsonError(`is nested more than ${JSON_DEPTH_MAX} levels deep`);
    isObject[depth] = kind;
  }

  #pause(at: number, isInText: boolean, depth: number): false {
    this.#at = at;
    this.#pauseAt = at + PAUSE_BYTES;
    this.#paused = { isInText, open: isObject.slice(0, depth) };
    return false;
  }

  /** The offset after the name of a member and its colon. */
  #afterName(from: number): number {
    if (this.bytes[from] !== QUOTE) this.#fail('a member name was expected', from);
    const at = afterSpace(this.bytes, this.#afterString(from + 1, NEVER_PAUSE));
    if (this.bytes[at] !== COLON) this.#fail('a colon was expected', at);
    return at + 1;
  }

  /** The offset after a string's closing quote. If the scan reaches `pauseAt` first, returns the offset reached, negated. */
  #afterString(from: number, pauseAt: number): number {
    const { bytes } = this;
    let at = from;
    for (;;) {
      let byte = bytes[at] as number;
      while (IS_SPECIAL[byte] === 0 && at < pauseAt) byte = bytes[++at] as number;
      if (byte === QUOTE) return at + 1;
      if (byte === undefined) this.#fail('a string does not end', at);
      if (at >= pauseAt) return -at;
      if (byte !== BACKSLASH) this.#fail('a string has an unescaped control character', at);
      at = this.#afterEscape(at);
    }
  }

  #afterEscape(at: number): number {
    const { bytes } = this;
    const kind = bytes[at + 1] as number;
    this.hasEscapes = true;
    if (IS_ESCAPE[kind] === 1) return at + 2;
    if (kind === 0x75 && isHex(bytes, at + 2) && isHex(bytes, at + 4)) return at + 6;
    return this.#fail('a string has an unknown escape', at);
  }

  /** The offset after a number, `true`, `false` or `null`. */
  #afterLiteral(at: number): number {
    const { bytes } = this;
    const first = bytes[at] as number;
    if (first < 0x40) return this.#afterNumber(at);
    const literal = LITERALS.get(first);
    if (literal === undefined) return this.#fail('a value was expected', at);
    for (let index = 1; index < literal.length; index++) {
      if (bytes[at + index] !== literal[index]) this.#fail('a value was expected', at);
    }
    return at + literal.length;
  }

  #afterNumber(from: number): number {
    const { bytes } = this;
    const start = bytes[from] === 0x2d ? from + 1 : from;
    let at = bytes[start] === 0x30 ? start + 1 : afterDigits(bytes, start);
    if (at === start) this.#fail('a value was expected', from);
    if (bytes[at] === 0x2e) at = this.#afterRequiredDigits(at + 1);
    if (bytes[at] === 0x65 || bytes[at] === 0x45) {
      const sign = bytes[at + 1];
      at = this.#afterRequiredDigits(sign === 0x2b || sign === 0x2d ? at + 2 : at + 1);
    }
    return at;
  }

  #afterRequiredDigits(from: number): number {
    const at = afterDigits(this.bytes, from);
    if (at === from) this.#fail('a digit was expected', at);
    return at;
  }

  #fail(reason: string, at = this.#at): never {
    throw new JsonError(`is not JSON: ${reason} at byte ${at}`);
  }
}

function afterSpace(bytes: Uint8Array, from: number): number {
  let at = from;
  let byte = bytes[at] as number;
  while (byte <= 0x20 && IS_SPACE[byte] === 1) byte = bytes[++at] as number;
  return at;
}

function asciiOf(text: string): Uint8Array {
  return Uint8Array.from(text, (character) => character.charCodeAt(0));
}

function byteLookupTable(bytes: Iterable<number>): Uint8Array {
  const table = new Uint8Array(256);
  for (const byte of bytes) table[byte] = 1;
  return table;
}

function afterDigits(bytes: Uint8Array, from: number): number {
  let at = from;
  let byte = bytes[at] as number;
  while (byte >= 0x30 && byte <= 0x39) byte = bytes[++at] as number;
  return at;
}

function isHex(bytes: Uint8Array, at: number): boolean {
  return IS_HEX[bytes[at] as number] === 1 && IS_HEX[bytes[at + 1] as number] === 1;
}
