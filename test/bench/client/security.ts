import { createHash, randomBytes } from 'node:crypto';
import { mkdtempSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { Authority } from '../../support/certificates.ts';
import type { Session } from '../session.ts';

/** TLS and a token, for a node and its client. */
export interface Security {
  /** Arguments of `serve`. The node still accepts plain HTTP, for health checks. */
  readonly args: readonly string[];
  /** The section of the cluster file. */
  readonly access: object;
  /** The options of a client, for the node's plain URL. */
  clientOptions(url: string): object;
}

export function newSecurity(session: Session): Security {
  const authority = new Authority(mkdtempSync(join(session.directory, 'certificates-')));
  const { certificate, key } = authority.issue('node', 'IP:127.0.0.1');
  const token = `mrd_${randomBytes(32).toString('base64url')}`;
  const ca = readFileSync(authority.rootCertificate, 'utf8');
  return {
    args: ['--tls-certificate-file', certificate, '--tls-key-file', key, '--http-tls', 'accept'],
    access: {
      tokens: [{ name: 'bench', sha256: createHash('sha256').update(token).digest('hex'), roles: ['writer'] }],
    },
    clientOptions: (url) => ({ endpoint: url.replace('http:', 'https:'), ca, token }),
  };
}
