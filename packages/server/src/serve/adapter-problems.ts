import type { CertificateFiles } from '../adapters/tls/certificate-files.ts';
import type { Clock } from '../ports/clock.ts';
import type { JwtVerifier } from '../ports/jwt-verifier.ts';

/** Long enough to replace a certificate without haste. Certificate authorities that renew automatically do so earlier. */
export const EXPIRES_SOON_MS = 14 * 24 * 3_600_000;
const REJECTIONS_SHOWN_MS = 60_000;

interface Watched {
  readonly certificates: CertificateFiles | undefined;
  readonly jwtVerifier: JwtVerifier | undefined;
  /** The requests rejected since startup because the node was overloaded. */
  readonly rejectedForLoad: () => number;
  readonly alerts?: { problems(): readonly string[] } | undefined;
  readonly clock: Clock;
}

/** Lists the problems of these adapters for operators. The returned function is called with each ping. */
export function adapterProblems({
  certificates,
  jwtVerifier,
  rejectedForLoad,
  alerts,
  clock,
}: Watched): () => readonly string[] {
  let rejected = 0;
  let rejectedAtMs = Number.NEGATIVE_INFINITY;
  return () => {
    const nowMs = clock.monotonicMs();
    if (rejectedForLoad() > rejected) rejectedAtMs = nowMs;
    rejected = rejectedForLoad();
    const expiresAtMs = Math.min(...(certificates?.current.expiries ?? []).map((expiry) => expiry.expiresAtMs));
    const date = expiresAtMs - clock.wallMs() < EXPIRES_SOON_MS && new Date(expiresAtMs).toISOString().slice(0, 10);
    return [
      ...(date ? [`one of its TLS certificates expires on ${date}`] : []),
      ...(certificates?.isUpToDate === false
        ? ['its changed certificate files cannot be used, and its log says why']
        : []),
      ...(jwtVerifier?.unavailable().map((issuer) => `it cannot load the keys of the token issuer ${issuer}`) ?? []),
      ...(alerts?.problems() ?? []),
      ...(nowMs - rejectedAtMs < REJECTIONS_SHOWN_MS ? ['it rejects requests, because it is overloaded'] : []),
    ];
  };
}
