import { resolve } from 'node:path';
import type { IssuerRule } from '@meridian/core/cluster/access/access-rules';
import type { ClusterDocument } from './cluster-schema.ts';
import { isLoopback } from './loopback.ts';

type RawIssuer = NonNullable<NonNullable<ClusterDocument['access']>['issuers']>[number];

const CLOCK_TOLERANCE_SECONDS = 30;

/**
 * Validates an entry of the cluster file's `access.issuers`, which lists the trusted issuers of JWTs, and fills in
 * defaults. The schema was already checked. `errorAt` receives the field, and returns the error to throw.
 */
export function parseIssuerRule(
  issuerEntry: RawIssuer,
  directory: string,
  errorAt: (field: string, problem: string) => Error,
): IssuerRule {
  const { jwksUrl: url, jwksFile: file, roles, ...rule } = issuerEntry;
  if ((url === undefined) === (file === undefined)) throw errorAt('', 'expected either jwksUrl or jwksFile');
  if (url !== undefined && !isTrustedAddress(url))
    throw errorAt(
      '.jwksUrl',
      'expected an https:// URL without a password. http:// is allowed only on localhost, because whoever alters the keys can forge tokens. If the issuer has no HTTPS, use jwksFile',
    );
  return {
    algorithms: ['RS256', 'ES256'],
    rolesClaim: 'roles',
    clockToleranceSeconds: CLOCK_TOLERANCE_SECONDS,
    ...rule,
    keys: url === undefined ? { path: resolve(directory, file as string) } : { url },
    roles: new Map(Object.entries(roles)),
  };
}

/** `fetch` rejects URLs with a password, and the password would appear in the log. */
function isTrustedAddress(text: string): boolean {
  if (!URL.canParse(text)) return false;
  const { protocol, hostname, username, password } = new URL(text);
  const isSafe = protocol === 'https:' || (protocol === 'http:' && isLoopback(hostname));
  return isSafe && username === '' && password === '';
}
