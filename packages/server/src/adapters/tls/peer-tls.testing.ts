import type { Log } from '../../ports/log.ts';
import { systemClock } from '../system/system-clock.ts';
import { CertificateFiles, type CertificatePaths } from './certificate-files.ts';
import type { PeerCertificates } from './peer-tls.ts';

/** A node's certificates. After `files.watch`, changed files are seen almost at once. */
export function openPeerCertificates(
  mode: PeerCertificates['mode'],
  { paths, log, isForPeers = true }: { paths: CertificatePaths; log: Log; isForPeers?: boolean },
): PeerCertificates {
  return { mode, files: new CertificateFiles({ clock: systemClock, log, paths, isForPeers, pollIntervalMs: 20 }) };
}
