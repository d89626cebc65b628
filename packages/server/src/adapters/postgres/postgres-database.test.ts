import { NO_SEQUENCE, type Sequence, type StoreId, type StoreName } from '@meridian/core/base/ids';
import { encodeRecord } from '@meridian/core/record/codec/record-codec';
import { dot, record, sibling } from '@meridian/core/record/entries/record.testing';
import { describe, expect, it, onTestFinished, vi } from 'vitest';
import {
  ALL,
  bytes,
  key,
  MEBIBYTE,
  ORIGIN,
  position,
  seen,
  text,
} from '../../../../../test/conformance/store/moves.ts';
import { parsePostgresUrl } from '../../config/postgres-url.ts';
import type { Clock } from '../../ports/clock.ts';
import type { CommitChanges, StoreState } from '../commit-batch.ts';
import type { TransactionDecision } from '../shared-store/shared-database.ts';
import { systemClock } from '../system/system-clock.ts';
import { bigintArray, byteaArray } from './binary-array.ts';
import { TTL_ENTRY_OFFSET } from './dead-statements.ts';
import { openPostgresDatabase } from './postgres-database.ts';
import { PROCESS_ID, type Reply, ScriptedServer } from './scripted-server.testing.ts';
import { PAUSE_MS_MAX, type PostgresSettings } from './settings.ts';
import { BEGIN, COMMIT, DETECT_EXTERNAL_STORAGE, ROLLBACK, SAFEGUARDS, statementsFor } from './statements.ts';
import { HAS_GUARD } from './write-guard.ts';

const SQL = statementsFor('shop');
const LATEST = { id: 'us.old' as StoreId, version: 5, transaction: 'fifth' };
const LONG_TIMEOUTS = { connectTimeoutMs: 600_000, statementTimeoutMs: 600_000 };
const EXPIRING = encodeRecord(record([sibling(dot('us.old', 1), 1, { expiresAtMs: 500 })]));

const stateAt = (version: number, id = 'us.old'): Reply => [[id, 9, version, 'fifth', null, '[]', 'old', null]];
const row = (name: string, record: Uint8Array) => ({
  key: key(name),
  sequence: 10 as Sequence,
  record,
  replaced: undefined,
});
const texts = (...values: string[]) => byteaArray(values.map(bytes)).toString('latin1');
const numbers = (...values: number[]) => bigintArray(values).toString('latin1');

/** Pauses between attempts take no real time, and other timers never fire. */
function hurriedClock(): Clock {
  let nowMs = 0;
  const timer: Clock['timer'] = (delayMs, fire) => {
    if (delayMs <= PAUSE_MS_MAX) {
      nowMs += delayMs;
      queueMicrotask(fire);
    }
    return () => {};
  };
  return { ...systemClock, monotonicMs: () => nowMs, timer };
}

/** A server that has the store `us`, in a schema that is up to date. */
function usualServer(): ScriptedServer {
  return new ScriptedServer()
    .on('pg_backend_pid', [[PROCESS_ID]])
    .on('information_schema', [[1]])
    .on('name FROM "shop".migrations', [['0001_store_turns_records']])
    .on('name FROM "shop".additions', [['0001_dead_rows']])
    .on(HAS_GUARD, [[1]])
    .on(SQL.readName, [['us']])
    .on(SQL.readState, stateAt(5));
}

async function open(server = usualServer(), more: Partial<PostgresSettings> = {}) {
  const url = `postgres://app@127.0.0.1:${await server.listen()}/db?sslmode=disable&schema=shop`;
  const log = { warn: vi.fn() };
  const database = await openPostgresDatabase({
    settings: { ...parsePostgresUrl(url), ...LONG_TIMEOUTS, ...more },
    storeName: 'us' as StoreName,
    clock: hurriedClock(),
    random: { uint32: () => 0, id: () => 'new' },
    log,
    openMs: 12,
    retryMs: 12,
    transactionsKept: 10,
  });
  onTestFinished(() => database.close());
  const transact = (decide: TransactionDecision) => database.transact([key('a')], decide, () => LATEST);
  const write = (changes: Partial<CommitChanges> = {}, after: Partial<StoreState> = {}) =>
    transact(({ state }) => ({ before: state, after: { ...state, ...after }, rows: [], removed: [], ...changes }));
  return { server, database, log, transact, write };
}

describe('opening a database', () => {
  it.each<[string, string, Reply]>([
    ['Citus', 'pg_catalog.pg_extension', [[1]]],
    ['CockroachDB', 'version()', [['CockroachDB CCL v25.2.0']]],
  ])('installs no write guard on %s, and says so', async (_engine, query, reply) => {
    const server = usualServer()
      .on(HAS_GUARD, [])
      .on(query, reply)
      .on(' AS found', [['read committed']]);
    const { database } = await open(server);
    expect(server.got('CREATE')).toEqual([]);
    expect(database.warnings).toEqual([{ text: expect.stringContaining('this engine cannot prevent it') }]);
  });

  it('waits for a server that is starting, and defines nothing in a schema that is up to date', async () => {
    const { server, database } = await open(usualServer().on('version()', { error: '57P03' }, []));
    expect(database).toMatchObject({ isNew: false, state: { ...LATEST, sequence: 9 } });
    expect([...server.got('CREATE'), ...server.got(SQL.createTransaction)]).toEqual([]);
  });

  it.each([
    ['PostgreSQL 17', 'PRIMARY KEY (key)'],
    ['PostgreSQL 15-YB-2', 'PRIMARY KEY (key ASC)'],
  ])('creates the schema and the store in %s', async (banner, primaryKey) => {
    const server = usualServer().on('information_schema', []).on(SQL.readState, [], stateAt(0, 'us.new'));
    server.on('version()', [[banner]]).on('AS found', [['read committed']]);
    expect((await open(server)).database.isNew).toBe(true);
    for (const part of ['CREATE SCHEMA', `'migration_lock' FOR UPDATE`, primaryKey])
      expect(server.got(part), part).toHaveLength(1);
    expect(server.got('(name, timestamp)').map(([name]) => name)).toEqual([
      '0001_dead_rows',
      '0001_store_turns_records',
    ]);
    expect([server.got(SQL.createStore), server.got(SQL.createTransaction)]).toEqual([[['us']], [['us.new']]]);
  });

  it.each<[string, Reply, string, string]>([
    [SQL.readName.text, [['eu']], 'OTHER_STORE', 'belongs to the store eu'],
    ['name FROM "shop".migrations', [['9999_later']], 'UNKNOWN_FORMAT', 'a newer version'],
    ['information_schema', { error: '53100' }, 'NO_SPACE', '/db cannot be used'],
    ['pg_is_in_recovery', [['t']], 'UNREADABLE', 'a standby'],
    ['version()', [['CockroachDB v25']], 'UNREADABLE', 'as serializable: set sql.txn.read_committed_isolation'],
  ])('fails and leaves no connection if %s gives %j', async (statement, reply, problem, words) => {
    const server = usualServer()
      .on('AS found', [['serializable']])
      .on(statement, reply);
    await expect(open(server)).rejects.toMatchObject({ problem, message: expect.stringContaining(words) });
    await expect.poll(() => server.sockets.size).toBe(0);
  });

  it('blames Citus for a missing privilege only if it is installed', async () => {
    const denying = () => usualServer().on('information_schema', { error: '42501' });
    await expect(open(denying())).rejects.toThrow(/42501\)$/);
    await expect(open(denying().on('pg_extension', [[1]]))).rejects.toThrow('older than the extension');
  });

  it('rejects a schema whose name needs quotes', async () => {
    await expect(open(usualServer(), { schema: 'a"b' })).rejects.toThrow(RangeError);
  });

  it('warns of a server without fsync, unless it keeps its commits elsewhere', async () => {
    const unsafe = () => usualServer().on(SAFEGUARDS, [['on', 'warning', 'off', 'on', 'on']]);
    expect((await open(unsafe())).log.warn).toHaveBeenCalledOnce();
    expect((await open(unsafe().on(DETECT_EXTERNAL_STORAGE, [[1]]))).log.warn).not.toHaveBeenCalled();
  });
});

describe('an open database', () => {
  it('runs the migrations up to the version of a finished upgrade, and commits them', async () => {
    const made = [['0001_store_turns_records'], ['0002_protocol_10'], ['0003_dead_rows']];
    const { server, database } = await open(usualServer().on('name FROM "shop".migrations', made));
    await database.requireVersion(13);
    expect(server.got('(name, timestamp)').map(([name]) => name)).toEqual(['0004_protocol_12', '0005_protocol_13']);
    expect(server.heard.at(-1)?.text).toBe('COMMIT');
  });

  it('finishes its transaction when it is closed, ends all connections, and takes no more requests', async () => {
    const { server, database, write } = await open();
    await database.readState(LATEST);
    await Promise.all([write(), database.close()]);
    await expect(write()).rejects.toThrow('the store is closed');
    await expect.poll(() => server.sockets.size).toBe(0);
  });

  it('leaves nothing in the sessions of a pooler, and notices if that moves to a standby', async () => {
    const server = usualServer()
      .on('pg_backend_pid', [[PROCESS_ID + 1]])
      .on(`'jit'`, { error: '42704' });
    const { database, write } = await open(server);
    const settings = `pg_is_in_recovery(),pg_catalog.set_config('statement_timeout', '600000', true)`;
    await write();
    await database.readState(LATEST);
    expect(server.got(settings), 'for the migration, the guard, two inspections, the write and the read').toHaveLength(
      6,
    );
    expect(server.heard.filter(({ name, text }) => name !== '' || /^SET (?!LOCAL)/.test(text))).toEqual([]);
    server.on(settings, [['t']]);
    await expect(database.readState(LATEST)).rejects.toThrow('standby');
  });

  it('pins the shard before it locks the store, once the server has Citus', async () => {
    const { server, write } = await open();
    await write();
    expect(server.got(SQL.pinCitusShard)).toEqual([]);
    server.on(SAFEGUARDS, [['on', 'warning', 'on', 'on', 'on', '13.2']]);
    await write();
    const names = server.heard.map(({ name }) => name);
    expect(names[names.lastIndexOf(SQL.lock.name) - 1]).toBe(SQL.pinCitusShard.name);
  });

  it.each([
    [true, 1_000, {}, /^$/],
    [false, 1_000, {}, /citus_schema_distribute\('shop'\)/],
    [true, 60_000, {}, /recover_2pc_interval/],
    [true, -1, {}, /recover_2pc_interval/],
    [true, 1_000, { hasStandbys: true }, /worker has only asynchronous standbys/],
    [true, 1_000, { synchronousCommit: 'off' }, /can lose acknowledged writes/],
  ])(
    'checks Citus (distributed: %s, recovery: %i ms, worker: %j)',
    async (isDistributed, citusRecoveryMs, worker, warning) => {
      const setup = { hasStandbys: false, synchronousStandbys: '', citusRecoveryMs };
      const server = usualServer().on('hasStandbys', [[JSON.stringify(setup)]]);
      server.on('pg_dist_schema', isDistributed ? [[1]] : []);
      server.on('run_command_on_shards', [[JSON.stringify({ ...setup, ...worker })]]);
      const { database } = await open(server);
      expect(database.warnings.map((one) => one.text).join()).toMatch(warning);
    },
  );

  it('counts few records, estimates many, and does without stats that the engine lacks', async () => {
    const { server, database } = await open();
    server.on('AS counted', [[10_000]], [[10_001]]).on('reltuples', [[50_000]], { error: '42883' });
    server.on('pg_total_relation_size', [[8_192]], { error: '42883' });
    for (const [records, bytesUsed] of [
      [10_000, 8_192],
      [50_000, 0],
      [10_001, 0],
    ])
      expect(await database.metrics()).toMatchObject({ records, bytesUsed });
  });
});

describe('a transaction', () => {
  it('reads under the lock, and releases it if the decision writes nothing or throws', async () => {
    const { server, transact } = await open(usualServer().on(SQL.rows, [[bytes('a'), 3, bytes('stored')]]));
    const unchanged = transact(() => undefined);
    const failed = transact((view) => {
      throw new Error(text(view.read(key('a'))?.record));
    });
    await expect(failed).rejects.toThrow(/^stored$/);
    expect(await unchanged).toMatchObject(LATEST);
    const each = [BEGIN, SAFEGUARDS, SQL.lock, SQL.rows, SQL.readState, ROLLBACK].map(({ name }) => name);
    expect(server.heard.slice(-2 * each.length).map(({ name }) => name)).toEqual([...each, ...each]);
  });

  it('sends all its changes, and a state that can be read back', async () => {
    const { server, database, write } = await open();
    const state = {
      sequence: 10 as Sequence,
      positions: new Map([[ORIGIN, position(4, 3, true)]]),
      notes: new Map([['layout', 'one']]),
    };
    const after = await write({ rows: [row('a', EXPIRING)], removed: [row('b', EXPIRING)] }, state);
    expect(after).toMatchObject({ ...state, version: 6 });
    expect(server.got(SQL.put)).toEqual([[texts('a'), numbers(10), byteaArray([EXPIRING]).toString('latin1')]]);
    expect(server.got(SQL.deadIndex.put)).toEqual([
      [texts('a'), numbers(500 - TTL_ENTRY_OFFSET), numbers(10 - TTL_ENTRY_OFFSET)],
    ]);
    for (const removal of [SQL.remove, SQL.deadIndex.remove]) expect(server.got(removal)).toEqual([[texts('b')]]);
    expect(server.got(SQL.deleteMetadata)).toEqual([['old']]);

    const [version, writer, id, sequence, positions, tag] = server.got(SQL.saveTransaction).flat();
    const notes = server.got(SQL.saveMetadata).find(([saved]) => saved === tag)?.[1];
    server.on(SQL.readState, [[id, sequence, version, writer, writer, positions, tag, notes].map(String)]);
    expect(await database.readState(after)).toEqual(after);
  });

  it('deletes old transactions in groups without gaps, and keeps the latest', async () => {
    const { server, write } = await open();
    for (const version of [127, 128, 191]) {
      server.on(SQL.readState, stateAt(version));
      await write();
    }
    expect(server.got(SQL.deleteTransactions).map(String)).toEqual(['54,118', '118,182']);
  });

  it.each<[string, Reply, boolean]>([
    ['is rolled back', { tag: 'ROLLBACK' }, false],
    ['meets a conflict', { error: '40001' }, false],
    ['is lost on its way', 'cut', false],
    ['gets no reply', 'cut', true],
  ])('takes effect once if its commit %s', async (_how, reply, isCommitted) => {
    const { server, write } = await open();
    const names = () => server.got(SQL.saveTransaction).map(([, name = '']) => name);
    server.on(COMMIT, reply, []).on(SQL.findTransaction, () => [isCommitted ? names() : ['of another node']]);
    expect((await write()).transaction).toBe(names().at(-1));
    expect(new Set(names()).size).toBe(isCommitted ? 1 : 2);
  });

  it.each<[string, Reply, boolean]>([
    ['the standbys may lack it', { warning: '01000' }, true],
    ['it is too old to be looked up', 'cut', false],
  ])('has an unknown outcome and is not repeated if %s', async (_why, reply, isFound) => {
    const { server, write } = await open();
    const names = () => server.got(SQL.saveTransaction).map(([, name = '']) => name);
    server.on(SQL.readState, stateAt(5), stateAt(99));
    server.on(COMMIT, reply).on(SQL.findTransaction, () => (isFound ? [names()] : []));
    await expect(write()).rejects.toMatchObject({ isDoubtful: true });
    expect(names()).toHaveLength(1);
  });

  it('reports a full disk, even if the connection is lost afterwards', async () => {
    const { server, write } = await open();
    server.on(SQL.saveTransaction, { error: '53100' }).on(COMMIT, 'cut');
    await expect(write()).rejects.toMatchObject({ name: 'StoreFullError' });
  });
});

describe('a read', () => {
  const stored = [bytes('é'), 3, bytes('value')];

  it('is repeated on a new connection, and fails on bytes that it cannot decode', async () => {
    const { server, database } = await open();
    const state = [LATEST.id, 5, 'fifth', 'fifth'];
    server.on(
      SQL.rowsWithState,
      'cut',
      [[...state, ...stored]],
      [
        [...state, ...stored],
        [...state, bytes('b'), 4, 'escaped'],
      ],
    );
    expect(seen([...(await database.get([key('é')], LATEST)).rows.values()])).toEqual(['é=value@3']);
    expect(server.got(SQL.rowsWithState).at(-1)).toEqual([texts('é'), '5']);
    await expect(database.get([key('é'), key('b')], LATEST)).rejects.toThrow('hexadecimal');
  });

  it('notices that the database has lost a transaction', async () => {
    const { server, database } = await open();
    const hasSeen = async (version: number, fifth: string | null, id = 'us.old') => {
      server.on(SQL.rowsWithState, [[id, version, 'last', fifth, null, null, null]]);
      return (await database.get([key('a')], LATEST)).hasKnownTransaction;
    };
    expect([await hasSeen(4, null), await hasSeen(6, 'another')]).toEqual([false, false]);
    expect([await hasSeen(5, 'fifth'), await hasSeen(99, null), await hasSeen(0, null, 'us.new')]).not.toContain(false);
  });

  it('asks for a bounded page, and tells whether more follows', async () => {
    const { server, database } = await open();
    server.on(SQL.scan, [[...stored, 1]]).on(SQL.scanBack, [[...stored, 2]]);
    expect((await database.scan(key('a'), key('ü'), ALL)).isComplete).toBe(true);
    expect((await database.scan(key('a'), key('ü'), { ...ALL, isReverse: true })).isComplete).toBe(false);
    expect(server.got(SQL.scan)[0]?.slice(0, 4)).toEqual(['a', '16384', String(32 * MEBIBYTE), '16385']);
    server.on(SQL.changes, [[9, ...stored, 2]], [[9, null, null, null, null]]);
    expect(await database.changes(NO_SEQUENCE, ALL)).toMatchObject({ isComplete: false, upTo: 3 });
    expect(await database.changes(3 as Sequence, ALL)).toEqual({ rows: [], isComplete: true, upTo: 9 });
  });

  it('of dead rows leaves out a key that was written again, and corrects its entry', async () => {
    const { server, database } = await open();
    server.on(
      SQL.deadIndex.page,
      [],
      [
        [bytes('renewed'), 1, 8, EXPIRING, 100, 2],
        [bytes('dead'), 2, 2, EXPIRING, 500, 2],
      ],
      [],
    );
    const { rows, next } = await database.deadRows(600, undefined, { ...ALL, rowsMax: 2 });
    expect(rows).toMatchObject([{ key: 'dead', sequence: 2 }]);
    expect(server.got(SQL.deadIndex.removeStale)).toEqual([[texts('renewed'), numbers(1)]]);
    expect(server.got(SQL.deadIndex.addFound)).toEqual([
      [texts('renewed'), numbers(500 - TTL_ENTRY_OFFSET), numbers(8 - TTL_ENTRY_OFFSET)],
    ]);
    expect(await database.deadRows(600, next, ALL)).toEqual({ rows: [], next: undefined });
    expect(server.got(SQL.deadIndex.page).at(-1)?.slice(0, 3)).toEqual(['600', '500', '2']);
  });

  it('of dead rows starts a walk through the records of earlier releases', async () => {
    const { server, database } = await open();
    server
      .on(SQL.deadIndex.readBackfillPosition, [[bytes('')]], [[bytes('a')]])
      .on(SQL.scan, [[bytes('a'), 1, EXPIRING, 2]], [[bytes('b'), 2, EXPIRING, 1]]);
    await database.deadRows(0, undefined, ALL);
    await expect.poll(() => server.got(SQL.deadIndex.endBackfill)).toEqual([['b']]);
    expect(server.got(SQL.scan).map(([from]) => from)).toEqual(['\0', 'a\0']);
    expect(server.got(SQL.deadIndex.advanceBackfill)).toEqual([['a'], ['b']]);
    expect(server.got(SQL.deadIndex.addFound).map(([keys]) => keys)).toEqual([texts('a'), texts('b')]);
  });
});

describe('a connection that may lead to a former primary', () => {
  it('is not believed if it lacks the latest transaction', async () => {
    const { server, transact, database } = await open();
    server.on(SQL.readState, stateAt(4), stateAt(5));
    expect(await transact(() => undefined)).toMatchObject({ version: 5 });
    server.on(SQL.readState, stateAt(4), stateAt(5));
    expect(await database.readState(LATEST)).toMatchObject({ version: 5 });
  });

  it('is replaced after a timeout, but not after a conflict or a decision that throws', async () => {
    const { server, transact, write } = await open();
    const opened = () => server.got('pg_backend_pid').length;
    await write();
    const before = opened();
    await expect(transact(() => JSON.parse('') as undefined)).rejects.toThrow(SyntaxError);
    server.on(SQL.lock, { error: '40001' }, []);
    await write();
    expect(opened()).toBe(before);
    server.on(SQL.lock, { error: '55P03' }, []);
    await write();
    expect(opened()).toBe(before + 1);
  });
});
