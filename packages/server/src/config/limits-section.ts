import type { Rate, RateLimits } from '@meridian/core/cluster/access/rate-limits';
import type { ClusterDocument } from './cluster-schema.ts';
import type { ConfigErrorFactory } from './setting-error.ts';

type RawLimits = NonNullable<ClusterDocument['limits']>;

/**
 * Converts the cluster file's `limits` section, and fills in defaults. Throws the error that `errorAt`
 * returns for token or role limits in a cluster without access control.
 */
export function parseLimitsSection(
  { perToken, perAddress, roles = {} }: RawLimits,
  hasAccess: boolean,
  errorAt: ConfigErrorFactory,
): RateLimits {
  if (!hasAccess && perToken)
    throw errorAt('limits.perToken', 'limits per token need an access section in the cluster file');
  if (!hasAccess && Object.keys(roles).length > 0)
    throw errorAt('limits.roles', 'limits per role need an access section in the cluster file');
  return {
    perToken: perToken && rateOf(perToken),
    perAddress: perAddress && rateOf(perAddress),
    byRole: new Map(Object.entries(roles).map(([name, rate]) => [name, rateOf(rate)])),
  };
}

/** The default `burst` is one second's worth of requests. */
function rateOf({ perSecond, burst = Math.ceil(perSecond) }: NonNullable<RawLimits['perToken']>): Rate {
  return { perSecond, burst };
}
