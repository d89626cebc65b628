// TLS and access control for `meridian demo --secure`.

import { existsSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { MeridianClient } from '@meridian/client/client';
import { writePrivateFile } from '../../config/private-file.ts';
import { newToken, readTokenFile } from '../../config/token-file.ts';

const TLS_DIRECTORY = 'tls';
/** The token files of a demo with access control: one per role, in the demo's directory. */
export const TOKEN_FILES = { admin: 'admin.token', reader: 'reader.token' } as const;

/** What clients need to use the nodes of a demo with TLS and access control. */
export interface Credentials {
  readonly caFile: string;
  readonly admin: TokenInFile;
  readonly reader: TokenInFile;
}

interface TokenInFile {
  readonly file: string;
  readonly token: string;
}

/** The security setup of a demo's nodes. */
export interface DemoSecurity {
  readonly credentials?: Credentials;
  /** The URL of a node, from the address in the cluster file. */
  readonly urlOf: (http: string) => string;
  /** A client with all permissions. */
  readonly clientOf: (http: string) => MeridianClient;
  /** Flags of `meridian serve`. */
  readonly serveFlagsOf: (node: string) => readonly string[];
  /** Prepares the credentials of an additional node. */
  readonly addNode: (node: string) => Promise<void>;
}

export const NO_SECURITY: DemoSecurity = {
  urlOf: (http) => `http://${http}`,
  clientOf: (http) => new MeridianClient({ endpoint: `http://${http}`, session: false }),
  serveFlagsOf: () => [],
  addNode: async () => {},
};

/** Issues certificates for the nodes of a demo. The demo's tokens must already exist. */
export async function setUpSecurity(directory: string, nodes: readonly string[]): Promise<DemoSecurity> {
  // Imported lazily, because it is needed only with --secure.
  const { makeCertificates } = await import('./certificates.ts');
  const files = await makeCertificates(join(directory, TLS_DIRECTORY), nodes);
  const credentials: Credentials = {
    caFile: files.ca,
    admin: readToken(join(directory, TOKEN_FILES.admin)),
    reader: readToken(join(directory, TOKEN_FILES.reader)),
  };
  const options = { session: false, ca: readFileSync(files.ca, 'utf8'), token: credentials.admin.token };
  return {
    credentials,
    addNode: (node) => files.add(node),
    urlOf: (http) => `https://${http}`,
    clientOf: (http) => new MeridianClient({ endpoint: `https://${http}`, ...options }),
    serveFlagsOf: (node) => [
      ...['--tls-certificate-file', files.certificatePathOf(node)],
      ...['--tls-key-file', files.keyPathOf(node)],
      ...['--tls-ca-file', files.ca],
      ...['--peer-tls', 'require'],
    ],
  };
}

/** The files that `setUpSecurity` writes, relative to the demo's directory. */
export function certificateFiles(nodes: readonly string[]): readonly string[] {
  return ['ca.pem', ...nodes.flatMap((node) => [`${node}.pem`, `${node}.key`])].map(
    (name) => `${TLS_DIRECTORY}/${name}`,
  );
}

function readToken(file: string): TokenInFile {
  return { file, token: readTokenFile(file).token };
}

/** Creates the demo's tokens, unless an earlier start created them. */
export function makeTokens(directory: string): void {
  for (const file of Object.values(TOKEN_FILES))
    if (!existsSync(join(directory, file))) writePrivateFile(join(directory, file), newToken());
}
