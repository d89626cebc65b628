// The types of the access control rules in a cluster file: tokens, roles, client certificates and JWT issuers.

import type { Grant } from './grants.ts';

/** In mode `enforce`, requests without the required permission are rejected. In mode `log`, they are allowed and logged. */
export const ACCESS_MODES = ['enforce', 'log'] as const;
export type AccessMode = (typeof ACCESS_MODES)[number];

/** The access rules of a cluster file. */
export interface AccessRules {
  readonly mode: AccessMode;
  readonly tokens: readonly TokenRule[];
  /** The roles that the cluster file defines in addition to the built-in ones, by name. */
  readonly roles: ReadonlyMap<string, readonly Grant[]>;
  /** The roles of requests without credentials. */
  readonly anonymous: readonly string[];
  /** The roles of clients that identify themselves with a TLS certificate. */
  readonly certificates?: readonly CertificateRule[] | undefined;
  /** The issuers whose JWTs are accepted. */
  readonly issuers?: readonly IssuerRule[] | undefined;
}

export interface TokenRule {
  readonly name: string;
  /** SHA-256 of the token's text, as 64 hex digits in lower case. */
  readonly sha256: string;
  /** The names of the roles that the token has. */
  readonly roles: readonly string[];
}

export interface CertificateRule {
  /** The name that the certificate must contain, prefixed with its kind: `CN=`, `DNS:` or `URI:`. */
  readonly subject: string;
  /** The names of the roles that a client with this certificate has. */
  readonly roles: readonly string[];
}

/** How to verify the JWTs of one issuer for one audience, and which roles they grant. */
export interface IssuerRule {
  /** The value that the JWT's claim `iss` must have. */
  readonly issuer: string;
  /** A value that the JWT's claim `aud` must contain. */
  readonly audience: string;
  readonly algorithms: readonly JwtAlgorithm[];
  /** The location of the issuer's JSON Web Key Set: a URL, or the absolute path of a file. */
  readonly keys: { readonly url: string } | { readonly path: string };
  /** The name of the JWT claim from which roles are derived. For a nested claim, its path with dots between the names. */
  readonly rolesClaim: string;
  /** For each value of the claim `rolesClaim`, the names of the roles that it grants. */
  readonly roles: ReadonlyMap<string, readonly string[]>;
  /** How far the issuer's clock and this node's may differ. */
  readonly clockToleranceSeconds: number;
}

/** The accepted signature algorithms. All use a public key: with a shared secret, anyone who can verify a token could forge one. */
export const JWT_ALGORITHMS = [
  'RS256',
  'RS384',
  'RS512',
  'PS256',
  'PS384',
  'PS512',
  'ES256',
  'ES384',
  'ES512',
  'EdDSA',
  'Ed25519',
] as const;
export type JwtAlgorithm = (typeof JWT_ALGORITHMS)[number];
