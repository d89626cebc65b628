// Compiles Redis glob patterns, such as `user:*`, for key listings and pub/sub. `parseGlob` parses a pattern.

import type { Coroutine } from '@meridian/core/base/coroutine';
import { GlobMatcher, literalPrefixOf, parseGlob } from '@meridian/core/base/glob';
import { KEY_BYTES_MAX } from '@meridian/core/base/request-limits';
import { rejection } from '../protocol/replies.ts';
import { validUtf8KeyPrefix } from '../protocol/values.ts';

/** A glob pattern of `SCAN` and `KEYS`. Patterns and names are binary strings, with one character per byte. */
export interface Glob {
  /** The prefix that all matching keys share. */
  readonly prefix: string;
  /** Returns the names that match. */
  readonly filterMatching: (names: readonly string[]) => Coroutine<readonly string[]>;
}

/** @throws RedisError */
export function checkPattern(pattern: string): string {
  if (pattern.length > 2 * KEY_BYTES_MAX)
    throw rejection('VALUE_TOO_LARGE', `A pattern may have at most ${2 * KEY_BYTES_MAX} bytes.`);
  return pattern;
}

/** @throws RedisError */
export function compileGlob(pattern: string): Glob {
  const parts = parseGlob(checkPattern(pattern));
  return {
    prefix: validUtf8KeyPrefix(literalPrefixOf(parts)),
    filterMatching: (names) => new GlobMatcher(parts).filterMatching(names),
  };
}

/**
 * A matcher for names that arrive one at a time, such as channel names. `prefix` is the pattern's literal prefix, as a
 * binary string.
 * @throws RedisError
 */
export function compileNameMatcher(pattern: string): { prefix: string; matches: (name: string) => boolean } {
  const parts = parseGlob(checkPattern(pattern));
  let matcher: GlobMatcher | undefined;
  const matches = (name: string): boolean => {
    matcher ??= new GlobMatcher(parts);
    return matcher.matches(name);
  };
  return { prefix: literalPrefixOf(parts), matches };
}
