import type { Log } from '../../ports/log.ts';
import { systemClock } from '../system/system-clock.ts';
import { TCP_LIMITS } from '../tcp/limits.ts';
import { CertificateFiles, type CertificatePaths } from './certificate-files.ts';
import { type PeerTls, peerTls } from './peer-tls.ts';
import { TlsPort } from './tls-port.ts';

/** TLS as a node would use it, that sees changed files almost at once after `files.watch`. */
export function openPeerTls(
  mode: PeerTls['mode'],
  { paths, log, isForPeers = true }: { paths: CertificatePaths; log: Log; isForPeers?: boolean },
): PeerTls & { readonly files: CertificateFiles } {
  const system = { clock: systemClock, log };
  const files = new CertificateFiles({ ...system, paths, isForPeers, pollIntervalMs: 20 });
  const { handshakeMs, unauthenticatedMax: unfinishedMax } = TCP_LIMITS;
  const limits = {
    allowsPlain: true,
    clientCertificates: 'required',
    handshakeMs,
    pendingHandshakesMax: unfinishedMax,
    protocols: [],
  } as const;
  return { ...peerTls(mode, new TlsPort({ ...system, ...limits, files }), files), files };
}
