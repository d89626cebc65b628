// @module-tag release/recovery

import { randomBytes } from 'node:crypto';
import { once } from 'node:events';
import { type AddressInfo, connect, createServer } from 'node:net';
import type { StoreName } from '@meridian/core/base/ids';
import { LARGE_RECORD_BYTES } from '@meridian/server/adapters/postgres/large-rows';
import { openPostgresDatabase } from '@meridian/server/adapters/postgres/postgres-database';
import { systemClock } from '@meridian/server/adapters/system/system-clock';
import { runCommand } from '@meridian/server/cli/command-line.testing';
import { expect, it, onTestFinished } from 'vitest';
import { newCluster } from '../../support/cluster.ts';
import { eventually } from '../../support/eventually.ts';
import { PostgresServer } from '../../support/postgres/postgres.ts';
import { PostgresProxy } from '../../support/postgres/postgres-proxy.ts';
import { append, put, read, wordsIn } from '../../support/postgres/postgres-transactions.ts';
import { systemRandom } from '../../support/system-random.ts';

const PADDING = 'x'.repeat(LARGE_RECORD_BYTES);

async function startServer(): Promise<PostgresServer> {
  const server = await PostgresServer.start();
  onTestFinished(() => server.remove());
  return server;
}

it('uses no copy of a lost write after a lagging standby has assigned its sequence again', async () => {
  const primary = await startServer();
  const standby = await primary.startStandby();
  onTestFinished(() => standby.remove());
  const proxy = await PostgresProxy.start(primary.port);
  onTestFinished(() => proxy.close());
  const open = async () => {
    const settings = primary.settings('postgres', { port: proxy.port });
    const parts = { storeName: 'us' as StoreName, clock: systemClock, random: systemRandom };
    const database = await openPostgresDatabase({ settings, ...parts });
    onTestFinished(() => database.close());
    return database;
  };
  const [writer, reader, other] = [await open(), await open(), await open()];
  await put(writer, 'key', `${PADDING} replicated`);
  await eventually(async () => (await standby.query('SELECT FROM meridian.records WHERE sequence > 0')).length === 1, {
    what: 'the row',
  });
  await standby.stop();
  const lost = await append(writer, 'key', 'lost');
  await read(reader, 'key');

  await primary.kill();
  await standby.startAgain();
  await standby.query('SELECT pg_promote()');
  proxy.serverPort = standby.port;
  proxy.cut();
  const found = await append(other, 'key', 'promoted');

  expect(found).toMatchObject({ id: lost.id, version: lost.version, sequence: lost.sequence });
  expect(wordsIn(await read(reader, 'key')).slice(1)).toEqual(['replicated', 'promoted']);
  await append(writer, 'key', 'later');
  expect(wordsIn(await read(other, 'key')).slice(1)).toEqual(['replicated', 'promoted', 'later']);
});

it('sends a large value to each node once, and again after an erasure has dropped the copies', async () => {
  const server = await startServer();
  let sentBytes = 0;
  const meter = createServer((near) => {
    const far = connect(server.port, '127.0.0.1').on('data', (chunk) => {
      sentBytes += chunk.length;
    });
    near.on('error', () => far.destroy()).pipe(far);
    far.on('error', () => near.destroy()).pipe(near);
  });
  await once(meter.listen(0, '127.0.0.1'), 'listening');
  onTestFinished(() => void meter.close());
  const store = server.url('postgres', (meter.address() as AddressInfo).port);
  const nodes = ['us-1', 'us-2'];
  const cluster = await newCluster({ us: nodes.map((name) => ({ name, store })) });
  onTestFinished(() => cluster.remove());
  await cluster.startAll();
  const value = randomBytes(100_000).toString('base64');
  const fetchingNodes = async (): Promise<readonly string[]> => {
    const fetching: string[] = [];
    for (const node of nodes) {
      const before = sentBytes;
      expect((await cluster.client(node).get('key'))?.value).toBe(value);
      if (sentBytes - before > value.length) fetching.push(node);
    }
    return fetching;
  };

  await cluster.client('us-1').put('key', value);
  await eventually(async () => (await fetchingNodes()).length === 0, { what: 'reads without the value' });
  const { code, err } = await runCommand(['erase', '--yes', '--endpoint', cluster.url('us-1')]);
  expect(code, err).toBe(0);
  expect(await fetchingNodes()).toEqual(nodes);
});
