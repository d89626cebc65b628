// @module-tag ci

import { setTimeout } from 'node:timers/promises';
import { openPostgresDatabase } from '@meridian/server/adapters/postgres/postgres-database';
import { SharedStore } from '@meridian/server/adapters/shared-store/shared-store';
import { systemClock } from '@meridian/server/adapters/system/system-clock';
import { afterAll, beforeAll } from 'vitest';
import { dropStore } from '../support/postgres/databases.ts';
import { PostgresServer } from '../support/postgres/postgres.ts';
import { runs } from '../support/runs.ts';
import { systemRandom } from '../support/system-random.ts';
import { describeDistributedEngines } from './distributed-engines.ts';
import { describePostgresGuards } from './postgres-guards.ts';
import { describePostgresLargeRows } from './postgres-large-rows.ts';
import { describeSharedNodes } from './shared-nodes.ts';
import { describeStore, STORE_NAME } from './store.ts';

const PARTS = { storeName: STORE_NAME, clock: systemClock, random: systemRandom };

let server: PostgresServer;
beforeAll(async () => {
  // No machine crashes here, so nothing has to wait for the disk.
  server = await PostgresServer.start({ settings: { fsync: 'off' } });
});
afterAll(() => server?.remove());

let schemas = 0;

/**
 * Each store has its own schema, and few connections. Databases and connections take most of the CPU time of these
 * tests.
 */
async function makeMedium() {
  const schema = `store_${++schemas}`;
  return {
    open: async () => {
      const database = await openPostgresDatabase({
        settings: server.settings('postgres', { schema, poolSize: 2 }),
        ...PARTS,
      });
      return new SharedStore({ database, ...PARTS });
    },
    dispose: () => dropStore(server, schema),
  };
}

describeStore('postgres', makeMedium, { isExclusive: false, propertyRuns: runs(20) });
describeSharedNodes('postgres', makeMedium, (delayMs) => setTimeout(delayMs));

describePostgresGuards(() => server);
describePostgresLargeRows(() => server);
describeDistributedEngines(() => server);
