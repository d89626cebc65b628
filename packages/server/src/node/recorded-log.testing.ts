import type { Log } from '../ports/log.ts';

/** A log that keeps its lines. Each has its fields, its level and its message. */
export function recordedLog(): Log & { readonly lines: readonly object[] } {
  const lines: object[] = [];
  const at = (level: string) => (fields: object, message: string) => void lines.push({ ...fields, level, message });
  return { lines, debug: at('debug'), info: at('info'), warn: at('warn'), error: at('error') };
}
