import type { IssuerRule } from '@meridian/core/cluster/access/access-rules';
import type { Clock } from '../ports/clock.ts';
import type { JwtVerifier } from '../ports/jwt-verifier.ts';
import type { Log } from '../ports/log.ts';

/** Builds the JWT verifier, and starts loading the issuers' keys. Returns `undefined` if there are no issuers. */
export async function openJwtVerifier(
  issuers: readonly IssuerRule[] = [],
  system: { readonly clock: Clock; readonly log: Log },
): Promise<JwtVerifier | undefined> {
  if (issuers.length === 0) return undefined;
  const { startJwtVerifier } = await import('../adapters/jwt/jwt-verifier.ts');
  return startJwtVerifier(issuers, system);
}
