import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { newAuthority, newNodeCertificate } from '../setup/authority.ts';

/** They are made anew at each start. */
const VALID_DAYS = 7;

export interface DemoCertificateFiles {
  /** The certificate of the authority that signed all others. */
  readonly ca: string;
  certificateOf(node: string): string;
  keyOf(node: string): string;
  /** Makes the certificate of a further node. */
  add(node: string): Promise<void>;
}

/**
 * Makes a certificate for each node, for connections on this machine. The key of the authority is only in memory, so
 * nobody else can sign more certificates with it.
 */
export async function makeCertificates(directory: string, nodes: readonly string[]): Promise<DemoCertificateFiles> {
  const authority = await newAuthority('Meridian demo', VALID_DAYS);
  const files: DemoCertificateFiles = {
    ca: join(directory, 'ca.pem'),
    certificateOf: (node) => join(directory, `${node}.pem`),
    keyOf: (node) => join(directory, `${node}.key`),
    add: async (node) => {
      const { certificate, key } = await newNodeCertificate(authority, node, ['localhost', '127.0.0.1'], VALID_DAYS);
      writeFileSync(files.keyOf(node), key, { mode: 0o600 });
      writeFileSync(files.certificateOf(node), certificate);
    },
  };
  mkdirSync(directory, { recursive: true, mode: 0o700 });
  writeFileSync(files.ca, authority.certificate);
  for (const node of nodes) await files.add(node);
  return files;
}
