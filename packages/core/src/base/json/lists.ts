// Parses large JSON objects of row lists incrementally, without blocking the event loop.

import { type Coroutine, STEP_LENGTH } from '../coroutine.ts';

const [QUOTE, COMMA, BACKSLASH, LIST, LIST_END, OBJECT, OBJECT_END] = [34, 44, 92, 91, 93, 123, 125];
/** The nesting depth inside a list, and inside one of its rows. The outer object has depth 1. */
const [IN_LIST, IN_ROW] = [2, 3];
/** Limits for the text outside the lists (the *outline*) and for the cells of one row, because each of these is parsed without a pause. */
const OUTLINE_LENGTH_MAX = STEP_LENGTH;
const ROW_CELLS_MAX = 100;

/**
 * Parses a JSON object whose fields are lists of flat rows, such as `{"a":[["x",1],["y",2]]}`. `JSON.parse` would take hundreds of
 * milliseconds for a few megabytes of short rows, so long lists are given to it in pieces.
 * @throws SyntaxError, also for a long text of another shape; RangeError if a long text has more than `rowsMax` rows
 */
export function* parseLists(text: string, rowsMax: number): Coroutine<unknown> {
  if (text.length <= STEP_LENGTH) return JSON.parse(text);
  const scan = new ListScan(text);
  while (scan.step()) {
    if (scan.rows > rowsMax)
      throw new RangeError(
        `A hash or set in the legacy storage format has more than ${rowsMax} entries, and cannot be decoded. Overwrite or delete its key.`,
      );
    yield;
  }
  return scan.result();
}

/**
 * Parses each list in pieces, and the outline last. For `{"a":[["x",1]],"b":[]}`, the outline is `{"a":[0],"b":[1]}`.
 * `result` replaces each index with the parsed list.
 */
class ListScan {
  rows = 0;
  readonly #text: string;
  readonly #lists: unknown[][] = [];
  /** The text scanned so far, with the contents of each list replaced by that list's index in `#lists`. */
  #outline = '';
  #at = 0;
  /** The start offset of the text that has not yet been moved into `#lists` or `#outline`. */
  #unparsedFrom = 0;
  #depth = 0;
  #cells = 0;
  #isInString = false;

  constructor(text: string) {
    this.#text = text;
  }

  /** Scans the next piece of the text. Returns `false` if nothing was left to scan. */
  step(): boolean {
    const text = this.#text;
    const end = Math.min(text.length, this.#at + STEP_LENGTH);
    let at = this.#at;
    for (; at < end; at++) {
      const code = text.charCodeAt(at);
      if (code === QUOTE) this.#isInString = !this.#isInString;
      else if (!this.#isInString) this.#scanOutsideString(code, at);
      else if (code === BACKSLASH) at++;
    }
    const hadTextLeft = this.#at < text.length;
    this.#at = at;
    return hadTextLeft;
  }

  #scanOutsideString(code: number, at: number): void {
    if (code === LIST || code === OBJECT) this.#open(code, at);
    else if (code === LIST_END || code === OBJECT_END) {
      if (this.#depth-- === IN_LIST) this.#parseUpTo(at, at);
    } else if (code === COMMA) {
      if (this.#depth === IN_LIST && at - this.#unparsedFrom >= STEP_LENGTH) this.#parseUpTo(at, at + 1);
      else if (this.#depth === IN_ROW && ++this.#cells > ROW_CELLS_MAX) throw wrongShapeError();
    }
  }

  #open(code: number, at: number): void {
    this.#depth += 1;
    this.#cells = 0;
    if (this.#depth > IN_ROW || (code === OBJECT) !== (this.#depth === 1)) throw wrongShapeError();
    if (this.#depth !== IN_LIST) return;
    this.#addToOutline(`${this.#text.slice(this.#unparsedFrom, at + 1)}${this.#lists.push([]) - 1}`);
    this.#unparsedFrom = at + 1;
  }

  /** Adds the rows before the offset `end` to the current list. `next` is `end + 1` if a comma is at `end`. */
  #parseUpTo(end: number, next: number): void {
    const list = this.#lists.at(-1) as unknown[];
    const rows = JSON.parse(`[${this.#text.slice(this.#unparsedFrom, end)}]`) as unknown[];
    // A piece without rows is valid only if the whole list is empty. Otherwise the list has a stray comma.
    if (rows.length === 0 && (list.length > 0 || next > end)) throw wrongShapeError();
    for (const row of rows) list.push(row);
    this.rows += rows.length;
    this.#unparsedFrom = next;
  }

  #addToOutline(text: string): void {
    this.#outline += text;
    if (this.#outline.length > OUTLINE_LENGTH_MAX) throw wrongShapeError();
  }

  result(): unknown {
    if (this.#depth !== 0) throw wrongShapeError();
    this.#addToOutline(this.#text.slice(this.#unparsedFrom));
    return JSON.parse(this.#outline, (_name, value: unknown) =>
      Array.isArray(value) ? this.#lists[value[0] as number] : value,
    );
  }
}

function wrongShapeError(): SyntaxError {
  return new SyntaxError(
    'A hash or set in the legacy storage format is not a JSON object of arrays, and cannot be decoded. Overwrite or delete its key.',
  );
}
