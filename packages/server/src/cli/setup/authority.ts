// Creates a cluster's certificate authority (CA), and the TLS certificates of its nodes.

// @peculiar/x509 requires reflect-metadata to be loaded first.
import 'reflect-metadata';
import { createPrivateKey, createPublicKey, webcrypto } from 'node:crypto';
import { isIP } from 'node:net';
import {
  AuthorityKeyIdentifierExtension,
  BasicConstraintsExtension,
  ExtendedKeyUsage,
  ExtendedKeyUsageExtension,
  KeyUsageFlags,
  KeyUsagesExtension,
  PemConverter,
  SubjectAlternativeNameExtension,
  SubjectKeyIdentifierExtension,
  X509Certificate,
  X509CertificateGenerator,
} from '@peculiar/x509';

const ALGORITHM = { name: 'ECDSA', namedCurve: 'P-256', hash: 'SHA-256' };
const DAY_MS = 86_400_000;
/** How far certificates are backdated, because the clocks of browsers and containers may be behind. */
const BACKDATE_MS = 3_600_000;

/** A certificate and its private key, both in PEM format. */
export interface CertificateWithKey {
  readonly certificate: string;
  readonly key: string;
}

/** Creates a root CA that can sign node certificates. */
export async function createCertificateAuthority(name: string, days: number): Promise<CertificateWithKey> {
  const keys = await newKeys();
  const certificate = await X509CertificateGenerator.createSelfSigned({
    ...validFor(days),
    name: `CN=${name}`,
    keys,
    extensions: [
      new BasicConstraintsExtension(true, 0, true),
      new KeyUsagesExtension(KeyUsageFlags.keyCertSign, true),
      await SubjectKeyIdentifierExtension.create(keys.publicKey),
    ],
  });
  return withKey(certificate, await keyText(keys));
}

/**
 * Issues the certificate that a node presents to clients and to other nodes. `hosts` are the names and
 * addresses that they connect to. If `key` is omitted, a new key is generated.
 */
export async function newNodeCertificate(
  authority: CertificateWithKey,
  node: string,
  hosts: readonly string[],
  days: number,
  key?: string,
): Promise<CertificateWithKey> {
  const [nodeKey, root] = [key ?? (await keyText(await newKeys())), new X509Certificate(authority.certificate)];
  const rootKey = createPrivateKey(authority.key).export({ type: 'pkcs8', format: 'der' });
  const names = [...new Set([node, ...hosts])].map((value) => ({ type: isIP(value) ? 'ip' : 'dns', value }) as const);
  const certificate = await X509CertificateGenerator.create({
    ...validFor(days),
    subject: `CN=${node}`,
    issuer: root.subject,
    publicKey: createPublicKey(nodeKey).export({ type: 'spki', format: 'der' }),
    signingKey: await webcrypto.subtle.importKey('pkcs8', rootKey, ALGORITHM, false, ['sign']),
    extensions: [
      new SubjectAlternativeNameExtension(names),
      new ExtendedKeyUsageExtension([ExtendedKeyUsage.serverAuth, ExtendedKeyUsage.clientAuth]),
      await AuthorityKeyIdentifierExtension.create(root.publicKey),
    ],
  });
  return withKey(certificate, nodeKey);
}

function validFor(days: number) {
  const notBefore = new Date(Date.now() - BACKDATE_MS);
  return { notBefore, notAfter: new Date(Date.now() + days * DAY_MS), signingAlgorithm: ALGORITHM };
}

function withKey(certificate: X509Certificate, key: string): CertificateWithKey {
  return { certificate: `${certificate.toString('pem')}\n`, key };
}

async function keyText({ privateKey }: webcrypto.CryptoKeyPair): Promise<string> {
  return `${PemConverter.encode(await webcrypto.subtle.exportKey('pkcs8', privateKey), 'PRIVATE KEY')}\n`;
}

function newKeys(): Promise<webcrypto.CryptoKeyPair> {
  return webcrypto.subtle.generateKey(ALGORITHM, true, ['sign', 'verify']) as Promise<webcrypto.CryptoKeyPair>;
}
