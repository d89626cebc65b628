import type { IssuerRule } from '@meridian/core/cluster/access/access-rules';
import type { Clock } from '../ports/clock.ts';
import type { JwtVerifier } from '../ports/jwt-verifier.ts';
import type { Log } from '../ports/log.ts';

const LOOPBACK = /^http:\/\/(?:localhost|127\.[\d.]+|\[::1\])[:/]/;

/** Begins to load the keys of the issuers. Returns `undefined` if there are none. */
export async function openJwtVerifier(
  issuers: readonly IssuerRule[] = [],
  system: { readonly clock: Clock; readonly log: Log },
): Promise<JwtVerifier | undefined> {
  if (issuers.length === 0) return undefined;
  for (const { issuer, keys } of issuers)
    if ('url' in keys && keys.url.startsWith('http:') && !LOOPBACK.test(keys.url))
      system.log.warn(
        { issuer, jwksUrl: keys.url },
        'the keys of a token issuer come without TLS: whoever can change this traffic can make tokens',
      );
  const { jwtVerifier } = await import('../adapters/jwt/jwt-verifier.ts');
  return jwtVerifier(issuers, system);
}
