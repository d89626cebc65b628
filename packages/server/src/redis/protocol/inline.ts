/** A bare word, a double-quoted string with escapes, or a single-quoted string. */
const ARGUMENT = /(?:([^ \t\r"'][^ \t\r]*)|"((?:[^"\\]|\\.)*)"|'((?:[^'\\]|\\.)*)')(?:[ \t\r]+|$)/sy;
const ESCAPES: Readonly<Record<string, string>> = { n: '\n', r: '\r', t: '\t', b: '\b', a: '\x07' };

/** Parses an inline (plain text) Redis command, as typed with `nc`. `undefined` if a quote is not closed. */
export function parseInlineCommand(line: string): readonly string[] | undefined {
  const words: string[] = [];
  ARGUMENT.lastIndex = line.search(/[^ \t\r]|$/);
  while (ARGUMENT.lastIndex < line.length) {
    const match = ARGUMENT.exec(line);
    if (!match) return undefined;
    const [, word, doubleQuoted, singleQuoted = ''] = match;
    words.push(
      word ?? doubleQuoted?.replace(/\\(x[\da-fA-F]{2}|.)/gs, decodeEscape) ?? singleQuoted.replaceAll("\\'", "'"),
    );
  }
  return words;
}

function decodeEscape(_all: string, code: string): string {
  return code.length > 1 ? String.fromCharCode(Number.parseInt(code.slice(1), 16)) : (ESCAPES[code] ?? code);
}
