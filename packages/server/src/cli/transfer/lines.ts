// Line handling for the input of `meridian import`. The text arrives as a stream of pieces, which may end mid-line.

/** One line of a text. */
export interface Line {
  /** Counted from 1. */
  readonly number: number;
  /** `undefined` if the line is longer than `ROW_LENGTH_MAX`. */
  readonly text: string | undefined;
}

/** The maximum length of a row, in characters. Leaves room for the largest value, in base64 or with escapes. */
export const ROW_LENGTH_MAX = 64 * 1024 * 1024;

/** Splits at `\n`, `\r\n` and `\r`. */
export async function* splitIntoLines(pieces: AsyncIterable<string>): AsyncGenerator<Line, void, void> {
  let fragments: string[] = [];
  let length = 0;
  let number = 0;
  let isAfterCarriageReturn = false;
  const append = (text: string) => {
    length += text.length;
    // Drop the rest of a line that is too long.
    if (length <= ROW_LENGTH_MAX) fragments.push(text);
  };
  const finishLine = (): Line => {
    const text = length > ROW_LENGTH_MAX ? undefined : fragments.join('');
    [fragments, length] = [[], 0];
    return { number: ++number, text };
  };
  for await (const piece of pieces) {
    const lineBreaks = /\r\n?|\n/g;
    let from = isAfterCarriageReturn && piece.startsWith('\n') ? 1 : 0;
    lineBreaks.lastIndex = from;
    for (let end = lineBreaks.exec(piece); end; end = lineBreaks.exec(piece)) {
      append(piece.slice(from, end.index));
      yield finishLine();
      from = lineBreaks.lastIndex;
    }
    if (piece !== '') isAfterCarriageReturn = piece.endsWith('\r');
    if (from < piece.length) append(piece.slice(from));
  }
  if (length > 0) yield finishLine();
}

export function countLineBreaks(text: string): number {
  return text.match(/\r\n?|\n/g)?.length ?? 0;
}

/** The index where line `number` starts. */
export function startOfLine(text: string, number: number): number {
  const lineBreaks = /\r\n?|\n/g;
  for (let line = 1; line < number; line++) if (!lineBreaks.test(text)) return text.length;
  return lineBreaks.lastIndex;
}

/** The text without its first `count` characters. */
export async function* skipCharacters(
  pieces: AsyncIterable<string> | Iterable<string>,
  count: number,
): AsyncGenerator<string, void, void> {
  let charactersToSkip = count;
  for await (const piece of pieces) {
    yield piece.slice(charactersToSkip);
    charactersToSkip = Math.max(0, charactersToSkip - piece.length);
  }
}
