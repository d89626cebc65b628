// Validates the client's TLS certificates, and caches a TLS context per set of certificates.

import type { SecureContext } from 'node:tls';
import { BoundedMap } from '../../../core/src/base/bounded-map.ts';
import type { ClientCertificate, TlsOptions } from '../api/tls-options.ts';

const PEM_CERTIFICATE_START = '-----BEGIN CERTIFICATE-----';

/** Clients with identical certificates get the same object, and so share their connections. */
export interface Certificates {
  /** Unique within the process. Part of the key under which connections are pooled. */
  readonly id: number;
  readonly secureContext: SecureContext;
}

const certificatesCache = new BoundedMap<string, Certificates>(256);
let lastId = 0;

/** @throws TypeError on platforms without `node:tls`, and if a certificate or key cannot be used */
export function getOrCreateCertificates({ ca, clientCertificate }: TlsOptions): Certificates {
  // Not imported, so that browser bundlers do not try to resolve the module.
  const tls = globalThis.process?.getBuiltinModule?.('node:tls');
  if (!tls)
    throw new TypeError(
      '`ca` and `clientCertificate` need Node, Bun or Deno. Browsers only trust their installed certificates: there, install yours and leave both options out.',
    );
  const caCertificates = ca === undefined ? undefined : ([ca].flat() as readonly string[]);
  if (caCertificates?.every((text) => String(text).includes(PEM_CERTIFICATE_START)) === false)
    throw new TypeError('`ca` must be the text of a certificate in the PEM format, not the path of a file.');
  const clientIdentity = clientCertificate && [clientCertificate.certificate, clientCertificate.key];
  const cacheKey = JSON.stringify([caCertificates?.map(String), clientIdentity?.map(String)]);
  const certificates = certificatesCache.get(cacheKey) ?? {
    id: ++lastId,
    secureContext: createTlsContext(tls, caCertificates, clientCertificate),
  };
  certificatesCache.set(cacheKey, certificates);
  return certificates;
}

function createTlsContext(
  { createSecureContext }: typeof import('node:tls'),
  caCertificates: readonly string[] | undefined,
  clientIdentity: ClientCertificate | undefined,
): SecureContext {
  try {
    return createSecureContext({
      ...(caCertificates && { ca: [...caCertificates] }),
      ...(clientIdentity && validatedClientCertificate(clientIdentity)),
    });
  } catch (error) {
    if (error instanceof TypeError) throw error;
    const [option, problem] = clientIdentity
      ? [
          'clientCertificate',
          'Its key may be of another certificate, or need a passphrase. Pass the unencrypted private key that matches this certificate',
        ]
      : ['ca', 'The CA certificate may be corrupt. Pass its complete PEM text'];
    throw new TypeError(`\`${option}\` cannot be used. ${problem}. (${(error as Error).message})`, { cause: error });
  }
}

function validatedClientCertificate({ certificate, key }: ClientCertificate): {
  readonly cert: string;
  readonly key: string;
} {
  if (!String(certificate).includes(PEM_CERTIFICATE_START) || !String(key).includes('PRIVATE KEY-----'))
    throw new TypeError(
      '`clientCertificate` needs the texts of a certificate and its key in the PEM format, not paths.',
    );
  return { cert: certificate, key };
}
