// Starts the servers that the client benchmark compares, each with its client library.

import { execFileSync } from 'node:child_process';
import { createHash } from 'node:crypto';
import { cpSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import type { Release } from '../../released/releases.ts';
import { filledOnce } from '../../support/cache-directory.ts';
import { requireSystemPackage } from '../../support/system-packages.ts';
import { etcdVersion, startEtcd } from '../etcd.ts';
import { freeBasePort } from '../ports.ts';
import { startNode, startThreeRegions } from '../servers.ts';
import { ROOT, type Session } from '../session.ts';
import { startValkey } from '../valkey.ts';
import { makeStrongNamespace } from '../workload.ts';
import type { Library } from './application.ts';
import type { ClientLoad } from './loads.ts';
import { clientOfCheckout, clientOfRelease, importedUrl } from './packaged.ts';
import type { Security } from './security.ts';

const LIBRARIES = join(import.meta.dirname, 'libraries');

export interface Contender extends AsyncDisposable {
  readonly name: string;
  readonly serverPids: readonly number[];
  readonly library: (load?: ClientLoad) => Library;
}

/** A node and the packaged client, both of `release` or else of this checkout. */
export async function meridianContender(session: Session, release?: Release, security?: Security): Promise<Contender> {
  const client = release === undefined ? clientOfCheckout(ROOT) : clientOfRelease(session, release);
  const node = await startNode(session, security?.access, security?.args, release);
  const options = security?.clientOptions(node.url) ?? { endpoint: node.url };
  return {
    name: release ?? 'this checkout',
    serverPids: [node.pid],
    library: (load) => client(options, load),
    [Symbol.asyncDispose]: () => node.stop(),
  };
}

/** The same for three regions of one node each, with no delay between them. */
export async function clusterContender(session: Session, release?: Release): Promise<Contender> {
  const client = release === undefined ? clientOfCheckout(ROOT) : clientOfRelease(session, release);
  const nodes = await startThreeRegions(session, release);
  await makeStrongNamespace(nodes[0]!.url);
  return {
    name: release ?? 'this checkout',
    serverPids: nodes.map(({ pid }) => pid),
    library: (load) => client({ endpoint: nodes[0]!.url }, load),
    [Symbol.asyncDispose]: async () => void (await Promise.all(nodes.map((node) => node.stop()))),
  };
}

export async function valkeyContender(session: Session): Promise<Contender> {
  const url = importedUrl(installedLibraries(), 'redis');
  const valkey = await startValkey(session, await freeBasePort(1));
  return {
    name: 'node-redis on Valkey',
    serverPids: [valkey.pid],
    library: () => ({ kind: 'redis', url, options: { url: valkey.url } }),
    [Symbol.asyncDispose]: () => valkey.stop(),
  };
}

/** The application uses the leader, which is etcd's best case. */
export async function etcdContender(session: Session, size: number): Promise<Contender> {
  requireSystemPackage('etcd');
  const url = importedUrl(installedLibraries(), 'etcd3');
  const etcd = await startEtcd(session, size);
  const member = etcd.members[0]!;
  return {
    name: `etcd3 on ${etcdVersion()}`,
    serverPids: etcd.members.map(({ pid }) => pid),
    library: () => ({ kind: 'etcd', url, options: { hosts: member.url } }),
    [Symbol.asyncDispose]: () => etcd.stop(),
  };
}

/** Returns a project in the user's cache directory, so that the libraries stay out of the default install. */
function installedLibraries(): string {
  const lockfile = readFileSync(join(LIBRARIES, 'package-lock.json'));
  return filledOnce(`compared-clients-${createHash('sha256').update(lockfile).digest('hex').slice(0, 12)}`, (cwd) => {
    cpSync(LIBRARIES, cwd, { recursive: true });
    execFileSync('npm', ['ci', '--ignore-scripts', '--no-audit', '--no-fund'], {
      cwd,
      stdio: 'pipe',
      timeout: 300_000,
    });
  });
}
