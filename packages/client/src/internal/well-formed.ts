import { warnOnce } from '../given-options.ts';

const WARNING =
  'A text has half of a surrogate pair, as after `slice` inside an emoji. UTF-8 cannot encode that, so U+FFFD is stored in its place.';

/** Replaces lone surrogates with U+FFFD, with a warning. For values only: in a key, the replacement would address a different key. */
export function wellFormed(text: string): string {
  if (text.isWellFormed()) return text;
  warnOnce(WARNING, WARNING);
  return text.toWellFormed();
}
