const [TAB, NEWLINE, RETURN, BLANK, QUOTE, COMMA, BACKSLASH] = [0x09, 0x0a, 0x0d, 0x20, 0x22, 0x2c, 0x5c];
const [BRACKET_OPEN, BRACKET_CLOSE, BRACE_OPEN, BRACE_CLOSE] = [0x5b, 0x5d, 0x7b, 0x7d];
/** Characters that are skipped between values. Concatenated files can have byte-order marks there. */
const SKIPPED_BETWEEN_VALUES = new Set([TAB, BLANK, 0xfeff]);

/** Whether a character is the first of a value, the last of a value, the delimiter after a value, or none of these. */
export type Bound = 'first' | 'last' | 'after' | undefined;

/**
 * Finds where each value starts and ends in an import file such as `[{...}, {...}]` or `{...} {...}`. The values are
 * the elements of outermost arrays, and consecutive objects. Consumes one character at a time. It does not parse the
 * values, so it also finds the boundaries of invalid values.
 */
export class JsonBoundaryScanner {
  #isInArray = false;
  #isInValue = false;
  #isInString = false;
  #isEscaped = false;
  /** The number of open brackets and braces in the value. */
  #depth = 0;

  get isInValue(): boolean {
    return this.#isInValue;
  }

  /** True if the input may not end here. */
  get isIncomplete(): boolean {
    return this.#isInArray || this.#depth > 0 || this.#isInString;
  }

  /** Consumes the character with this code, and returns its role. */
  next(code: number): Bound {
    if (this.#isInString) return this.#inString(code);
    if (this.#depth > 0) return this.#inBrackets(code);
    if (code === COMMA || isLineEnd(code) || (code === BRACKET_CLOSE && this.#isInArray)) {
      if (code === BRACKET_CLOSE) this.#isInArray = false;
      return this.#end('after');
    }
    const isFirst = !this.#isInValue;
    if (isFirst && SKIPPED_BETWEEN_VALUES.has(code)) return undefined;
    if (isFirst && code === BRACKET_OPEN && !this.#isInArray) {
      this.#isInArray = true;
      return undefined;
    }
    this.#isInValue = true;
    if (code === QUOTE) this.#isInString = true;
    else if (code === BRACE_OPEN || code === BRACKET_OPEN) this.#depth = 1;
    return isFirst ? 'first' : undefined;
  }

  #inBrackets(code: number): Bound {
    if (code === QUOTE) this.#isInString = true;
    else if (code === BRACE_OPEN || code === BRACKET_OPEN) this.#depth++;
    else if (code === BRACE_CLOSE || code === BRACKET_CLOSE) this.#depth--;
    return this.#depth === 0 ? this.#end('last') : undefined;
  }

  #inString(code: number): Bound {
    // JSON strings cannot contain line breaks, so a quote is missing. Continue with the next line, which may be valid.
    if (isLineEnd(code)) return this.#end('after');
    if (this.#isEscaped) this.#isEscaped = false;
    else if (code === BACKSLASH) this.#isEscaped = true;
    else if (code === QUOTE) this.#isInString = false;
    return undefined;
  }

  #end(bound: 'last' | 'after'): Bound {
    const wasInValue = this.#isInValue;
    this.#isInValue = this.#isInString = this.#isEscaped = false;
    this.#depth = 0;
    return wasInValue ? bound : undefined;
  }
}

function isLineEnd(code: number): boolean {
  return code === NEWLINE || code === RETURN;
}
