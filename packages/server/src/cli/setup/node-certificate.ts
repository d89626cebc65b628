// Decides whether a node keeps its TLS certificate or gets a new one, when its directory is generated.

import { createPrivateKey, X509Certificate } from 'node:crypto';
import { isIP } from 'node:net';
import { orUndefined } from '@meridian/core/base/or-undefined';
import { SettingError } from '../../config/setting-error.ts';
import { type CertificateWithKey, newNodeCertificate } from './authority.ts';
import { FILE_NAMES } from './new-files.ts';

/** Apple's systems reject a certificate with a longer validity period. */
const CERTIFICATE_DAYS = 824;
/** A certificate is renewed when it expires within this many days. */
const RENEW_DAYS = 90;
const DAY_MS = 86_400_000;

/** The CA's certificates, one or more, in PEM format. The private key is needed only for signing. */
export interface Signer {
  readonly caCertificates: string;
  readonly key: string | undefined;
}

/**
 * Returns the node's existing certificate, or renews it if it expires soon or does not match the host,
 * the key or the CA. A renewed certificate keeps the node's key.
 * @throws SettingError
 */
export async function reuseOrIssueCertificate(
  node: string,
  host: string,
  { certificate, key }: Partial<Record<keyof CertificateWithKey, string | undefined>>,
  signer: Signer,
): Promise<CertificateWithKey> {
  const caCertificate = findCaCertificate(signer);
  if (certificate !== undefined && key !== undefined && isReusable({ certificate, key }, host, caCertificate))
    return { certificate, key };
  if (!caCertificate || signer.key === undefined)
    throw new SettingError(
      FILE_NAMES.caKey,
      `there is no such file, and ${node} needs a new certificate; put the CA's private key, which signs it, back into the cluster directory`,
    );
  const authority = { certificate: caCertificate.toString(), key: signer.key };
  const reusedKey = key !== undefined && orUndefined(() => createPrivateKey(key)) ? key : undefined;
  return newNodeCertificate(authority, node, [host, 'localhost', '127.0.0.1'], CERTIFICATE_DAYS, reusedKey);
}

/** The CA certificate that matches the CA's private key, or `undefined` if the key is not available. */
function findCaCertificate({ caCertificates, key }: Signer): X509Certificate | undefined {
  if (key === undefined) return undefined;
  const all = caCertificates.match(/-----BEGIN CERTIFICATE-----[^-]+-----END CERTIFICATE-----/g) ?? [];
  const caCertificate = all.find((pem) =>
    orUndefined(() => new X509Certificate(pem).checkPrivateKey(createPrivateKey(key))),
  );
  if (caCertificate === undefined)
    throw new SettingError(
      FILE_NAMES.caKey,
      `is not the key of a certificate in ${FILE_NAMES.caCertificate}; replace it with the private key of the cluster's CA`,
    );
  return new X509Certificate(caCertificate);
}

function isReusable(
  { certificate, key }: CertificateWithKey,
  host: string,
  caCertificate: X509Certificate | undefined,
): boolean {
  const parsed = orUndefined(() => new X509Certificate(certificate));
  if (!parsed || !orUndefined(() => parsed.checkPrivateKey(createPrivateKey(key)))) return false;
  const isForHost = (isIP(host) ? parsed.checkIP(host) : parsed.checkHost(host)) !== undefined;
  const isValidLongEnough = Date.parse(parsed.validTo) - Date.now() > RENEW_DAYS * DAY_MS;
  return isForHost && isValidLongEnough && (!caCertificate || parsed.verify(caCertificate.publicKey));
}
