// Verifies the JWTs with which clients authenticate, against the public keys of the configured issuers.

import type { IssuerRule } from '@meridian/core/cluster/access/access-rules';
import { decodeJwt, errors, type JWTPayload, type JWTVerifyOptions, jwtVerify } from 'jose';
import type { Clock } from '../../ports/clock.ts';
import type { JwtVerifier, RejectedJwt, VerifiedJwt } from '../../ports/jwt-verifier.ts';
import type { Log } from '../../ports/log.ts';
import { IssuerKeys, KeysUnavailableError } from './issuer-keys.ts';
import { loadKeys } from './load-keys.ts';

/** The refresh interval for keys from a URL. A new key is loaded immediately when a token needs it. */
const URL_REFRESH_MS = 5 * 60_000;
const FILE_REFRESH_MS = 2_000;

const UNCHECKED: RejectedJwt = { problem: 'the keys of its issuer cannot be loaded', isUnchecked: true };

interface System {
  readonly clock: Clock;
  readonly log: Log;
}

/** Starts loading these issuers' keys, and verifies their tokens until `stop` is called. */
export function startJwtVerifier(rules: readonly IssuerRule[], { clock, log }: System): JwtVerifier {
  const listeners: (() => void)[] = [];
  const onChange = (): void => {
    for (const listener of listeners) listener();
  };
  const issuers = rules.map((rule) => {
    const load = (signal: AbortSignal): Promise<string> => loadKeys(rule.keys, signal);
    const refreshMs = 'url' in rule.keys ? URL_REFRESH_MS : FILE_REFRESH_MS;
    return { rule, keys: new IssuerKeys({ issuer: rule.issuer, load, refreshMs, clock, log }, onChange) };
  });
  return {
    verify: async (token, nowMs) => {
      try {
        const unverifiedClaims = decodeJwt(token);
        const issuersWithName = issuers.filter(({ rule }) => rule.issuer === unverifiedClaims.iss);
        if (issuersWithName.length === 0) return { problem: 'unknown issuer' };
        const audiences = audiencesOf(unverifiedClaims);
        const matchingIssuer = issuersWithName.find(({ rule }) => audiences.includes(rule.audience));
        return matchingIssuer
          ? await verifyWith(matchingIssuer.rule, matchingIssuer.keys, token, nowMs)
          : { problem: 'other audience' };
      } catch (error) {
        return error instanceof KeysUnavailableError ? UNCHECKED : { problem: describeRejection(error) };
      }
    },
    unavailableIssuers: () => [
      ...new Set(issuers.filter(({ keys }) => keys.hasLastLoadFailed).map(({ rule }) => rule.issuer)),
    ],
    onKeysChange: (listener) => void listeners.push(listener),
    reloadKeys: () => {
      for (const { keys } of issuers) keys.reload();
    },
    stop: () => {
      for (const { keys } of issuers) keys.stop();
    },
  };
}

/** Some servers, such as Amazon Cognito, name no audience in access tokens, but only the client that got the token. */
function audiencesOf({ aud, client_id: client }: JWTPayload): readonly unknown[] {
  return [aud ?? client].flat();
}

async function verifyWith(
  rule: IssuerRule,
  keys: IssuerKeys,
  token: string,
  nowMs: number,
): Promise<VerifiedJwt | RejectedJwt> {
  const { issuer, algorithms, clockToleranceSeconds } = rule;
  const options = {
    issuer,
    algorithms: [...algorithms],
    clockTolerance: clockToleranceSeconds,
    currentDate: new Date(nowMs),
    // `jose` accepts tokens without `exp`, which would be valid forever.
    requiredClaims: ['exp'],
  };
  const claims = await verifiedClaims(token, keys, options).catch(async (error: unknown) => {
    if (!hasNoMatchingKey(error) || !(await keys.reloadForUnmatchedToken())) throw error;
    return verifiedClaims(token, keys, options);
  });
  return { rule, claims, expiresAtMs: ((claims.exp as number) + clockToleranceSeconds) * 1_000 };
}

function hasNoMatchingKey(error: unknown): boolean {
  return (
    error instanceof KeysUnavailableError ||
    error instanceof errors.JWKSNoMatchingKey ||
    error instanceof errors.JWSSignatureVerificationFailed
  );
}

async function verifiedClaims(token: string, keys: IssuerKeys, options: JWTVerifyOptions): Promise<JWTPayload> {
  try {
    return (await jwtVerify(token, keys.find, options)).payload;
  } catch (error) {
    // If the token does not identify which of several keys signed it, try each key.
    if (!(error instanceof errors.JWKSMultipleMatchingKeys)) throw error;
    for await (const key of error) {
      try {
        return (await jwtVerify(token, key, options)).payload;
      } catch (failure) {
        if (!(failure instanceof errors.JWSSignatureVerificationFailed)) throw failure;
      }
    }
    throw new errors.JWSSignatureVerificationFailed();
  }
}

/** Maps an error to a fixed description, because the messages of `jose` may contain parts of the token. */
function describeRejection(error: unknown): string {
  if (error instanceof errors.JWTExpired) return 'expired';
  if (error instanceof errors.JWTClaimValidationFailed)
    return error.reason === 'missing'
      ? `no claim ${error.claim}`
      : error.claim === 'nbf'
        ? 'not valid yet'
        : `wrong claim ${error.claim}`;
  if (error instanceof errors.JOSEAlgNotAllowed) return 'algorithm not allowed';
  if (error instanceof errors.JWKSNoMatchingKey) return 'unknown key';
  if (error instanceof errors.JWSSignatureVerificationFailed) return 'wrong signature';
  return 'damaged';
}
