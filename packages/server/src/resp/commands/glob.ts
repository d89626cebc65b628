import { KEY_BYTES_MAX } from '../../front/check-key.ts';
import { RedisError } from '../replies.ts';
import { utf8TextOf } from '../values.ts';

/** A pattern of `SCAN` and `KEYS`, with `*`, `?`, `[a-c]`, `[^a]` and `\`. It compares bytes, so patterns and names are binary text. */
export interface Glob {
  /** The text that all matching keys begin with. */
  readonly prefix: string;
  readonly matches: (name: string) => boolean;
}

const ANY_TEXT = Symbol('any text');
/** One character, a test for one, or `*`. */
type Part = string | ((character: string) => boolean) | typeof ANY_TEXT;

const PART = /\*+|\?|\[(\^?)((?:\\.|[^\]])*)\]?|\\?(.)/gs;
const CHOICE = /\\(.)|(.)-(.)|(.)/gs;

/** @throws RedisError */
export function globOf(pattern: string): Glob {
  if (pattern.length > 2 * KEY_BYTES_MAX)
    throw new RedisError(`ERR A pattern may have at most ${2 * KEY_BYTES_MAX} bytes.`);
  const parts = Array.from(pattern.matchAll(PART), ([whole, not, choices, plain]): Part => {
    if (plain !== undefined) return plain;
    if (choices !== undefined) return oneOf(choices, not === '^');
    return whole === '?' ? () => true : ANY_TEXT;
  });
  const plainCount = parts.findIndex((part) => typeof part !== 'string');
  let start = (plainCount < 0 ? parts : parts.slice(0, plainCount)).join('').slice(0, KEY_BYTES_MAX);
  // It may end within a character.
  while (utf8TextOf(start) === undefined) start = start.slice(0, -1);
  return { prefix: utf8TextOf(start) as string, matches: (name) => matches(parts, name) };
}

function oneOf(choices: string, isNegated: boolean): (character: string) => boolean {
  const ranges = Array.from(choices.matchAll(CHOICE), ([, escaped, from, to, plain]) =>
    [escaped ?? from ?? plain, escaped ?? to ?? plain].sort(
      (one = '', other = '') => Number(one > other) - Number(one < other),
    ),
  ) as [string, string][];
  return (character) => isNegated !== ranges.some(([from, to]) => character >= from && character <= to);
}

/** It goes back only to the last `*`. A regular expression could take for ever on a pattern with many. */
function matches(parts: readonly Part[], name: string): boolean {
  let [partAt, nameAt] = [0, 0];
  let [starAt, starEnd] = [-1, 0];
  while (nameAt < name.length) {
    const part = parts[partAt];
    const character = name[nameAt] as string;
    if (part === ANY_TEXT) [starAt, starEnd] = [partAt++, nameAt];
    else if (part === character || (typeof part === 'function' && part(character)))
      [partAt, nameAt] = [partAt + 1, nameAt + 1];
    else if (starAt >= 0) [partAt, nameAt] = [starAt + 1, ++starEnd];
    else return false;
  }
  return parts.slice(partAt).every((part) => part === ANY_TEXT);
}
