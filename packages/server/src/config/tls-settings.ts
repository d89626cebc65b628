// Checks that a node's TLS settings fit together, and resolves their file paths.

import { resolve } from 'node:path';
import { SettingError } from './setting-error.ts';
import type { NodeSettings } from './settings.ts';

/** Whether connections use certificates. Without them, clients send plaintext, and peers use TLS with the cluster secret. */
export type TlsMode = 'off' | 'accept' | 'require';

export interface TlsSettings {
  /** Absolute paths. */
  readonly paths: { readonly certificate: string; readonly key: string; readonly ca?: string | undefined };
  readonly http: TlsMode;
  readonly peers: TlsMode;
}

/**
 * Returns `undefined` if the node has no certificate.
 * @throws SettingError if a setting that another depends on is missing, so that a node never serves without TLS by mistake
 */
export function tlsSettings(settings: NodeSettings): TlsSettings | undefined {
  const { tlsCertificateFile: certificate, tlsKeyFile: key, tlsCaFile: ca, httpTls, peerTls: peers } = settings;
  if (certificate === undefined || key === undefined) {
    if (certificate !== undefined) throw missingSetting('--tls-key-file', '--tls-certificate-file');
    if (key !== undefined) throw missingSetting('--tls-certificate-file', '--tls-key-file');
    if (ca !== undefined) throw missingSetting('--tls-certificate-file', '--tls-ca-file');
    if (peers !== 'off') throw missingSetting('--tls-certificate-file', `--peer-tls ${peers}`);
    if (httpTls !== undefined && httpTls !== 'off')
      throw missingSetting('--tls-certificate-file', `--http-tls ${httpTls}`);
    return undefined;
  }
  if (peers !== 'off' && ca === undefined) throw missingSetting('--tls-ca-file', `--peer-tls ${peers}`);
  const paths = {
    certificate: resolve(certificate),
    key: resolve(key),
    ca: ca === undefined ? undefined : resolve(ca),
  };
  return { paths, peers, http: httpTls ?? 'require' };
}

function missingSetting(setting: string, requiredBy: string): SettingError {
  return new SettingError(setting, `must be set, because ${requiredBy} needs it`);
}
