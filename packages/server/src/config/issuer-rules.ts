import { resolve } from 'node:path';
import type { IssuerRule } from '@meridian/core/cluster/access/access-rules';
import type { ClusterDocument } from './cluster-schema.ts';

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
  if (url !== undefined && !isWebAddress(url))
    throw errorAt('.jwksUrl', 'expected an https:// or http:// URL without a password');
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
function isWebAddress(text: string): boolean {
  if (!URL.canParse(text)) return false;
  const { protocol, username, password } = new URL(text);
  return /^https?:$/.test(protocol) && username === '' && password === '';
}
