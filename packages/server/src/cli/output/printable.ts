/** Replaces control characters, which could control the terminal, with `\ufffd`. Line breaks and tabs are kept. */
export function printable(text: string): string {
  return text.replaceAll(/\p{Cc}/gu, (character) => (character === '\n' || character === '\t' ? character : '\ufffd'));
}

/** Formats a key on one line. A key with line breaks, tabs or control characters is shown as a JSON string. */
export function formatKey(key: string): string {
  return printable(key) !== key || /[\n\t]/.test(key) ? printable(JSON.stringify(key)) : key;
}

/** Formats the text as one shell word, quoted only if necessary. */
export function quoteForShell(text: string): string {
  return /^[\w./:@%+,-]+$/.test(text) ? text : `'${text.replaceAll("'", "'\\''")}'`;
}
