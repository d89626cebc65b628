import type { StoreName } from '@meridian/core/base/ids';
import { PROTOCOL_VERSION } from '@meridian/core/protocol/protocol';
import { encodeRecord } from '@meridian/core/record/codec/record-codec';
import { dot, record, sibling } from '@meridian/core/record/entries/record.testing';
import { bind } from '@meridian/server/adapters/postgres/pipeline';
import {
  openPostgresDatabase,
  type PostgresDatabaseOptions,
} from '@meridian/server/adapters/postgres/postgres-database';
import { Session } from '@meridian/server/adapters/postgres/session';
import type { PostgresSettings } from '@meridian/server/adapters/postgres/settings';
import { SharedStore } from '@meridian/server/adapters/shared-store/shared-store';
import { systemClock } from '@meridian/server/adapters/system/system-clock';
import { StoreFullError } from '@meridian/server/ports/store';
import { beforeEach, describe, expect, it, onTestFinished } from 'vitest';
import { connectionsTo, type PostgresServer } from '../support/postgres/postgres.ts';
import { PostgresProxy } from '../support/postgres/postgres-proxy.ts';
import { append, NOTHING_SEEN, read } from '../support/postgres/postgres-transactions.ts';
import { systemRandom } from '../support/system-random.ts';
import { deadPagesOf, key, remove } from './store/moves.ts';
import { STORE_NAME } from './store/subject.ts';
import { KeptLog } from './transport-networks.ts';

const PARTS = { storeName: STORE_NAME, clock: systemClock, random: systemRandom };

/** What the adapter for PostgreSQL promises beyond the port. The server must run with `fsync = off`. */
export function describePostgresGuards(server: () => PostgresServer): void {
  let schemas = 0;
  let schema: string;
  const query = (text: string) => server().query(text.replaceAll('SCHEMA', schema));

  async function open(more: Partial<PostgresDatabaseOptions> = {}, changes: Partial<PostgresSettings> = {}) {
    const settings = server().settings('postgres', { schema, poolSize: 1, ...changes });
    const database = await openPostgresDatabase({ settings, ...PARTS, retryMs: 600_000, ...more });
    onTestFinished(() => database.close());
    return database;
  }

  async function openBehindProxy(more: Partial<PostgresDatabaseOptions> = {}) {
    const proxy = await PostgresProxy.start(server().port);
    onTestFinished(() => proxy.close());
    return { proxy, database: await open(more, { port: proxy.port }) };
  }

  describe('a store in PostgreSQL', () => {
    beforeEach(() => {
      schema = `guarded_${++schemas}`;
    });

    it('applies a write once, whether its commit or the response is lost, or the server undoes it', async () => {
      const { proxy, database } = await openBehindProxy();
      for (const [at, fault] of (['request lost', 'answer lost', { sqlState: '40001' }] as const).entries()) {
        proxy.onNextCommit(fault);
        await append(database, 'list', String(at));
      }
      expect([await read(database, 'list'), database.counters.unknownOutcomes]).toEqual(['0 1 2', 2]);
    });

    it('says whether a write that failed may have been stored', async () => {
      const { proxy, database } = await openBehindProxy({ retryMs: 0 });
      proxy.onNextCommit({ sqlState: '53100' }, 'away after it');
      await expect(append(database, 'list', 'a')).rejects.toThrow(StoreFullError);
      await expect(append(database, 'list', 'b')).rejects.toMatchObject({ isDoubtful: true });
      await expect(append(database, 'list', 'c')).rejects.toMatchObject({ isDoubtful: false });
    });

    it('notices that the database has lost a transaction, also when another has taken its place', async () => {
      const database = await open();
      const seen = await append(database, 'list', 'a');
      const hasSeen = async () => [
        (await database.readState(seen)).hasKnownTransaction,
        (await database.get([], seen)).hasKnownTransaction,
      ];
      expect(await hasSeen()).toEqual([true, true]);
      await query('DELETE FROM SCHEMA.turns WHERE version > 0');
      expect(await hasSeen()).toEqual([false, false]);
      await append(database, 'list', 'b');
      expect(await hasSeen()).toEqual([false, false]);
    });

    it('forgets old transactions and old metadata entries', async () => {
      const database = await open({ transactionsKept: 2 });
      await query('UPDATE SCHEMA.turns SET version = 61');
      for (const text of ['a', 'b', 'c'])
        await database.transact(
          [],
          ({ state }) => ({
            before: state,
            after: { ...state, notes: new Map([['note', text]]) },
            rows: [],
            removed: [],
          }),
          () => NOTHING_SEEN,
        );
      const left = await query(
        "SELECT version::int, notes FROM SCHEMA.turns, SCHEMA.notes WHERE tag <> 'records-marker' ORDER BY version",
      );
      expect(left).toEqual([63, 64].map((version) => ({ version, notes: '[["note","c"]]' })));
    });

    it('does not open for another store, in a schema with an odd name, or after a later release', async () => {
      await open();
      await expect(open({ storeName: 'eu-1' as StoreName })).rejects.toMatchObject({ problem: 'OTHER_STORE' });
      await expect(open({}, { schema: 'a"b' })).rejects.toThrow('schema name is invalid');
      await query(`INSERT INTO SCHEMA.migrations VALUES ('9999_to_come', '')`);
      await expect(open()).rejects.toMatchObject({ problem: 'UNKNOWN_FORMAT' });
    });

    it('reports a wrong password without waiting', async () => {
      await expect(open({ openMs: 3_600_000 }, { password: 'wrong' })).rejects.toThrow('authentication failed');
    });

    it('warns of a server that a crash can corrupt', async () => {
      const log = new KeptLog();
      await open({ log });
      expect(log.warnings().join()).toContain('fsync = off');
    });

    it('writes durably and within time limits, whatever its role has set', async () => {
      await query(`CREATE ROLE SCHEMA LOGIN PASSWORD 'secret'; ALTER ROLE SCHEMA SET synchronous_commit = off;
        ALTER ROLE SCHEMA SET default_transaction_isolation = serializable; ALTER ROLE SCHEMA SET bytea_output = escape`);
      const session = await Session.open(
        connectionsTo(server().settings('postgres', { user: schema, password: 'secret', statementTimeoutMs: 70_000 })),
      );
      onTestFinished(() => session.drop());
      const responses = await session.run(...session.beginStatements, bind({ name: 'all', text: 'SHOW ALL' }));
      expect(Object.fromEntries(responses.at(-1)?.rows as [string, string][])).toMatchObject({
        synchronous_commit: 'on',
        transaction_isolation: 'read committed',
        bytea_output: 'hex',
        search_path: 'pg_catalog',
        statement_timeout: '70s',
        lock_timeout: '4s',
        idle_in_transaction_session_timeout: '2s',
      });
    });

    it('fences earlier releases only when the upgrade is finished, and then finds their dead rows', async () => {
      const store = new SharedStore({ database: await open(), ...PARTS });
      onTestFinished(() => store.close());
      const deleted = encodeRecord(record([sibling(dot('us-1.a', 1), 1, { body: null })]));
      await store.update([key('old')], () => ({ writes: [{ key: key('old'), record: deleted }], result: null }));
      await query('DELETE FROM SCHEMA.dead_rows');
      const marks = () => query(`SELECT FROM SCHEMA.migrations WHERE name LIKE '%protocol_${PROTOCOL_VERSION}'`);
      expect(await marks()).toHaveLength(0);
      await store.requireVersion(PROTOCOL_VERSION);
      expect(await marks()).toHaveLength(1);
      await expect.poll(() => deadPagesOf(store, 1)).toMatchObject([[{ key: 'old' }]]);
      await remove(store, 'old');
      await expect
        .poll(() => query('SELECT key FROM SCHEMA.dead_rows UNION SELECT place FROM SCHEMA.dead_walk'))
        .toEqual([]);
    });
  });
}
