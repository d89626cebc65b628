// Parses the text of the key search box into a prefix and an optional glob pattern.

import { GlobMatcher, literalPrefixOf, parseGlob } from '@meridian/core/base/glob';

export interface Search {
  /** The prefix that all matching keys share. */
  readonly prefix: string;
  /** Absent if all keys with the prefix match. */
  readonly matches?: ((key: string) => boolean) | undefined;
}

/** A text with `*` is a pattern, as in Redis's `SCAN`. Any other text is a prefix, in which `?` and `[` are ordinary characters. */
export function parseSearch(text: string): Search {
  if (!text.includes('*')) return { prefix: text };
  // The parsed glob: one part per literal byte, wildcard or character class.
  const parts = parseGlob(toByteString(text));
  const literalPrefix = literalPrefixOf(parts);
  const prefix = new TextDecoder().decode(Uint8Array.from(literalPrefix, (byte) => byte.charCodeAt(0)));
  const rest = parts.slice(literalPrefix.length);
  // The wildcard `*` is parsed as a JavaScript symbol. If only that follows the literal prefix, no filter is needed.
  if (rest.every((part) => typeof part === 'symbol')) return { prefix };
  const matcher = new GlobMatcher(parts);
  return { prefix, matches: (key) => matcher.matches(toByteString(key)) };
}

/** The text's UTF-8 bytes as a string with one character per byte, because globs are matched bytewise. */
function toByteString(text: string): string {
  return Array.from(new TextEncoder().encode(text), (byte) => String.fromCharCode(byte)).join('');
}
