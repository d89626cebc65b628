/** A bare word, a double-quoted string with escapes, or a single-quoted string. */
const ARGUMENT = /(?:([^ \t\r"'][^ \t\r]*)|"((?:[^"\\]|\\.)*)"|'((?:[^'\\]|\\.)*)')(?:[ \t\r]+|$)/sy;
const ESCAPES: Readonly<Record<string, string>> = { n: '\n', r: '\r', t: '\t', b: '\b', a: '\x07' };

/** Parses the arguments of an inline command, as typed with `nc` for example. `undefined` if a quote is not closed. */
export function lineArguments(line: string): readonly string[] | undefined {
  const found: string[] = [];
  ARGUMENT.lastIndex = line.search(/[^ \t\r]|$/);
  while (ARGUMENT.lastIndex < line.length) {
    const match = ARGUMENT.exec(line);
    if (!match) return undefined;
    const [, word, doubleQuoted, singleQuoted = ''] = match;
    found.push(
      word ?? doubleQuoted?.replace(/\\(x[\da-fA-F]{2}|.)/gs, unescaped) ?? singleQuoted.replaceAll("\\'", "'"),
    );
  }
  return found;
}

function unescaped(_all: string, code: string): string {
  return code.length > 1 ? String.fromCharCode(Number.parseInt(code.slice(1), 16)) : (ESCAPES[code] ?? code);
}
