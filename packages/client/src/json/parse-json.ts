// A `JSON.parse` that works around a V8 bug with escaped field names.

type Reviver = (name: string, value: unknown) => unknown;

const BLANKS_AND_COLON = /\s*:/y;

/**
 * Detects the bug. In some versions of V8, such as that of Node 26.10, `JSON.parse` compares the source text of a field name with
 * the names of earlier objects before it decodes the escapes. After parsing `{"a":1,"\\":1}`, it parses
 * `{"a":1,"\n":1}` as the same object.
 */
function misreadsNames(): boolean {
  const [first, second] = ['\\\\', '\\n'].map((name) => Object.keys(JSON.parse(`{"probe":1,"${name}":1}`)));
  return first?.[1] === second?.[1];
}

/** `JSON.parse`, with correct field names on every platform. Use it for anything that may be written back. */
export const parseJson: (text: string, reviver?: Reviver) => unknown = misreadsNames()
  ? parseWithPlainNames
  : (text, reviver) => JSON.parse(text, reviver);

/**
 * Replaces field names that contain escapes with placeholders while `JSON.parse` runs. The reviver
 * does not receive the real names of these fields.
 */
export function parseWithPlainNames(text: string, reviver?: Reviver): unknown {
  // Parsing the original text first also reports a syntax error at its true position.
  const parsed: unknown = JSON.parse(text, reviver);
  if (!text.includes('\\')) return parsed;
  // The marker is random, so no existing name can contain it.
  const marker = `${Math.random()}:`;
  const names = new Map<string, string>();
  let [rewrittenText, copiedUpTo] = ['', 0];
  for (let start = text.indexOf('"'); start >= 0;) {
    const end = endOfString(text, start + 1);
    const source = text.slice(start, end);
    BLANKS_AND_COLON.lastIndex = end;
    if (BLANKS_AND_COLON.test(text) && source.includes('\\')) {
      const placeholder = `${marker}${names.size}`;
      names.set(placeholder, JSON.parse(source));
      [rewrittenText, copiedUpTo] = [`${rewrittenText}${text.slice(copiedUpTo, start)}"${placeholder}"`, end];
    }
    start = text.indexOf('"', end);
  }
  if (names.size === 0) return parsed;
  return JSON.parse(rewrittenText + text.slice(copiedUpTo), (name, value: unknown) => {
    const isObject = typeof value === 'object' && value !== null && !Array.isArray(value);
    const restored = isObject
      ? Object.fromEntries(Object.entries(value).map(([key, field]) => [names.get(key) ?? key, field]))
      : value;
    return reviver ? reviver(name, restored) : restored;
  });
}

/** The position after the string's closing quote. */
export function endOfString(text: string, start: number): number {
  for (let quote = text.indexOf('"', start); quote >= 0; quote = text.indexOf('"', quote + 1)) {
    let slashes = 0;
    while (text[quote - 1 - slashes] === '\\') slashes += 1;
    if (slashes % 2 === 0) return quote + 1;
  }
  return text.length;
}
