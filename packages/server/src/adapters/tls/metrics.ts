// TLS metrics: certificate expiry, reload status and failed handshakes.

import type { AdapterMetric, LabeledMetric } from '../../ports/adapter-metric.ts';
import type { CertificateFiles } from './certificate-files.ts';
import type { TlsPort } from './tls-port.ts';

export function certificateMetrics(files: CertificateFiles): {
  metrics: readonly AdapterMetric[];
  labeledMetrics: readonly LabeledMetric[];
} {
  const expiry: LabeledMetric = {
    name: 'tls_certificate_expiry_seconds',
    help: 'When each certificate in use expires, in seconds since 1970',
    labels: ['file', 'subject', 'serial'],
    read: () =>
      files.current.expiries.map(({ expiresAtMs, ...labels }) => ({ labels, value: Math.floor(expiresAtMs / 1_000) })),
  };
  const filesInUse: AdapterMetric = {
    gauge: 'tls_files_used',
    help: '0 while the certificate files have changed but cannot be used, so that the old ones stay in use',
    read: () => (files.isUpToDate ? 1 : 0),
  };
  return { metrics: [filesInUse], labeledMetrics: [expiry] };
}

export function httpTlsMetric(port: TlsPort): AdapterMetric {
  return {
    gauge: 'http_tls_failures',
    counter: 'http_failed_tls_handshakes_total',
    help: 'TLS handshakes that failed, of HTTP clients',
    read: () => port.failures,
  };
}
