import { readFileSync } from 'node:fs';

/** A change to one source file. */
export interface Edit {
  /** From the root of the repository. */
  readonly file: string;
  /** Must occur exactly once in the file. */
  readonly find: string;
  readonly replacement: string;
}

export const ROOT = new URL('../../../', import.meta.url).href;

export function sourceOf({ file }: Edit): string {
  return readFileSync(new URL(file, ROOT), 'utf8');
}

export function applyEdit(source: string, { file, find, replacement }: Edit): string {
  const parts = source.split(find);
  if (parts.length === 2) return parts.join(replacement);
  throw new Error(
    `a mutation in test/simulation replaces this text, which must occur exactly once in ${file}: ${find}`,
  );
}
