// @module-tag ci

import { readFileSync } from 'node:fs';
import { createConnection } from 'node:net';
import { join } from 'node:path';
import { MeridianClient } from '@meridian/client/client';
import pg from 'pg';
import { expect, it } from 'vitest';
import { eventually } from '../support/eventually.ts';
import { demoProject } from '../support/small-demo.ts';
import { requireSystemPackage } from '../support/system-packages.ts';

const MANUAL = readFileSync(new URL('../../docs/operations/postgres.md', import.meta.url), 'utf8');
const QUERY = /## Listing keys.*?```sql\n(.*?)```/s.exec(MANUAL)?.[1] ?? '';
const PSQL = /^PGPASSWORD=\$\(cat (\S+)\) psql -h (\S+) -p (\d+) -U (\S+) (\S+)$/m;

const isListening = (port: number) =>
  new Promise<boolean>((resolve) => {
    const socket = createConnection(port, '127.0.0.1', () => socket.end(() => resolve(true)));
    socket.on('error', () => resolve(false));
  });

it("serves reads from Redis, lets the manual's query list the keys, and leaves no server after a kill", async () => {
  requireSystemPackage('redis-server');
  const { folder: directory, basePort, start, untracked } = await demoProject();
  const endpoint = `http://127.0.0.1:${basePort}`;
  const client = new MeridianClient({ endpoint, session: false });
  const demo = await start('--engine', 'postgres', '--cache', 'redis');
  for (const key of ['a\0b', 'café.1']) await client.put(key, 1);
  await eventually(
    async () => {
      await client.get('café.1');
      return /^meridian_cache_hits\S* [1-9]/m.test(await (await fetch(`${endpoint}/metrics`)).text());
    },
    { what: 'a hit of the cache' },
  );
  expect(untracked()).toBe('');

  const [, file = '', host, port, user, database] = PSQL.exec(demo.stdout.join('\n')) ?? [];
  const password = readFileSync(join(directory, file), 'utf8').trim();
  const sql = new pg.Client({ host, port: Number(port), user, database, password });
  await sql.connect();
  const { rows } = await sql.query(QUERY).finally(() => sql.end());
  expect(rows).toMatchObject([
    { namespace: 'default', key: String.raw`a\000b` },
    { namespace: 'default', key: 'café.1' },
  ]);

  const ports = [basePort, Number(port), basePort + 2_099];
  expect(await Promise.all(ports.map(isListening))).toEqual([true, true, true]);
  await demo.kill();
  await eventually(async () => !(await Promise.all(ports.map(isListening))).includes(true), { what: 'closed ports' });
});
