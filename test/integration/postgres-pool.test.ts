// @module-tag ci

import pg from 'pg';
import { expect, it, onTestFinished, vi } from 'vitest';
import { connectionsTo, PostgresServer } from '../support/postgres/postgres.ts';

it('keeps a connection in the pool if its read times out while the session is being set up', async () => {
  const server = await PostgresServer.start();
  onTestFinished(() => server.remove());
  const connections = connectionsTo(server.settings('postgres', { poolSize: 1 }));
  const read = (text: string) =>
    connections.withPooledConnection(async ({ client }) => (await client.query(text)).rows);
  const driver = pg.Client.prototype as { query: (text: string) => Promise<unknown> };
  const { query } = driver;
  const { promise: hasTimedOut, resolve: onTimedOut } = Promise.withResolvers<void>();
  onTestFinished(() => void vi.restoreAllMocks());

  // The failure discards the only connection, so the pool opens another one for the queued read.
  const failing = connections.withPooledConnection(async ({ client }) => {
    const result = client.query('SELECT 1 / 0');
    vi.spyOn(driver, 'query').mockImplementation(async function (this: pg.Client, ...values) {
      await hasTimedOut;
      return query.apply(this, values);
    });
    return result;
  });
  const queued = read('SELECT 1');
  await expect(failing).rejects.toThrow();
  await expect(queued).rejects.toThrow(/timeout/);
  onTimedOut();

  expect(await read('SELECT 1 AS one')).toEqual([{ one: 1 }]);
  await connections.close();
});
