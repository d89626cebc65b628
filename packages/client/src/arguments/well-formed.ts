import { warnOnce } from './given-options.ts';

const WARNING =
  'A string being written has an unpaired UTF-16 surrogate, for example because `slice` cut an emoji in half. UTF-8 cannot encode it, so U+FFFD is stored in its place.';

/** Replaces lone surrogates with U+FFFD, with a warning. For values only: in a key, the replacement would address a different key. */
export function replaceLoneSurrogates(text: string): string {
  if (text.isWellFormed()) return text;
  warnOnce(WARNING, WARNING);
  return text.toWellFormed();
}
