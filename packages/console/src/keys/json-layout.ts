const TOKENS = /"(?:[^"\\]|\\.)*"|[{}[\],:]|[^\s{}[\],:"]+/g;

/** Removes the whitespace between the tokens of a JSON text. */
export function compactJson(json: string): string {
  return json.match(TOKENS)?.join('') ?? '';
}

/** Indents a JSON text, and leaves everything else unchanged, such as the digits of long numbers. */
export function indentJson(json: string): string {
  const parts: string[] = [];
  let depth = 0;
  let previousToken = '';
  const newLine = (): string => `\n${'  '.repeat(depth)}`;
  for (const [token] of json.matchAll(TOKENS)) {
    const followsOpeningBracket = previousToken === '{' || previousToken === '[';
    if (token === '}' || token === ']') {
      depth--;
      parts.push(followsOpeningBracket ? token : newLine() + token);
    } else {
      parts.push(followsOpeningBracket || previousToken === ',' ? newLine() + token : token);
      if (token === '{' || token === '[') depth++;
      if (token === ':') parts.push(' ');
    }
    previousToken = token;
  }
  return parts.join('');
}
