import { spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { existsSync, readdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import pg from 'pg';
import type { Database } from './databases.ts';
import type { LoadResult } from './load.ts';
import type { Session } from './session.ts';
import { KEYS, VALUE } from './workload.ts';

/** Debian installs the programs of each version here. */
const DEBIAN = '/usr/lib/postgresql';
const EXTRA_MS = 15_000;
/** pgbench connects within the time of its load, but does not count this in its rate. */
const CONNECT_SECONDS = 2;
const TABLE = `CREATE TABLE IF NOT EXISTS bench (key integer PRIMARY KEY, value bytea NOT NULL)`;
/** One row in each statement, and one statement in each transaction, like a client without batching. */
const SCRIPTS = {
  upsert: `\\set key random(0, ${KEYS - 1})
INSERT INTO bench VALUES (:key, '${VALUE}') ON CONFLICT (key) DO UPDATE SET value = excluded.value;
`,
  select: `\\set key random(0, ${KEYS - 1})
SELECT value FROM bench WHERE key = :key;
`,
} as const;

/**
 * The name with the version, such as `pgbench 18.1`, and its path. `undefined` if it is not installed (Debian:
 * `postgresql-contrib`).
 */
export function findPgbench(): { readonly name: string; readonly program: string } | undefined {
  const versions = existsSync(DEBIAN) ? readdirSync(DEBIAN) : [];
  const places = versions.map((version) => join(DEBIAN, version, 'bin', 'pgbench'));
  for (const program of [...places.toReversed(), 'pgbench']) {
    const { stdout } = spawnSync(program, ['--version'], { encoding: 'utf8' });
    const version = /\(PostgreSQL\) (\S+)/.exec(String(stdout ?? ''))?.[1];
    if (version !== undefined) return { name: `pgbench ${version}`, program };
  }
  return undefined;
}

/** Creates a table with the same number of keys as the load. */
export async function fillBenchTable({ url }: Database): Promise<void> {
  const client = new pg.Client({ connectionString: url });
  await client.connect();
  await client.query(TABLE);
  await client.query(
    `INSERT INTO bench SELECT key, '${VALUE}' FROM generate_series(0, ${KEYS - 1}) AS key ON CONFLICT DO NOTHING`,
  );
  await client.query('VACUUM ANALYZE bench');
  await client.end();
}

/**
 * Runs pgbench with prepared statements and one connection for each client.
 * @throws Error if any transaction failed
 */
export async function runPgbench(
  session: Session,
  program: string,
  { url }: Database,
  load: { readonly script: keyof typeof SCRIPTS; readonly clients: number; readonly seconds: number },
): Promise<LoadResult> {
  const file = join(session.directory, `${load.script}.sql`);
  writeFileSync(file, SCRIPTS[load.script]);
  const seconds = load.seconds + CONNECT_SECONDS;
  const settings = ['-n', '-M', 'prepared', '-c', `${load.clients}`, '-j', '1', '-T', `${seconds}`, '-f', file];
  const child = session.start(program, [...settings, url], { stdio: ['ignore', 'pipe', 'pipe'] });
  const timer = setTimeout(() => child.kill('SIGKILL'), load.seconds * 1_000 + EXTRA_MS);
  let text = '';
  for (const stream of [child.stdout, child.stderr]) {
    stream?.setEncoding('utf8').on('data', (chunk: string) => {
      text += chunk;
    });
  }
  await once(child, 'close');
  clearTimeout(timer);
  const measure = (pattern: RegExp): number => Number(pattern.exec(text)?.[1] ?? Number.NaN);
  const requestsPerSecond = measure(/tps = ([\d.]+)/);
  const failures = measure(/number of failed transactions: (\d+)/) || 0;
  if (Number.isNaN(requestsPerSecond) || failures > 0) throw new Error(`pgbench did not finish: ${text}`);
  return { requestsPerSecond, medianMs: measure(/latency average = ([\d.]+) ms/), failures };
}
