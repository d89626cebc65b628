import type { IssuerRule } from '@meridian/core/cluster/access/access-rules';
import type { Claims } from '@meridian/core/cluster/access/claimed-roles';

export interface VerifiedJwt {
  /** The rule that the token fulfils. */
  readonly rule: IssuerRule;
  readonly claims: Claims;
  /** When the token is refused from, with the tolerance of the rule. */
  readonly expiresAtMs: number;
}

export interface RejectedJwt {
  /** A few words for the log, without anything from the token. */
  readonly problem: string;
  /** The keys of its issuer cannot be loaded, so the token may be valid. */
  readonly isUnchecked?: boolean;
}

/** Checks JSON Web Tokens (RFC 7519) against the rules for their issuers. */
export interface JwtVerifier {
  /** Never rejects, and waits two seconds at most, even if the issuer does not answer. */
  verify(token: string, nowMs: number): Promise<VerifiedJwt | RejectedJwt>;
  /** Calls `listener` when the keys of an issuer have changed, so that tokens must be verified again. */
  onKeysChange(listener: () => void): void;
  /** The issuers whose keys could not be loaded the last time. Known keys stay in use for a while. */
  unavailable(): readonly string[];
  /** Begins to load the keys of all issuers, before they are due. */
  reloadKeys(): void;
  stop(): void;
}
