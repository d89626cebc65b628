import type { StoreName } from '@meridian/core/base/ids';
import { openPostgresDatabase, type PostgresDatabase } from '@meridian/server/adapters/postgres/postgres-database';
import type { PostgresSettings } from '@meridian/server/adapters/postgres/settings';
import { systemClock } from '@meridian/server/adapters/system/system-clock';
import { afterAll, beforeAll, beforeEach, expect, onTestFinished } from 'vitest';
import { PostgresServer } from '../../support/postgres/postgres.ts';
import { put } from '../../support/postgres/postgres-transactions.ts';
import { systemRandom } from '../../support/system-random.ts';

export const REJECTION = 'only Meridian may change meridian.records';

export let server: PostgresServer;
/** The database of the running test. It has a store with the key `k`. */
export let name: string;

/** Gives each test of the calling file a new database. */
export function useGuardedDatabase(): void {
  beforeAll(async () => {
    server = await PostgresServer.start({ settings: { wal_level: 'logical' } });
  });
  afterAll(() => server.remove());
  beforeEach(async () => {
    name = await server.newDatabase();
    const database = await open();
    await put(database, 'k', 'v');
    await database.close();
  });
}

export async function open(changes: Partial<PostgresSettings> = {}, database = name): Promise<PostgresDatabase> {
  const parts = { storeName: 'us-1' as StoreName, random: systemRandom, clock: systemClock };
  const opened = await openPostgresDatabase({ settings: server.settings(database, changes), ...parts });
  onTestFinished(() => opened.close());
  return opened;
}

export const sql = (text: string, database = name) => server.query(text, database);
export const expectGuarded = (database = name) =>
  expect(sql('DELETE FROM meridian.records', database)).rejects.toThrow(REJECTION);
