import type { IssuerRule } from '@meridian/core/cluster/access/access-rules';
import type { JwtClaims } from '@meridian/core/cluster/access/claimed-roles';

export interface VerifiedJwt {
  /** The rule that the token satisfies. */
  readonly rule: IssuerRule;
  /** The token's payload: claims in the JWT sense, not replication watermarks. */
  readonly claims: JwtClaims;
  /** The time from which the token is rejected, including the rule's tolerance for clock skew. */
  readonly expiresAtMs: number;
}

export interface RejectedJwt {
  /** A few words for the log, without anything from the token. */
  readonly problem: string;
  /** Set if the issuer's keys cannot be loaded, so the token may be valid. */
  readonly isUnchecked?: boolean;
}

/** Checks JSON Web Tokens (RFC 7519) against the rules for their issuers. */
export interface JwtVerifier {
  /** Never rejects, and waits at most two seconds, even if the issuer does not respond. */
  verify(token: string, nowMs: number): Promise<VerifiedJwt | RejectedJwt>;
  /** Calls `listener` when the keys of an issuer have changed, so that tokens must be verified again. */
  onKeysChange(listener: () => void): void;
  /** The issuers whose keys failed to load on the last attempt. Cached keys stay in use for a while. */
  unavailableIssuers(): readonly string[];
  /** Starts reloading all issuers' keys ahead of schedule. */
  reloadKeys(): void;
  stop(): void;
}
