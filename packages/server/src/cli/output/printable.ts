/** Replaces control characters, which could control the terminal, with `\ufffd`. Line ends and tabs stay. */
export function printable(text: string): string {
  return text.replaceAll(/\p{Cc}/gu, (character) => (character === '\n' || character === '\t' ? character : '\ufffd'));
}

/** The key on one line. A key with line ends, tabs or control characters is shown as a JSON string. */
export function shownKey(key: string): string {
  return printable(key) !== key || /[\n\t]/.test(key) ? printable(JSON.stringify(key)) : key;
}

/** The text as one word of a shell command, with quotes only if it needs them. */
export function shellWord(text: string): string {
  return /^[\w./:@%+,-]+$/.test(text) ? text : `'${text.replaceAll("'", "'\\''")}'`;
}
