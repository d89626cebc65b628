import { warnOnce } from '../given-options.ts';

const WARNING =
  'A text has half of a surrogate pair, as after `slice` inside an emoji. UTF-8 cannot encode that, so U+FFFD is stored in its place.';

/** For values only. In a key, the replacement would name another key. */
export function wellFormed(text: string): string {
  if (text.isWellFormed()) return text;
  warnOnce(WARNING, WARNING);
  return text.toWellFormed();
}
