import type { CertificateFiles } from '../adapters/tls/certificate-files.ts';
import type { Clock } from '../ports/clock.ts';
import type { JwtVerifier } from '../ports/jwt-verifier.ts';

/**
 * How long before an expiry operators are warned. It leaves time to act, and automatic certificate renewals come
 * earlier.
 */
export const EXPIRES_SOON_MS = 14 * 24 * 3_600_000;
/** How long overload is still reported after the last rejected request. */
const REJECTIONS_SHOWN_MS = 60_000;

interface MonitoredAdapters {
  readonly certificates: CertificateFiles | undefined;
  readonly jwtVerifier: JwtVerifier | undefined;
  /** The requests rejected since startup because the node was overloaded. */
  readonly rejectedForLoad: () => number;
  readonly alerts?: { problems(): readonly string[] } | undefined;
  readonly clock: Clock;
}

/**
 * Returns a function that lists the current problems of these adapters, for operators. The node calls it for each ping
 * to a peer. In the texts, "it" is the node.
 */
export function createAdapterProblemLister({
  certificates,
  jwtVerifier,
  rejectedForLoad,
  alerts,
  clock,
}: MonitoredAdapters): () => readonly string[] {
  let lastRejectedCount = 0;
  let rejectedAtMs = Number.NEGATIVE_INFINITY;
  return () => {
    const nowMs = clock.monotonicMs();
    if (rejectedForLoad() > lastRejectedCount) rejectedAtMs = nowMs;
    lastRejectedCount = rejectedForLoad();
    const expiresAtMs = Math.min(...(certificates?.current.expiries ?? []).map((expiry) => expiry.expiresAtMs));
    const date = expiresAtMs - clock.wallMs() < EXPIRES_SOON_MS && new Date(expiresAtMs).toISOString().slice(0, 10);
    return [
      ...(date ? [`one of its TLS certificates expires on ${date}`] : []),
      ...(certificates?.isUpToDate === false
        ? ['its changed certificate files cannot be used, and its log says why']
        : []),
      ...(jwtVerifier?.unavailableIssuers().map((issuer) => `it cannot load the keys of the token issuer ${issuer}`) ??
        []),
      ...(alerts?.problems() ?? []),
      ...(nowMs - rejectedAtMs < REJECTIONS_SHOWN_MS ? ['it rejects requests, because it is overloaded'] : []),
    ];
  };
}
