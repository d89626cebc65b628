// Parses and validates a node's TLS certificate, key and CA files.

import { createPrivateKey, type KeyObject, X509Certificate } from 'node:crypto';
import { createSecureContext, type SecureContext, type SecureContextOptions } from 'node:tls';

export type CertificateFile = 'certificate' | 'ca';

/** The contents of a node's certificate files, in PEM format. */
export interface FileContents {
  /** The node's own certificate, followed by any intermediate certificates. */
  readonly certificate: Buffer;
  readonly key: Buffer;
  /** The CA certificates that other nodes' certificates must chain to. */
  readonly ca?: Buffer | undefined;
}

/** When a certificate expires, for monitoring. */
export interface CertificateExpiry {
  readonly file: CertificateFile;
  readonly subject: string;
  /** Distinguishes an old certificate from a new one with the same subject. */
  readonly serial: string;
  readonly expiresAtMs: number;
}

/** The checked contents of a node's certificate files. */
export interface Certificates {
  /** For TLS servers. */
  readonly options: SecureContextOptions;
  /** For outbound connections. */
  readonly context: SecureContext;
  readonly expiries: readonly CertificateExpiry[];
}

/** One of the files cannot be used. The message says why, without the file's path. */
export class UnusableFile extends Error {
  override readonly name = 'UnusableFile';
  readonly file: CertificateFile | 'key';

  constructor(file: CertificateFile | 'key', problem: string) {
    super(problem);
    this.file = file;
  }
}

const PEM_CERTIFICATE = /-----BEGIN CERTIFICATE-----[^-]+-----END CERTIFICATE-----/g;
/** Extended key usages (RFC 5280, 4.2.1.12). */
const SERVER_AUTH = '1.3.6.1.5.5.7.3.1';
const CLIENT_AUTH = '1.3.6.1.5.5.7.3.2';

/**
 * Checks what would otherwise surface only when another program connects: the validity dates, the key, and,
 * with `isForPeers`, whether other nodes with the same CA file accept the certificate.
 * @throws UnusableFile
 */
export function checkCertificates(contents: FileContents, isForPeers: boolean, nowMs: number): Certificates {
  const chain = parseAll('certificate', contents.certificate);
  const roots = contents.ca === undefined ? [] : parseAll('ca', contents.ca);
  const [leaf, ...intermediates] = chain as [X509Certificate, ...X509Certificate[]];
  checkDates('certificate', leaf, nowMs);
  // Files often contain unneeded certificates, such as an old root. Those are allowed to be expired.
  const validChain = chain.filter((certificate) => isValid(certificate, nowMs));
  // The issuing intermediate certificate must be valid too, unless a valid one or the CA file can take its place.
  const issuer = intermediates.find((other) => isIssuer(other, leaf));
  if (issuer && ![...validChain, ...roots].some((other) => other !== leaf && isIssuer(other, leaf)))
    checkDates('certificate', issuer, nowMs);
  checkKey(leaf, parseKey(contents.key));
  checkUsage(leaf, isForPeers);
  // An expired CA certificate may stay in the file next to its successor. OpenSSL does not trust it.
  const expiredRoots = roots.filter((root) => Date.parse(root.validTo) < nowMs);
  if (roots.length > 0 && expiredRoots.length === roots.length) checkDates('ca', roots[0] as X509Certificate, nowMs);
  if (isForPeers && !chainsToRoot(roots, validChain))
    throw new UnusableFile(
      'certificate',
      `it is not signed by any certificate in the CA file, so other nodes would reject this node. Its issuer is ${inOneLine(leaf.issuer)}`,
    );
  return {
    ...createTlsContext(contents),
    expiries: [...expiriesOf('certificate', validChain), ...expiriesOf('ca', roots)],
  };
}

function createTlsContext({ certificate, key, ca }: FileContents): Pick<Certificates, 'options' | 'context'> {
  const options = { cert: certificate, key, minVersion: 'TLSv1.2' as const, ...(ca === undefined ? {} : { ca }) };
  try {
    return { options, context: createSecureContext(options) };
  } catch (error) {
    // For example a key that is too short for OpenSSL's security level.
    throw new UnusableFile(
      'certificate',
      `OpenSSL rejects it (${(error as NodeJS.ErrnoException).code}); a common cause is a key that is too short`,
    );
  }
}

function parseAll(file: CertificateFile, pem: Buffer): readonly X509Certificate[] {
  const texts = pem.toString('latin1').match(PEM_CERTIFICATE) ?? [];
  if (texts.length === 0) throw new UnusableFile(file, 'it contains no certificate in the PEM format');
  try {
    return texts.map((text) => new X509Certificate(text));
  } catch {
    throw new UnusableFile(file, 'a certificate in it is corrupt; replace the file');
  }
}

function parseKey(pem: Buffer): KeyObject {
  try {
    return createPrivateKey(pem);
  } catch (error) {
    const isEncrypted = (error as NodeJS.ErrnoException).code === 'ERR_MISSING_PASSPHRASE' || pem.includes('ENCRYPTED');
    throw new UnusableFile(
      'key',
      isEncrypted
        ? 'the key needs a passphrase, which a node cannot ask for. Store the key without one, readable only for the node'
        : 'it contains no private key in the PEM format',
    );
  }
}

function checkKey(leaf: X509Certificate, key: KeyObject): void {
  if (!leaf.checkPrivateKey(key))
    throw new UnusableFile(
      'key',
      `the key does not belong to the certificate of ${inOneLine(leaf.subject)}. In a file with several certificates, the node's own must be the first`,
    );
}

function checkDates(file: CertificateFile, certificate: X509Certificate, nowMs: number): void {
  const { subject, validFrom, validTo } = certificate;
  const name = `the certificate of ${inOneLine(subject)}`;
  if (Date.parse(validTo) < nowMs) throw new UnusableFile(file, `${name} expired on ${formatDate(validTo)}`);
  if (Date.parse(validFrom) > nowMs)
    throw new UnusableFile(
      file,
      `${name} is not valid before ${formatDate(validFrom)}. Check the clock of this machine`,
    );
}

function isValid({ validFrom, validTo }: X509Certificate, nowMs: number): boolean {
  return Date.parse(validFrom) <= nowMs && Date.parse(validTo) >= nowMs;
}

/** Each node is a server to some peers and a client of the rest, and uses one certificate for both roles. */
function checkUsage({ keyUsage: usages }: X509Certificate, isForPeers: boolean): void {
  // Without this extension, a certificate is valid for any purpose.
  if (usages === undefined) return;
  if (!usages.includes(SERVER_AUTH))
    throw new UnusableFile('certificate', 'its extended key usage lacks "serverAuth", so clients would reject it');
  if (isForPeers && !usages.includes(CLIENT_AUTH))
    throw new UnusableFile('certificate', 'its extended key usage lacks "clientAuth", which --peer-tls needs');
}

/** Whether a chain, which starts with the node's own certificate, leads to one of the CA certificates. */
function chainsToRoot(roots: readonly X509Certificate[], chain: readonly X509Certificate[]): boolean {
  return chain.some((certificate) =>
    roots.some((root) => certificate.fingerprint256 === root.fingerprint256 || isIssuer(root, certificate)),
  );
}

function isIssuer(issuer: X509Certificate, certificate: X509Certificate): boolean {
  return certificate.checkIssued(issuer) && certificate.verify(issuer.publicKey);
}

function expiriesOf(file: CertificateFile, certificates: readonly X509Certificate[]): readonly CertificateExpiry[] {
  return certificates.map(({ subject, serialNumber: serial, validTo }) => ({
    file,
    serial,
    subject: inOneLine(subject),
    expiresAtMs: Date.parse(validTo),
  }));
}

/** Node.js separates the components of a distinguished name with line breaks. */
function inOneLine(name: string | undefined): string {
  return (name ?? 'an unnamed subject').replaceAll('\n', ', ');
}

function formatDate(text: string): string {
  return new Date(text).toISOString().slice(0, 16).replace('T', ' ').concat(' UTC');
}
