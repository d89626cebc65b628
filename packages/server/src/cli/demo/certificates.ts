// @peculiar/x509 needs this first.
import 'reflect-metadata';
import { webcrypto } from 'node:crypto';
import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import {
  BasicConstraintsExtension,
  PemConverter,
  SubjectAlternativeNameExtension,
  type X509Certificate,
  X509CertificateGenerator,
} from '@peculiar/x509';

const ALGORITHM = { name: 'ECDSA', namedCurve: 'P-256', hash: 'SHA-256' };
/** They are made anew at each start. */
const VALID_DAYS = 7;
const DAY_MS = 86_400_000;
/** Clocks of browsers and containers may be behind. */
const BEFORE_MS = 3_600_000;

export interface CertificateFiles {
  /** The certificate of the authority that signed all others. */
  readonly ca: string;
  certificateOf(node: string): string;
  keyOf(node: string): string;
}

/**
 * Makes a certificate for each node, for connections on this machine. The key of the authority is stored nowhere, so
 * nobody can sign more certificates with it.
 */
export async function makeCertificates(folder: string, nodes: readonly string[]): Promise<CertificateFiles> {
  const files: CertificateFiles = {
    ca: join(folder, 'ca.pem'),
    certificateOf: (node) => join(folder, `${node}.pem`),
    keyOf: (node) => join(folder, `${node}.key`),
  };
  mkdirSync(folder, { recursive: true, mode: 0o700 });
  const notBefore = new Date(Date.now() - BEFORE_MS);
  const notAfter = new Date(Date.now() + VALID_DAYS * DAY_MS);
  const validity = { notBefore, notAfter, signingAlgorithm: ALGORITHM };
  const authorityKeys = await newKeys();
  const authority = await X509CertificateGenerator.createSelfSigned({
    ...validity,
    name: 'CN=Meridian demo',
    keys: authorityKeys,
    extensions: [new BasicConstraintsExtension(true, 0, true)],
  });
  writeFileSync(files.ca, authority.toString('pem'));
  for (const node of nodes) {
    const keys = await newKeys();
    const certificate: X509Certificate = await X509CertificateGenerator.create({
      ...validity,
      subject: `CN=${node}`,
      issuer: authority.subject,
      publicKey: keys.publicKey,
      signingKey: authorityKeys.privateKey,
      extensions: [
        new SubjectAlternativeNameExtension([
          { type: 'dns', value: node },
          { type: 'dns', value: 'localhost' },
          { type: 'ip', value: '127.0.0.1' },
        ]),
      ],
    });
    const key = await webcrypto.subtle.exportKey('pkcs8', keys.privateKey);
    writeFileSync(files.keyOf(node), PemConverter.encode(key, 'PRIVATE KEY'), { mode: 0o600 });
    writeFileSync(files.certificateOf(node), certificate.toString('pem'));
  }
  return files;
}

function newKeys(): Promise<webcrypto.CryptoKeyPair> {
  return webcrypto.subtle.generateKey(ALGORITHM, true, ['sign', 'verify']) as Promise<webcrypto.CryptoKeyPair>;
}
