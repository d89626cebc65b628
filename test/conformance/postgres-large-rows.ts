import type { RecordKey } from '@meridian/core/base/ids';
import { LARGE_RECORD_BYTES } from '@meridian/server/adapters/postgres/large-rows';
import { openPostgresDatabase } from '@meridian/server/adapters/postgres/postgres-database';
import { setUpSession } from '@meridian/server/adapters/postgres/session-settings';
import type { SharedDatabase } from '@meridian/server/adapters/shared-store/shared-database';
import { systemClock } from '@meridian/server/adapters/system/system-clock';
import pg from 'pg';
import { beforeEach, describe, expect, it, onTestFinished } from 'vitest';
import type { PostgresServer } from '../support/postgres/postgres.ts';
import { PostgresProxy, typed } from '../support/postgres/postgres-proxy.ts';
import { append, change, put, read, wordsIn } from '../support/postgres/postgres-transactions.ts';
import { systemRandom } from '../support/system-random.ts';
import { STORE_NAME } from './store/subject.ts';

const KEY = 'large' as RecordKey;
const PADDING = 'x'.repeat(LARGE_RECORD_BYTES);
const PAGE = { rowsMax: 10, bytesMax: 1e6 };

const write = (database: SharedDatabase, word: string) => put(database, KEY, `${PADDING} ${word}`);
const words = async (database: SharedDatabase) =>
  wordsIn(await read(database, KEY))
    .slice(1)
    .join(' ');

/** The copies that a node keeps of large rows, and their compression in the database. */
export function describePostgresLargeRows(server: () => PostgresServer): void {
  let schemas = 0;
  let schema: string;
  const query = (text: string) => server().query(text.replaceAll('SCHEMA', schema));
  const damage = (text: string) => server().damage(text.replaceAll('SCHEMA', schema));
  const backUp = () =>
    query('CREATE TABLE SCHEMA.r AS TABLE SCHEMA.records; CREATE TABLE SCHEMA.t AS TABLE SCHEMA.turns');
  const restore = () =>
    damage(`TRUNCATE SCHEMA.records, SCHEMA.turns;
      INSERT INTO SCHEMA.records TABLE SCHEMA.r; INSERT INTO SCHEMA.turns TABLE SCHEMA.t`);
  /** Changes the last word behind the store's back, so a read shows whether it has used a copy. */
  const corrupt = () => damage("UPDATE SCHEMA.records SET record = record || '!'::bytea");

  async function open(isPooled = false) {
    const settings = server().settings('postgres', { schema, poolSize: 1, isPooled });
    const database = await openPostgresDatabase({
      settings,
      storeName: STORE_NAME,
      clock: systemClock,
      random: systemRandom,
    });
    onTestFinished(() => database.close());
    return database;
  }

  describe('a large row in PostgreSQL', () => {
    beforeEach(() => {
      schema = `large_${++schemas}`;
    });

    it.for([false, true])('is not sent to a node that has written or read it (pooled: %s)', async (isPooled) => {
      const [writer, reader] = [await open(isPooled), await open(isPooled)];
      await write(writer, 'a');
      await words(reader);
      await put(writer, 'other', 'value');
      await corrupt();
      expect([await words(writer), await words(reader)]).toEqual(['a', 'a']);
      await append(writer, KEY, 'b');
      expect(await words(reader)).toBe('a b');
    });

    it('is current after another node has changed or removed it', async () => {
      const [one, other] = [await open(), await open()];
      await write(one, 'a');
      await append(other, KEY, 'b');
      await append(one, KEY, 'c');
      expect(await words(other)).toBe('a b c');
      await change(other, [KEY], () => null);
      expect(await read(one, KEY)).toBeUndefined();
    });

    it('is current after a restored database has given its sequence to other content', async () => {
      const [writer, reader, other] = [await open(), await open(), await open()];
      await backUp();
      const lost = await write(writer, 'lost');
      await words(reader);
      await restore();
      const found = await write(other, 'restored');
      expect(found).toMatchObject({ id: lost.id, version: lost.version, sequence: lost.sequence });
      expect(await words(reader)).toBe('restored');
      await append(writer, KEY, 'b');
      expect(await words(other)).toBe('restored b');
    });

    it('is current if the database is too far ahead to remember the lost transaction', async () => {
      const [one, other] = [await open(), await open()];
      await backUp();
      const lost = await write(one, 'lost');
      await restore();
      await write(other, 'restored');
      await put(other, 'other', 'value');
      await query(`DELETE FROM SCHEMA.turns WHERE version <= ${lost.version}`);
      const { hasKnownTransaction, rows } = await one.get([KEY], lost);
      expect([hasKnownTransaction, String(rows.get(KEY)?.record).slice(-8)]).toEqual([true, 'restored']);
    });

    it('is current in another store that has only its first transaction', async () => {
      const one = await open();
      await write(one, 'a');
      await query('TRUNCATE SCHEMA.turns');
      await open();
      await words(one);
      await corrupt();
      await query('TRUNCATE SCHEMA.turns');
      await open();
      expect(await words(one)).toBe('a!');
    });

    it('is sent again once a scan or the change index has shown that it is corrupted', async () => {
      const database = await open();
      await write(database, 'a');
      await corrupt();
      await database.scan('a' as RecordKey, 'z' as RecordKey, PAGE);
      expect(await words(database)).toBe('a!');
      await corrupt();
      await database.changes(database.state.sequence, PAGE);
      expect(await words(database)).toBe('a!!');
    });

    it('is forgotten, also by a read and a write in flight', async () => {
      const database = await open();
      await write(database, 'a');
      const forgetAndWrite = (): string => {
        database.clearRowCache?.();
        return `${PADDING} a`;
      };
      for (const start of [() => words(database), () => change(database, [KEY], forgetAndWrite)]) {
        const inFlight = start();
        database.clearRowCache?.();
        await inFlight;
        await corrupt();
        expect(await words(database)).toBe('a!');
      }
    });

    it('is compressed with lz4 only if the server has it, and the operator has not chosen', async () => {
      // The embedded server is built without lz4, so pglz stands in for it.
      const proxy = await PostgresProxy.start(server().port, (message) =>
        message[0] === 'Q'.charCodeAt(0)
          ? typed('Q', Buffer.from(message.toString('utf8', 5).replaceAll("'lz4'", "'pglz'")))
          : message,
      );
      onTestFinished(() => proxy.close());
      const setUp = async (port: number, isPooled: boolean, options = '') => {
        const client = new pg.Client({ connectionString: server().url('postgres', port), options, pipeline: true });
        await client.connect();
        onTestFinished(() => client.end());
        const local = await setUpSession(client, server().settings('postgres', { isPooled }));
        const { rows } = await client.query("SELECT source FROM pg_settings WHERE name = 'default_toast_compression'");
        return local?.statement.text.includes('lz4') ? `local, ${rows[0].source}` : rows[0].source;
      };
      const chosen = '-c default_toast_compression=pglz';
      expect([await setUp(server().port, false), await setUp(server().port, true)]).toEqual(['default', 'default']);
      expect([await setUp(proxy.port, false), await setUp(proxy.port, true)]).toEqual(['session', 'local, default']);
      expect([await setUp(proxy.port, false, chosen), await setUp(proxy.port, true, chosen)]).toEqual([
        'client',
        'client',
      ]);
    });
  });
}
