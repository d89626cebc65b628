import { createPrivateKey, X509Certificate } from 'node:crypto';
import { readFileSync } from 'node:fs';
import { resolve } from 'node:path';
import type { ClientOptions } from '@meridian/client/api/options';
import { orUndefined } from '@meridian/core/base/or-undefined';
import { readSettings } from '../../config/read-settings.ts';
import { SettingError } from '../../config/setting-error.ts';
import type { Dependencies } from '../dependencies.ts';

/**
 * Loads the CA certificates that a client command trusts, and the client certificate that it presents.
 * @throws SettingError if a file cannot be used
 */
export function loadTlsOptions(
  flags: object,
  { env, workingDirectory: directory }: Dependencies,
): Pick<ClientOptions, 'ca' | 'clientCertificate'> {
  const settings = readSettings(['caFile', 'certificateFile', 'certificateKeyFile'], {
    flags,
    env,
    workingDirectory: directory,
  });
  const { caFile, certificateFile, certificateKeyFile = certificateFile } = settings;
  if (certificateFile === undefined && certificateKeyFile !== undefined)
    throw new SettingError('--certificate-file', 'required when --certificate-key-file is set');
  const read = (file: string, what: string, kind: string): string => readPemFile(resolve(directory, file), what, kind);
  const ca = caFile === undefined ? {} : { ca: read(caFile, 'CA file', 'CERTIFICATE') };
  if (certificateFile === undefined || certificateKeyFile === undefined) return ca;
  const certificate = read(certificateFile, 'certificate file', 'CERTIFICATE');
  const key = read(certificateKeyFile, 'key file', 'PRIVATE KEY');
  if (!keyMatchesCertificate(certificate, key))
    throw new SettingError(
      resolve(directory, certificateKeyFile),
      'the private key belongs to another certificate, or needs a passphrase; use the unencrypted key of --certificate-file',
    );
  return { ...ca, clientCertificate: { certificate, key } };
}

function keyMatchesCertificate(certificate: string, key: string): boolean {
  return orUndefined(() => new X509Certificate(certificate).checkPrivateKey(createPrivateKey(key))) ?? false;
}

function readPemFile(path: string, what: string, kind: string): string {
  let text: string;
  try {
    text = readFileSync(path, 'utf8');
  } catch (error) {
    throw new SettingError(path, `the ${what} cannot be read (${(error as NodeJS.ErrnoException).code})`);
  }
  if (!text.includes(`${kind}-----`))
    throw new SettingError(path, `the ${what} contains no ${kind.toLowerCase()} in the PEM format`);
  return text;
}
