import type { Namespace } from '@meridian/core/cluster/placement/namespace';
import { createsKey } from '@meridian/core/record/edits/edit';
import type { WallClock } from '../../ports/clock.ts';
import type { KeyEffect } from '../gc/gc.ts';
import type { RequestOptions } from '../service/request.ts';
import type { ClientCommit } from './commit.ts';
import { withTtl } from './ttl.ts';

const NO_EXPIRY = Number.POSITIVE_INFINITY;

/**
 * Classifies each operation for `WriteThrottle`, which limits new keys while garbage collection is behind. The effect
 * is `'delete'`, the TTL in milliseconds of a key that the operation may create, or `undefined` for neither.
 * A write that is conditional on a version, such as a lock renewal, creates no key.
 */
export function classifyKeyEffects(
  { operations }: ClientCommit,
  { conditions }: RequestOptions,
  namespace: Namespace,
  clock: WallClock,
): readonly KeyEffect[] {
  return operations.map(({ action }) => {
    // The actions 'get' and 'check' write nothing.
    if (typeof action === 'string') return undefined;
    if (action.kind === 'delete') return 'delete';
    if (conditions?.ifMatch !== undefined) return undefined;
    if (action.kind !== 'edit') return withTtl(action.value, action.value, namespace, clock).ttlMs ?? NO_EXPIRY;
    const { ttlMs = 1_000 * (namespace.defaultTtlSeconds ?? NO_EXPIRY) } = action.edit;
    return createsKey(action.edit) ? (ttlMs ?? NO_EXPIRY) : undefined;
  });
}
