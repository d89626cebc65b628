import type { Overlap } from '@meridian/client/api/types';
import { SettingError } from '../../config/setting-error.ts';

/** The flags of write commands that say what a write replaces, make it conditional, or make it safe to retry. */
export interface ConditionFlags {
  readonly context?: string;
  readonly overlap?: Overlap;
  readonly ifMatch?: string;
  readonly idempotencyKey?: string;
}

/**
 * Validates the flags before a request is sent. An empty flag usually comes from an unset shell variable, and its
 * condition could never hold. A context with invalid characters could not be sent by `fetch`.
 * @throws SettingError if a flag is empty, or the context is malformed
 */
export function parseConditionFlags({ context, overlap, ifMatch, idempotencyKey }: ConditionFlags): ConditionFlags {
  if (overlap !== undefined && context === undefined) throw new SettingError('--overlap', 'needs --context');
  if (ifMatch?.trim() === '') throw new SettingError('--if-match', 'expected an entity tag, found an empty string');
  if (idempotencyKey === '') throw new SettingError('--idempotency-key', 'expected a key, found an empty string');
  if (context !== undefined && !/^[\w-]+$/.test(context))
    throw new SettingError(
      '--context',
      `expected the "context" field that "meridian get --json" prints, found ${JSON.stringify(context)}`,
    );
  return {
    ...(context === undefined ? {} : { context }),
    ...(overlap === undefined ? {} : { overlap }),
    ...(ifMatch === undefined ? {} : { ifMatch: ifMatch.trim() }),
    ...(idempotencyKey === undefined ? {} : { idempotencyKey }),
  };
}
