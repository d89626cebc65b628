import { endOfString, parseJson } from './parse-json.ts';

export { endOfString };

/** A number with the text that it had in JSON. `JSON.rawJSON` makes them where it exists: Node 22 and newer browsers. */
export class ExactNumber {
  readonly rawJSON: string;

  constructor(rawJSON: string) {
    this.rawJSON = rawJSON;
  }

  /** For `JSON.stringify`. The client itself writes the exact text. */
  toJSON(): number {
    return Number(this.rawJSON);
  }
}

const { rawJSON = (text: string): unknown => new ExactNumber(text), isRawJSON = () => false } = JSON as {
  readonly rawJSON?: (text: string) => unknown;
  readonly isRawJSON?: (value: unknown) => boolean;
};

/** The text of a number of `parseExact`. `undefined` for all else, also for a program's own object with a field `rawJSON`. */
export function exactTextOf(value: unknown): string | undefined {
  return value instanceof ExactNumber || isRawJSON(value) ? (value as ExactNumber).rawJSON : undefined;
}

const NUMBERS = /-?\d+(?:\.\d+)?(?:[eE][+-]?\d+)?/g;
/** Shorter integers are exact in JavaScript. */
const LONG_INTEGER = /\d{16}/;
const INTEGER = /^-?\d{16,}$/;

/** The digits of integers that JavaScript has rounded, by the rounded number. `undefined` if several became the same number. */
export type Digits = ReadonlyMap<number, string | undefined>;

/** The rounded integers in a JSON text. `undefined` if there are none. */
export function digitsIn(text: string): Digits | undefined {
  if (!LONG_INTEGER.test(text)) return undefined;
  const digits = new Map<number, string | undefined>();
  outsideStrings(text, (part) => {
    for (const [source] of part.matchAll(NUMBERS)) {
      const number = Number(source);
      if (!INTEGER.test(source) || String(number) === source) continue;
      digits.set(number, digits.has(number) && digits.get(number) !== source ? undefined : source);
    }
    return part;
  });
  return digits.size === 0 ? undefined : digits;
}

/**
 * Like `JSON.parse`, but writing the result to JSON gives numbers as they were in the source: `1.0`, `1e400`,
 * `12345678901234567890`. On platforms without `JSON.rawJSON`, such as Node 20, only the client's own calls write them so.
 */
export function parseExact(text: string): unknown {
  // Numbers that would change are parsed as strings with a mark. Nobody can have written the mark into a value before.
  const mark = `${Math.random()}:`;
  const marked = outsideStrings(text, (part) =>
    part.replace(NUMBERS, (source) => (String(Number(source)) === source ? source : `"${mark}${source}"`)),
  );
  if (marked.length === text.length) return parseJson(text);
  return parseJson(marked, (_name, value: unknown) =>
    typeof value === 'string' && value.startsWith(mark) ? rawJSON(value.slice(mark.length)) : value,
  );
}

/** Changes the parts of a JSON text between its strings. */
function outsideStrings(text: string, change: (part: string) => string): string {
  const parts: string[] = [];
  let at = 0;
  for (;;) {
    const opening = text.indexOf('"', at);
    if (opening < 0) break;
    const end = endOfString(text, opening + 1);
    parts.push(change(text.slice(at, opening)), text.slice(opening, end));
    at = end;
  }
  parts.push(change(text.slice(at)));
  return parts.join('');
}
