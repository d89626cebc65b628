import { invalidBody, type MeridianError } from '@meridian/core/base/errors';
import type { Namespace } from '@meridian/core/cluster/placement/namespace';
import { TIME_MS_MAX } from '@meridian/core/record/causality/hybrid-clock';
import type { Edit } from '@meridian/core/record/edits/edit';
import type { ValueToStore } from '@meridian/core/record/mutation';
import type { TypedBytes } from '@meridian/core/record/values/compressed-value';
import type { WallClock } from '../../ports/clock.ts';
import type { PutValue } from '../service/key-values.ts';

/** Gives a value the TTL that the client requested, or else the namespace's default TTL. `null` means no expiry. */
export function withTtl(
  { body, contentType }: TypedBytes,
  requestedExpiry: Pick<PutValue, 'ttlSeconds' | 'expiresAtMs'>,
  { defaultTtlSeconds }: Pick<Namespace, 'defaultTtlSeconds'>,
  clock: WallClock,
): ValueToStore {
  if (requestedExpiry.expiresAtMs !== undefined) {
    const expiresAtMs = Math.min(requestedExpiry.expiresAtMs, TIME_MS_MAX);
    return { body, contentType, ttlMs: Math.max(1, Math.ceil(expiresAtMs - clock.wallMs())), expiresAtMs };
  }
  const { ttlSeconds = defaultTtlSeconds } = requestedExpiry;
  return {
    body,
    contentType,
    ttlMs: ttlSeconds === null ? null : Math.round(ttlSeconds * 1000),
    expiresAtMs: undefined,
  };
}

/** Adds the namespace's default TTL to an edit. It takes effect only if the edit creates the key and specifies no TTL. */
export function withDefaultTtl(edit: Edit, { defaultTtlSeconds }: Namespace): Edit {
  // A 'touch' only changes the TTL of an existing key.
  return edit.kind === 'touch' || defaultTtlSeconds === null
    ? edit
    : { ...edit, defaultTtlMs: defaultTtlSeconds * 1000 };
}

/** The error for a value whose expiry time has already passed, or `undefined` for any other value. */
export function rejectionIfExpired({ expiresAtMs }: PutValue, clock: WallClock): MeridianError | undefined {
  if (expiresAtMs === undefined || expiresAtMs > clock.wallMs()) return undefined;
  return invalidBody(
    'The time in "expiresAt" has passed, so the value would expire at once. Nothing was written. Send a "ttl" to give it a new TTL.',
    { reason: 'expired' },
  );
}
