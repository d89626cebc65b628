import { randomBytes } from 'node:crypto';
import { openSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { PostgresServer, SUPERUSER } from '@meridian/server/cli/postgres/postgres-server';
import { requireSystemPackage } from '../support/system-packages.ts';
import { freeBasePort } from './ports.ts';
import type { Session } from './session.ts';

const START_MS = 10_000;
const POLL_MS = 20;
/** Up to 256 for pgbench, the rest for the nodes and for queries. */
const CONNECTIONS = 330;

export interface Database {
  readonly url: string;
  readonly pid: number;
  stop(): Promise<void>;
}

/** PostgreSQL 18 with its default settings, so each commit waits for the disk. */
export async function startPostgres(session: Session): Promise<Database> {
  const port = await freeBasePort(1);
  const password = randomBytes(12).toString('hex');
  const server = new PostgresServer({
    directory: join(session.directory, `postgres-${port}`),
    port,
    password,
    settings: { max_connections: `${CONNECTIONS}` },
    // Only creates the data without syncs. The measured server syncs as usual.
    isTemporary: true,
  });
  await server.start();
  return {
    url: `postgres://${SUPERUSER}:${password}@127.0.0.1:${port}/postgres`,
    pid: server.pid ?? 0,
    stop: () => server.stop(),
  };
}

/** A Redis without persistence, as a cache. */
export async function startRedis(session: Session): Promise<Database> {
  requireSystemPackage('redis-server');
  const port = await freeBasePort(1);
  const log = openSync(join(session.directory, 'redis.log'), 'a');
  const child = session.start(
    'redis-server',
    ['--port', `${port}`, '--bind', '127.0.0.1', '--save', '', '--appendonly', 'no', '--dir', session.directory],
    { stdio: ['ignore', 'pipe', log] },
  );
  let output = '';
  child.stdout?.setEncoding('utf8').on('data', (chunk: string) => {
    output += chunk;
  });
  child.once('error', () => undefined);
  for (let waitedMs = 0; !output.includes('Ready to accept connections'); waitedMs += POLL_MS) {
    if (child.exitCode !== null || child.pid === undefined || waitedMs > START_MS)
      throw new Error('redis-server did not start. On Debian, install it with: apt-get install redis-server');
    await sleep(POLL_MS);
  }
  return {
    url: `redis://127.0.0.1:${port}`,
    pid: child.pid ?? 0,
    stop: () => session.stop(child),
  };
}
