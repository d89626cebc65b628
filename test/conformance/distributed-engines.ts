import { PROTOCOL_VERSION } from '@meridian/core/protocol/protocol';
import { openPostgresDatabase } from '@meridian/server/adapters/postgres/postgres-database';
import type { PostgresSettings } from '@meridian/server/adapters/postgres/settings';
import { systemClock } from '@meridian/server/adapters/system/system-clock';
import { beforeEach, describe, expect, it, onTestFinished } from 'vitest';
import { cockroach, yugabyte } from '../support/postgres/imitated-engines.ts';
import type { PostgresServer } from '../support/postgres/postgres.ts';
import { PostgresProxy, type Rewrite } from '../support/postgres/postgres-proxy.ts';
import { append, change, read } from '../support/postgres/postgres-transactions.ts';
import { systemRandom } from '../support/system-random.ts';
import { STORE_NAME } from './store/subject.ts';

const PARTS = { storeName: STORE_NAME, clock: systemClock, random: systemRandom };

/** Tests the adapter for PostgreSQL behind imitations of CockroachDB and YugabyteDB. */
export function describeDistributedEngines(server: () => PostgresServer): void {
  let schemas = 0;

  async function open(engine: Rewrite, changes: Partial<PostgresSettings> = {}, openMs = 30_000) {
    const proxy = await PostgresProxy.start(server().port, engine);
    onTestFinished(() => proxy.close());
    const settings = server().settings('postgres', { schema: `imitated_${schemas}`, port: proxy.port, ...changes });
    const database = await openPostgresDatabase({ settings, ...PARTS, openMs });
    onTestFinished(() => database.close());
    return database;
  }

  describe('a store in a distributed engine', () => {
    beforeEach(() => void schemas++);

    describe.each([
      ['CockroachDB', cockroach, 'as serializable: set sql.txn.read_committed_isolation.enabled'],
      ['YugabyteDB', yugabyte, 'as repeatable read: set yb_enable_read_committed_isolation'],
    ])('like %s', (_name, engine, advice) => {
      it.each([false, true])('is created and upgraded by several nodes at once (pooled: %s)', async (isPooled) => {
        const start = () => open(engine(), { isPooled });
        const nodes = await Promise.all([start(), start(), start()]);
        expect(nodes.filter(({ isNew }) => isNew)).toHaveLength(1);
        await Promise.all(nodes.map((node) => node.requireVersion(PROTOCOL_VERSION)));
        await Promise.all(nodes.map((node) => append(node, 'list', 'a')));
        expect(await read(nodes[0], 'list')).toBe('a a a');
        expect(await server().query("SELECT tablename FROM pg_tables WHERE schemaname = 'public'")).toEqual([]);
      });

      it('is created although a definition takes longer than other statements may', async () => {
        expect((await open(engine({ indexSeconds: 0.6 }), { statementTimeoutMs: 500 })).isNew).toBe(true);
      });

      it('does not open without READ COMMITTED, and names the setting', async () => {
        await expect(open(engine({ hasReadCommitted: false }), {}, 0)).rejects.toThrow(advice);
      });
    });

    it('has hashed keys only in tables that are never read in order', async () => {
      const hashed: string[] = [];
      await open(yugabyte({}, hashed));
      expect(new Set(hashed)).toEqual(
        new Set(['additions', 'dead_rows', 'dead_walk', 'migrations', 'migrations_lock', 'notes', 'store']),
      );
    });

    it('commits more bytes than one message may have', async () => {
      const database = await open(cockroach(), { statementTimeoutMs: 60_000 });
      const keys = ['a', 'b', 'c', 'd', 'e', 'f'];
      const bytes = 3 * 1024 * 1024;
      await change(database, keys, () => 'x'.repeat(bytes));
      const stored = await server().query(
        `SELECT octet_length(record) AS bytes FROM imitated_${schemas}.records WHERE sequence > 0`,
      );
      expect(stored).toEqual(keys.map(() => ({ bytes })));
    });
  });
}
