import { TCP_LIMITS } from '../adapters/tcp/limits.ts';
import type { CertificateFiles } from '../adapters/tls/certificate-files.ts';
import type { PeerTls } from '../adapters/tls/peer-tls.ts';
import type { TlsPort } from '../adapters/tls/tls-port.ts';
import { SettingError } from '../config/setting-error.ts';
import type { NodeSettings } from '../config/settings.ts';
import { type TlsSettings, tlsSettings } from '../config/tls-settings.ts';
import { HTTP_LIMITS } from '../http/limits.ts';
import type { AdapterMetric, LabeledMetric } from '../ports/adapter-metric.ts';
import type { Clock } from '../ports/clock.ts';
import type { Log } from '../ports/log.ts';

interface System {
  readonly clock: Clock;
  readonly log: Log;
}

export interface OpenedTls {
  /** `undefined` if HTTP clients connect without TLS. */
  readonly httpPort: TlsPort | undefined;
  /** Creates the TLS port for Redis clients, which have the same TLS settings as HTTP clients. */
  readonly createRedisPort: () => TlsPort | undefined;
  /** `undefined` if nodes connect to each other without TLS. */
  readonly peers: PeerTls | undefined;
  readonly metrics: readonly AdapterMetric[];
  /** The metrics that have one series per certificate. */
  readonly labeledMetrics: readonly LabeledMetric[];
  /** The certificate files. `watch` and `stop` start and stop monitoring them for changes. */
  readonly files: CertificateFiles;
}

/**
 * Reads the certificate files that the settings name. Returns `undefined` if they name none. With
 * `clientsMayLogIn`, the certificates of HTTP clients can grant them permissions.
 * @throws SettingError if a file cannot be used
 */
export async function openTls(
  settings: NodeSettings,
  system: System,
  clientsMayLogIn: boolean,
): Promise<OpenedTls | undefined> {
  const tls = tlsSettings(settings);
  const canCheckClients = tls !== undefined && tls.http !== 'off' && tls.paths.ca !== undefined;
  if (clientsMayLogIn && !canCheckClients)
    system.log.warn(
      { event: 'tls.client_login_unavailable' },
      'clients cannot log in with certificates at this node; enable TLS for HTTP clients and set --tls-ca-file',
    );
  if (!tls) return undefined;
  const [{ CertificateFiles }, { certificateMetrics, tlsPortMetrics }, { peerTls }, { TlsPort }] = await Promise.all([
    import('../adapters/tls/certificate-files.ts'),
    import('../adapters/tls/metrics.ts'),
    import('../adapters/tls/peer-tls.ts'),
    import('../adapters/tls/tls-port.ts'),
  ]);
  const files = openFiles(CertificateFiles, tls, system);
  const { metrics, labeledMetrics } = certificateMetrics(files);
  const clientPort = (protocols: readonly string[]): TlsPort | undefined =>
    tls.http === 'off'
      ? undefined
      : new TlsPort({
          ...system,
          files,
          allowsPlain: tls.http === 'accept',
          clientCertificates: clientsMayLogIn && canCheckClients ? 'optional' : 'ignored',
          handshakeMs: HTTP_LIMITS.headersTimeoutMs,
          pendingHandshakesMax: settings.connectionsMax,
          protocols,
        });
  const httpPort = clientPort(['http/1.1']);
  const peerPort =
    tls.peers === 'off'
      ? undefined
      : new TlsPort({
          ...system,
          files,
          // With `require`, the node handshake rejects plaintext connections and gives the reason.
          allowsPlain: true,
          clientCertificates: 'required',
          handshakeMs: TCP_LIMITS.handshakeMs,
          pendingHandshakesMax: TCP_LIMITS.unauthenticatedMax,
          protocols: [],
        });
  return {
    files,
    httpPort,
    createRedisPort: () => clientPort([]),
    peers: peerPort && tls.peers !== 'off' ? peerTls(tls.peers, peerPort, files) : undefined,
    metrics: [
      ...metrics,
      ...(httpPort ? [tlsPortMetrics('http', httpPort)] : []),
      ...(peerPort ? [tlsPortMetrics('peer', peerPort)] : []),
    ],
    labeledMetrics,
  };
}

function openFiles(Files: typeof CertificateFiles, { paths, peers }: TlsSettings, system: System): CertificateFiles {
  try {
    return new Files({ ...system, paths, isForPeers: peers !== 'off' });
  } catch (error) {
    throw new SettingError('TLS', (error as Error).message);
  }
}
