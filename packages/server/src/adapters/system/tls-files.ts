import { readFileSync } from 'node:fs';
import tls, { type ConnectionOptions } from 'node:tls';

/** Paths of PEM files, named as in libpq. */
export interface TlsFiles {
  /**
   * `sslrootcert`: the CA certificates that may sign the server's certificate. `system` means the CAs that this machine trusts,
   * or Node's built-in CAs if the machine has none, as in a slim image. In libpq, too, it means the TLS library's CA
   * certificates.
   */
  readonly rootCertificate?: string | undefined;
  /** `sslcert` and `sslkey`: for a server that requires a client certificate. */
  readonly certificate?: string | undefined;
  readonly key?: string | undefined;
}

export class UnreadableFile extends Error {
  override readonly name = 'UnreadableFile';
  readonly code: string;

  constructor(what: string, path: string, { code = 'unknown' }: Pick<NodeJS.ErrnoException, 'code'>) {
    super(`${what} ${path} cannot be read (${code})`);
    this.code = code;
  }
}

/**
 * Returns the files' contents as Node's TLS options.
 * @throws UnreadableFile
 */
export function readTlsFiles({ rootCertificate, certificate, key }: TlsFiles): ConnectionOptions {
  return {
    ...(rootCertificate === undefined ? {} : { ca: readCaCertificates(rootCertificate) }),
    ...(certificate === undefined ? {} : { cert: read('the certificate', certificate) }),
    ...(key === undefined ? {} : { key: read('the key', key) }),
  };
}

function readCaCertificates(rootCertificate: string): string[] | Buffer {
  if (rootCertificate !== 'system') return read('the root certificate', rootCertificate);
  const systemCertificates = tls.getCACertificates('system');
  return systemCertificates.length > 0 ? systemCertificates : tls.getCACertificates('default');
}

function read(what: string, path: string): Buffer {
  try {
    return readFileSync(path);
  } catch (error) {
    throw new UnreadableFile(what, path, error as NodeJS.ErrnoException);
  }
}
