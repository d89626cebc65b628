const TOKENS = /"(?:[^"\\]|\\.)*"|[{}[\],:]|[^\s{}[\],:"]+/g;

/** Indents a JSON text, and leaves everything else unchanged, such as the digits of long numbers. */
export function indented(json: string): string {
  const parts: string[] = [];
  let depth = 0;
  let before = '';
  const line = (): string => `\n${'  '.repeat(depth)}`;
  for (const [token] of json.matchAll(TOKENS)) {
    const isOpened = before === '{' || before === '[';
    if (token === '}' || token === ']') {
      depth--;
      parts.push(isOpened ? token : line() + token);
    } else {
      parts.push(isOpened || before === ',' ? line() + token : token);
      if (token === '{' || token === '[') depth++;
      if (token === ':') parts.push(' ');
    }
    before = token;
  }
  return parts.join('');
}
