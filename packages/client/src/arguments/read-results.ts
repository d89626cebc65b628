// Handles the result of a read that a program passes as the options of its write, as in `put(key, value, await read(key))`.

import type { Finding } from '../api/types.ts';
import { invalidArgumentError } from './validators.ts';
import { contextOfWinner } from './values.ts';

type GivenOptions = Readonly<Record<string, unknown>>;

/** The entries that mirrors have returned. Unlike those of `get`, their fields do not tell them from listed keys. */
export const MIRRORED_ENTRIES = new WeakSet<object>();

/**
 * These results are `undefined` for a missing key, so the same line of code would then write without any condition.
 * @throws MeridianRequestError INVALID_PARAMETER
 */
export function rejectOptionalEntry(method: string, options: GivenOptions): void {
  const isOfGet = 'value' in options && 'time' in options && 'head' in options;
  if (isOfGet || MIRRORED_ENTRIES.has(options))
    throw invalidArgumentError(
      'options',
      `\`${method}\` does not take ${isOfGet ? 'the result of `get`' : "a mirror's entry"} as its options: for a missing key that is undefined, and the write would have no condition. Nothing was written. Pass the result of \`read\`, which a missing key has too, or use \`update\`.`,
    );
}

/**
 * For a write that cannot depend on an earlier read. Ignoring the context would drop the caller's condition.
 * @throws MeridianRequestError INVALID_PARAMETER
 */
export function rejectUnusedContext(method: string, { context }: GivenOptions): void {
  if (context === undefined) return;
  const advice = method.startsWith('tx.')
    ? 'Read the key with `tx.get`, which makes the transaction depend on it.'
    : 'To write only if the key is unchanged, pass the result of `read` to `put` or `merge`, or use `ifMatch` in a strong namespace.';
  throw invalidArgumentError(
    'context',
    `\`${method}\` has no option \`context\`, and takes no result of a read, because it applies to the current value. Nothing was written. Leave it out. ${advice}`,
  );
}

/**
 * If the options of a put are the result of `read`, adds the media type and expiry of the value that was read. Among
 * siblings, the put replaces only that value, because the program may not have looked at the others.
 */
export function withReadValue(options: GivenOptions): GivenOptions {
  const { entry, context } = options as Partial<Finding>;
  if (!entry) return options;
  const { contentType, encoding, expiresAt } = entry;
  const mediaType = options.contentType === undefined ? { contentType, encoding } : undefined;
  const winner = context === entry.context ? contextOfWinner(entry) : undefined;
  return { expiresAt, ...mediaType, ...options, context: winner ?? context };
}

/**
 * In `{ context: entry?.context }`, a read that found nothing must not turn into a write without a condition.
 * @throws MeridianRequestError INVALID_PARAMETER
 */
export function rejectContextOfMissingKey(
  options: Parameters<typeof contextOfWinner>[0] & { readonly context?: unknown },
): void {
  if (!('context' in options) || (contextOfWinner(options) ?? options.context) !== undefined) return;
  if ('ifMatch' in options || 'ifNoneMatch' in options) return;
  throw invalidArgumentError(
    'context',
    '`context` is undefined, so this write would replace whatever others have written since your read. Use `update`, or the `context` from `read`, which a missing key has too. To replace any value, leave the option out.',
  );
}
