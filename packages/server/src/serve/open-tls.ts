import { CertificateFiles } from '../adapters/tls/certificate-files.ts';
import { certificateMetrics, httpTlsMetric } from '../adapters/tls/metrics.ts';
import type { PeerCertificates } from '../adapters/tls/peer-tls.ts';
import { TlsPort } from '../adapters/tls/tls-port.ts';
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
  /** `undefined` if nodes connect to each other without certificates. */
  readonly peers: PeerCertificates | undefined;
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
export function openTls(settings: NodeSettings, system: System, clientsMayLogIn: boolean): OpenedTls | undefined {
  const tls = tlsSettings(settings);
  const canCheckClients = tls !== undefined && tls.http !== 'off' && tls.paths.ca !== undefined;
  if (clientsMayLogIn && !canCheckClients)
    system.log.warn(
      { event: 'tls.client_login_unavailable' },
      'clients cannot log in with certificates at this node; enable TLS for HTTP clients and set --tls-ca-file',
    );
  if (!tls) return undefined;
  const files = openFiles(tls, system);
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
  return {
    files,
    httpPort,
    createRedisPort: () => clientPort([]),
    peers: tls.peers === 'off' ? undefined : { mode: tls.peers, files },
    metrics: [...metrics, ...(httpPort ? [httpTlsMetric(httpPort)] : [])],
    labeledMetrics,
  };
}

function openFiles({ paths, peers }: TlsSettings, system: System): CertificateFiles {
  try {
    return new CertificateFiles({ ...system, paths, isForPeers: peers !== 'off' });
  } catch (error) {
    throw new SettingError('TLS', (error as Error).message);
  }
}
