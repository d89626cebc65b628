import { parseDurationMs } from '@meridian/core/base/duration';
import { InvalidArgumentError } from 'commander';
import { SettingError } from '../../config/setting-error.ts';

/** Describes what `parseTtlSeconds` accepts, for messages. */
export const TTL_FORMS = 'seconds, a time such as 5m, 12h or 7d (in whole seconds), or null for never';

/** Returns whole seconds, `null` for a value that never expires, or `undefined` if the text is not a valid TTL. */
export function parseTtlSeconds(text: string): number | null | undefined {
  if (text === 'null') return null;
  const seconds = (parseDurationMs(text, 's') ?? 0) / 1_000;
  return seconds > 0 && Number.isInteger(seconds) ? seconds : undefined;
}

/**
 * Converts the `--ttl` flag into a write option.
 * @throws SettingError
 */
export function parseTtlFlag({ ttl }: { readonly ttl?: string }): { ttlSeconds?: number | null } {
  if (ttl === undefined) return {};
  const ttlSeconds = parseTtlSeconds(ttl);
  if (ttlSeconds === undefined) throw new SettingError('--ttl', `expected ${TTL_FORMS}, found '${ttl}'`);
  return { ttlSeconds };
}

/** Parses the value of a duration flag that cannot be `null`. */
export function parseDurationSeconds(text: string): number {
  const count = parseTtlSeconds(text);
  if (typeof count !== 'number') throw new InvalidArgumentError('Expected seconds, or a time such as 5m, 12h or 7d.');
  return count;
}
