// Compiles Redis glob patterns, such as `user:*`, for key listings and pub/sub. `partsOf` parses a pattern.

import type { Coroutine } from '@meridian/core/base/coroutine';
import { Matcher, partsOf, startOf } from '@meridian/core/base/glob';
import { KEY_BYTES_MAX } from '../../admission/check-key.ts';
import { rejection } from '../protocol/replies.ts';
import { utf8StartOf } from '../protocol/values.ts';

/** A glob pattern of `SCAN` and `KEYS`. Patterns and names are binary strings, with one character per byte. */
export interface Glob {
  /** The prefix that all matching keys share. */
  readonly prefix: string;
  /** Returns the names that match. */
  readonly matching: (names: readonly string[]) => Coroutine<readonly string[]>;
}

/** @throws RedisError */
export function checkPattern(pattern: string): string {
  if (pattern.length > 2 * KEY_BYTES_MAX)
    throw rejection('VALUE_TOO_LARGE', `A pattern may have at most ${2 * KEY_BYTES_MAX} bytes.`);
  return pattern;
}

/** @throws RedisError */
export function globOf(pattern: string): Glob {
  const parts = partsOf(checkPattern(pattern));
  return { prefix: utf8StartOf(startOf(parts)), matching: (names) => new Matcher(parts).matching(names) };
}

/**
 * A matcher for names that arrive one at a time, such as channel names. `start` is the pattern's literal prefix, as a
 * binary string.
 * @throws RedisError
 */
export function nameMatcherOf(pattern: string): { start: string; matches: (name: string) => boolean } {
  const parts = partsOf(checkPattern(pattern));
  let matcher: Matcher | undefined;
  const matches = (name: string): boolean => {
    matcher ??= new Matcher(parts);
    return matcher.matches(name);
  };
  return { start: startOf(parts), matches };
}
