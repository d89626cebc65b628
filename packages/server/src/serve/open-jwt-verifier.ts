import type { IssuerRule } from '@meridian/core/cluster/access/access-rules';
import type { Clock } from '../ports/clock.ts';
import type { JwtVerifier } from '../ports/jwt-verifier.ts';
import type { Log } from '../ports/log.ts';

const LOOPBACK = /^http:\/\/(?:localhost|127\.[\d.]+|\[::1\])[:/]/;

/** Builds the JWT verifier, and starts loading the issuers' keys. Returns `undefined` if there are no issuers. */
export async function openJwtVerifier(
  issuers: readonly IssuerRule[] = [],
  system: { readonly clock: Clock; readonly log: Log },
): Promise<JwtVerifier | undefined> {
  if (issuers.length === 0) return undefined;
  for (const { issuer, keys } of issuers)
    if ('url' in keys && keys.url.startsWith('http:') && !LOOPBACK.test(keys.url))
      system.log.warn(
        { event: 'jwt.keys_unencrypted', issuer, jwksUrl: keys.url },
        'the signing keys of a JWT issuer are fetched without TLS, so anyone who can alter that traffic can forge tokens; use an https URL',
      );
  const { startJwtVerifier } = await import('../adapters/jwt/jwt-verifier.ts');
  return startJwtVerifier(issuers, system);
}
