import { ROW_LENGTH_MAX } from '../lines.ts';
import { JsonBoundaryScanner } from './json-bounds.ts';

/** The text of one value in an input that has several, such as `[{...}, {...}]` or `{...} {...}`. */
export interface JsonText {
  /** `undefined` if it is longer than `ROW_LENGTH_MAX`. */
  readonly text: string | undefined;
  /** The line where the value starts, counted from 1. */
  readonly line: number;
  /** The index of the value, counted from 1. */
  readonly item: number;
  /** The input ended within the value, or within the array after it. */
  readonly isCutOff: boolean;
}

const NEWLINE = 0x0a;
const RETURN = 0x0d;

/**
 * Splits JSON into the elements of its outermost arrays, and into consecutive objects. Streams the
 * input, so that files may be of any size, and keeps the exact text of numbers.
 */
export async function* splitJsonValues(pieces: AsyncIterable<string>): AsyncGenerator<JsonText, void, void> {
  const bounds = new JsonBoundaryScanner();
  let fragments: string[] = [];
  let length = 0;
  let [line, startLine, item, previousCode] = [1, 1, 0, 0];
  const append = (text: string) => {
    length += text.length;
    if (length <= ROW_LENGTH_MAX) fragments.push(text);
  };
  const finishValue = (isCutOff: boolean): JsonText => {
    const text = length > ROW_LENGTH_MAX ? undefined : fragments.join('');
    [fragments, length] = [[], 0];
    return { text, line: startLine, item: ++item, isCutOff };
  };
  for await (const piece of pieces) {
    let from = 0;
    for (let at = 0; at < piece.length; at++) {
      const code = piece.charCodeAt(at);
      const bound = bounds.next(code);
      if (bound === 'first') [from, startLine] = [at, line];
      else if (bound !== undefined) {
        append(piece.slice(from, bound === 'last' ? at + 1 : at));
        yield finishValue(false);
      }
      if (code === RETURN || (code === NEWLINE && previousCode !== RETURN)) line++;
      previousCode = code;
    }
    if (bounds.isInValue) append(piece.slice(from));
  }
  if (!bounds.isInValue) startLine = line;
  if (bounds.isInValue || bounds.isIncomplete) yield finishValue(bounds.isIncomplete);
}
