// Derives a client's roles from the claims of its JWT.

import type { IssuerRule } from './access-rules.ts';

export type JwtClaims = Readonly<Record<string, unknown>>;

/** The JWT claims whose value is a space-separated list in one string (RFC 8693, 4.2). */
const SPACE_SEPARATED_CLAIMS = ['scope', 'scp'];

/** The roles of a JWT with these claims. Values of the roles claim that the issuer's rule does not list grant no role. */
export function rolesFromJwtClaims({ rolesClaim, roles }: IssuerRule, claims: JwtClaims): readonly string[] {
  const claimed = claimAt(claims, rolesClaim);
  const values =
    typeof claimed === 'string' && SPACE_SEPARATED_CLAIMS.includes(rolesClaim) ? claimed.split(' ') : [claimed];
  const names = values.flat().flatMap((value) => (typeof value === 'string' ? (roles.get(value) ?? []) : []));
  return [...new Set(names)];
}

/**
 * Looks up a JWT claim by its dotted path. Names can contain dots too, as in `https://shop.example/roles`, so each dot is tried both as
 * part of a name and as a separator.
 */
function claimAt(claims: JwtClaims, path: string): unknown {
  if (Object.hasOwn(claims, path)) return claims[path];
  for (let dot = path.indexOf('.'); dot >= 0; dot = path.indexOf('.', dot + 1)) {
    const name = path.slice(0, dot);
    const inner = Object.hasOwn(claims, name) ? claims[name] : undefined;
    if (typeof inner !== 'object' || inner === null) continue;
    const found = claimAt(inner as JwtClaims, path.slice(dot + 1));
    if (found !== undefined) return found;
  }
  return undefined;
}
