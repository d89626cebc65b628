import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { createCertificateAuthority, newNodeCertificate } from '../setup/authority.ts';

/** Each start issues new certificates. They must still outlast the weeks in which `status` and `doctor` warn of an expiry. */
const VALID_DAYS = 365;

export interface DemoCertificateFiles {
  /** The certificate of the CA that signed all other certificates. */
  readonly ca: string;
  certificatePathOf(node: string): string;
  keyPathOf(node: string): string;
  /** Issues a certificate for an additional node. */
  add(node: string): Promise<void>;
}

/**
 * Issues a certificate for each node, valid for connections on this machine. The CA's key is kept only
 * in memory, so nobody else can sign more certificates with it.
 */
export async function makeCertificates(directory: string, nodes: readonly string[]): Promise<DemoCertificateFiles> {
  const authority = await createCertificateAuthority('Meridian demo', VALID_DAYS);
  const files: DemoCertificateFiles = {
    ca: join(directory, 'ca.pem'),
    certificatePathOf: (node) => join(directory, `${node}.pem`),
    keyPathOf: (node) => join(directory, `${node}.key`),
    add: async (node) => {
      const { certificate, key } = await newNodeCertificate(authority, node, ['localhost', '127.0.0.1'], VALID_DAYS);
      writeFileSync(files.keyPathOf(node), key, { mode: 0o600 });
      writeFileSync(files.certificatePathOf(node), certificate);
    },
  };
  mkdirSync(directory, { recursive: true, mode: 0o700 });
  writeFileSync(files.ca, authority.certificate);
  for (const node of nodes) await files.add(node);
  return files;
}
