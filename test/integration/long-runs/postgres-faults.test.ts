// @module-tag ci

import { setTimeout as sleep } from 'node:timers/promises';
import { NO_SEQUENCE, type RecordKey, type StoreName } from '@meridian/core/base/ids';
import { bind } from '@meridian/server/adapters/postgres/pipeline';
import {
  openPostgresDatabase,
  type PostgresDatabase,
  type PostgresDatabaseOptions,
} from '@meridian/server/adapters/postgres/postgres-database';
import { Session } from '@meridian/server/adapters/postgres/session';
import type { Statement } from '@meridian/server/adapters/postgres/statement';
import { systemClock } from '@meridian/server/adapters/system/system-clock';
import { StoreFailedError, StoreFullError } from '@meridian/server/ports/store';
import pg from 'pg';
import { afterAll, afterEach, beforeAll, beforeEach, describe, expect, it, vi } from 'vitest';
import { eventually } from '../../support/eventually.ts';
import { connectionsTo, PostgresServer } from '../../support/postgres/postgres.ts';
import { PostgresProxy } from '../../support/postgres/postgres-proxy.ts';
import { append, NOTHING_SEEN, put, read, wordsIn } from '../../support/postgres/postgres-transactions.ts';
import { systemRandom } from '../../support/system-random.ts';

/** Longer than a working database needs on the slowest machine. */
const LONG_MS = 120_000;
/** The server ends a session that blocks others after a few seconds, long before its client would give up. */
const HELD_UP_MS_MAX = LONG_MS / 4;

let server: PostgresServer;
let proxy: PostgresProxy;
let name: string;
const opened: PostgresDatabase[] = [];

beforeAll(async () => {
  server = await PostgresServer.start();
  proxy = await PostgresProxy.start(server.port);
});
afterAll(async () => {
  await proxy?.close();
  await server?.remove();
});
beforeEach(async () => {
  name = await server.newDatabase();
});
afterEach(async () => {
  proxy.accept();
  await Promise.all(opened.splice(0).map((database) => database.close()));
  expect(proxy.pending, 'faults that did not happen').toBe(0);
});

async function open(port: number, changes: Partial<PostgresDatabaseOptions> = {}): Promise<PostgresDatabase> {
  const database = await openPostgresDatabase({
    settings: server.settings(name, { port }),
    storeName: 'us-1' as StoreName,
    random: systemRandom,
    clock: systemClock,
    ...changes,
  });
  opened.push(database);
  return database;
}
const direct = (changes?: Partial<PostgresDatabaseOptions>) => open(server.port, changes);
const withLongTimeout = (port = server.port): Partial<PostgresDatabaseOptions> => ({
  settings: server.settings(name, { port, statementTimeoutMs: LONG_MS }),
  retryMs: LONG_MS,
});
const behindProxy = (changes?: Partial<PostgresDatabaseOptions>) => open(proxy.port, changes);

/** Opens a separate session, like an operator or another program. */
async function withClient(use: (client: pg.Client) => Promise<void>): Promise<void> {
  const client = new pg.Client({ connectionString: server.url(name) });
  client.on('error', () => undefined);
  await client.connect();
  try {
    await use(client);
  } finally {
    await client.end();
  }
}

const endSessions = () =>
  server.query(`SELECT pg_terminate_backend(pid) FROM pg_stat_activity WHERE datname = '${name}'`);

const someSession = (condition: string) =>
  eventually(
    async () => {
      const rows = await server.query(`SELECT 1 FROM pg_stat_activity WHERE datname = '${name}' AND ${condition}`);
      return rows.length > 0;
    },
    { what: `a session of which ${condition}`, everyMs: 10 },
  );
const waitingForLock = () => someSession(`wait_event_type = 'Lock'`);

describe('a connection that breaks', () => {
  it('before the commit: the transaction is repeated once', async () => {
    const database = await behindProxy();
    await append(database, 'list', 'a');
    await withClient(async (client) => {
      await client.query('BEGIN');
      await client.query('SELECT 1 FROM meridian.store FOR UPDATE');
      const turn = append(database, 'list', 'b');
      await waitingForLock();
      proxy.cut();
      await client.query('ROLLBACK');
      await turn;
    });
    expect(await read(database, 'list')).toBe('a b');
    expect(database.counters.unknownOutcomes).toBe(0);
    expect(database.counters.retries).toBeGreaterThan(0);
  });

  it('while it is idle has no effect', async () => {
    const database = await behindProxy();
    await append(database, 'list', 'a');
    await endSessions();
    await append(database, 'list', 'b');
    expect(await read(database, 'list')).toBe('a b');
    expect(database.counters.connections).toBe(2);
  });

  it('before the server gets the commit: the node finds that it failed, and repeats it', async () => {
    const database = await behindProxy();
    await append(database, 'list', 'a');
    proxy.onNextCommit('request lost');
    const state = await append(database, 'list', 'b');
    expect(await read(database, 'list')).toBe('a b');
    expect(state.version).toBe(2);
    expect(database.counters).toMatchObject({ unknownOutcomes: 1, retries: 1 });
  });

  it('before the response to the commit: the node finds that it succeeded, and does not repeat it', async () => {
    const database = await behindProxy();
    await append(database, 'list', 'a');
    proxy.onNextCommit('answer lost');
    const state = await append(database, 'list', 'b');
    expect(await read(database, 'list')).toBe('a b');
    expect(state).toMatchObject({ version: 2, sequence: 2 });
    expect(await database.readState(state)).toEqual({ ...state, hasKnownTransaction: true, markersDiffer: false });
    expect(database.counters).toMatchObject({ unknownOutcomes: 1, retries: 0 });
  });

  it('repeatedly, also while the node checks the outcome', async () => {
    const database = await behindProxy();
    // Checking the outcome needs a commit, too.
    proxy.onNextCommit('answer lost', 'answer lost', 'request lost');
    await append(database, 'list', 'a');
    proxy.onNextCommit('request lost');
    await append(database, 'list', 'b');
    expect(await read(database, 'list')).toBe('a b');
    expect(database.counters.unknownOutcomes).toBe(2);
  });

  it('and cannot be restored in time: the outcome is unknown, and the next transaction works', async () => {
    const database = await behindProxy({ retryMs: 300 });
    await append(database, 'list', 'a');
    proxy.onNextCommit('away after it');
    await expect(append(database, 'list', 'b')).rejects.toMatchObject({ name: 'StoreFailedError', isDoubtful: true });
    proxy.accept();
    await append(database, 'list', 'c');
    expect(await read(database, 'list')).toBe('a b c');
  });

  it('before any commit gives a clear failure within the time limit', async () => {
    const database = await behindProxy({ retryMs: 300 });
    proxy.reject();
    const failures = await Promise.all(
      [put(database, 'k', 'v'), database.get(['k' as RecordKey], NOTHING_SEEN), database.readState(NOTHING_SEEN)].map(
        (asked) =>
          asked.then(
            () => undefined,
            (failure: unknown) => failure,
          ),
      ),
    );
    for (const failure of failures) {
      expect(failure).toBeInstanceOf(StoreFailedError);
      expect(failure).toMatchObject({ isDoubtful: false, message: expect.stringMatching(/^the database failed: .+$/) });
    }
    proxy.accept();
    await put(database, 'k', 'v');
    expect(await read(database, 'k')).toBe('v');
  });
});

describe('a commit that no standby has received', () => {
  afterEach(async () => {
    await server.query('ALTER SYSTEM RESET synchronous_standby_names');
    await server.query('SELECT pg_reload_conf()');
  });

  const waitEndsBy = {
    'its session is ended': endSessions,
    // The server then reports a successful commit, and only a warning says that the standby may lack it.
    'its wait is cancelled': () =>
      server.query(`SELECT pg_cancel_backend(pid) FROM pg_stat_activity WHERE wait_event = 'SyncRep'`),
  };

  it.each(Object.entries(waitEndsBy))('is not acknowledged if %s, although its rows are visible', async (_by, end) => {
    const settings = server.settings(name, { statementTimeoutMs: LONG_MS });
    const database = await direct({ settings, retryMs: 500 });
    await append(database, 'list', 'a');
    await server.query(`ALTER SYSTEM SET synchronous_standby_names = 'away'`);
    await server.query('SELECT pg_reload_conf()');
    await eventually(
      async () =>
        (await server.query(`SELECT 1 WHERE current_setting('synchronous_standby_names') = 'away'`)).length > 0,
      { what: 'a server that waits for its standby' },
    );
    let result: unknown;
    void append(database, 'list', 'b').then(
      () => {
        result = 'made';
      },
      (error: unknown) => {
        result = error;
      },
    );
    await someSession(`wait_event = 'SyncRep'`);
    // Checking the outcome needs commits, which also wait.
    await eventually(async () => (await end()) && result !== undefined, { what: 'an outcome' });
    expect(result).toMatchObject({ isDoubtful: true });
    expect(await read(database, 'list')).toBe('a b');
  });
});

describe('the table of transactions', () => {
  it('has a limited size', async () => {
    const database = await direct({ transactionsKept: 64 });
    for (let at = 0; at < 300; at++) await put(database, 'k', `${at}`);
    const [found] = await server.query('SELECT count(*)::int AS turns FROM meridian.turns', name);
    expect(found?.turns).toBeLessThanOrEqual(2 * 64 + 1);
  });

  it('leaves the outcome unknown if it no longer has the transaction', async () => {
    const [database, other] = [await behindProxy({ transactionsKept: 1 }), await direct({ transactionsKept: 1 })];
    await append(database, 'list', 'a');
    proxy.onNextCommit('answer lost');
    // Refuse connections before the commit. Afterwards, the node might find its transaction first, or the server might
    // never get it.
    proxy.rejectNew();
    const turn = append(database, 'list', 'b');
    const failed = turn.catch((failure: unknown) => failure);
    await eventually(async () => (await read(other, 'list')) === 'a b', { what: 'the commit', everyMs: 5 });
    for (let at = 0; at < 130; at++) await put(other, 'k', `${at}`);
    proxy.accept();
    expect(await failed).toMatchObject({ name: 'StoreFailedError', isDoubtful: true });
    expect(await read(other, 'list')).toBe('a b');
  });
});

describe('a transaction that the server rolls back', () => {
  it('after a serialization failure is repeated', async () => {
    const database = await behindProxy();
    await append(database, 'list', 'a');
    proxy.onNextCommit({ sqlState: '40001' });
    await append(database, 'list', 'b');
    expect(await read(database, 'list')).toBe('a b');
    expect(database.counters).toMatchObject({ retries: 1, unknownOutcomes: 0 });
  });

  it('after a deadlock is repeated', async () => {
    const database = await direct();
    await append(database, 'list', 'a');
    await withClient(async (client) => {
      // The other session checks for deadlocks later, so that the server rolls back the transaction of the node.
      await client.query(`SET deadlock_timeout = '20s'`);
      await client.query('BEGIN');
      await client.query('SELECT 1 FROM meridian.records FOR UPDATE');
      const turn = append(database, 'list', 'b');
      await waitingForLock();
      await client.query('SELECT 1 FROM meridian.store FOR UPDATE');
      await client.query('ROLLBACK');
      await turn;
    });
    expect(await read(database, 'list')).toBe('a b');
    expect(database.counters.retries).toBeGreaterThan(0);
  });

  it('because the disk is full fails with StoreFullError, and leaves no data', async () => {
    const database = await behindProxy();
    await append(database, 'list', 'a');
    proxy.onNextCommit({ sqlState: '53100' });
    await expect(append(database, 'list', 'b')).rejects.toBeInstanceOf(StoreFullError);
    await append(database, 'list', 'c');
    expect(await read(database, 'list')).toBe('a c');
  });

  it('because the database is read-only fails in time, while reads work, and later ones succeed', async () => {
    const database = await direct({ retryMs: 400 });
    await append(database, 'list', 'a');
    await server.query(`ALTER DATABASE ${name} SET default_transaction_read_only = on`);
    await endSessions();
    await expect(append(database, 'list', 'b')).rejects.toMatchObject({ name: 'StoreFailedError', isDoubtful: false });
    expect(await read(database, 'list')).toBe('a');
    await server.query(`ALTER DATABASE ${name} RESET default_transaction_read_only`);
    await append(database, 'list', 'c');
    expect(await read(database, 'list')).toBe('a c');
  });

  it.each([
    ['the statements', 0],
    ['their messages', 1],
  ])('is never acknowledged if memory ran out for %s', async (_what, before) => {
    const database = await direct();
    await append(database, 'list', 'a');
    const allocate = Buffer.allocUnsafe.bind(Buffer);
    let large = 0;
    const spy = vi.spyOn(Buffer, 'allocUnsafe').mockImplementation((size) => {
      if (size > 100_000 && large++ === before) throw new RangeError('Array buffer allocation failed');
      return allocate(size);
    });
    const word = 'x'.repeat(200_000);
    const isAcknowledged = await append(database, 'list', word).then(
      () => true,
      () => false,
    );
    spy.mockRestore();
    expect(large).toBeGreaterThan(before);
    expect(wordsIn(await read(database, 'list')).length).toBe(isAcknowledged ? 2 : 1);
    await append(database, 'list', 'b');
    expect(wordsIn(await read(database, 'list')).at(-1)).toBe('b');
  });

  it('is not repeated if the decision itself failed', async () => {
    const database = await direct();
    await append(database, 'list', 'a');
    const failure = new Error('not a failure of the database');
    let runs = 0;
    const turn = database.transact(
      ['list' as RecordKey],
      () => {
        runs++;
        throw failure;
      },
      () => NOTHING_SEEN,
    );
    await expect(turn).rejects.toBe(failure);
    expect(runs).toBe(1);
    await append(database, 'list', 'b');
    expect(await read(database, 'list')).toBe('a b');
  });
});

describe('the last state that a node knows', () => {
  it('is requested again before the first transaction on each connection', async () => {
    const database = await direct();
    const asked: boolean[] = [];
    const turn = () =>
      database.transact(
        [],
        () => undefined,
        async (isReconnected) => {
          asked.push(isReconnected);
          return NOTHING_SEEN;
        },
      );
    await turn();
    await turn();
    await endSessions();
    await turn();
    await turn();
    // There may be one more, on the ended connection, if its end was not noticed yet.
    expect(asked.filter((isReconnected) => isReconnected)).toHaveLength(2);
    expect(asked.slice(0, 2)).toEqual([true, false]);
    expect(asked.slice(-2)).toEqual([true, false]);
  });
});

describe('a node that stops during its transaction', () => {
  it('blocks the others only for seconds, and repeats its transaction when it continues', async () => {
    const [frozen, other] = [await behindProxy(withLongTimeout(proxy.port)), await direct(withLongTimeout())];
    await append(frozen, 'list', 'a');
    proxy.onNextCommit('frozen');
    const turn = append(frozen, 'list', 'b');
    await eventually(() => Promise.resolve(proxy.pending === 0), { what: 'the commit', everyMs: 1 });
    const began = performance.now();
    await append(other, 'list', 'c');
    expect(performance.now() - began).toBeLessThan(HELD_UP_MS_MAX);
    proxy.cut();
    await turn;
    expect(await read(other, 'list')).toBe('a c b');
  });

  it('blocks the others only for seconds if it stops while it reads rows', async () => {
    const [frozen, other] = [await behindProxy(withLongTimeout(proxy.port)), await direct(withLongTimeout())];
    await put(frozen, 'large', 'x'.repeat(12 * 1024 * 1024));
    await append(other, 'list', 'a');
    proxy.stopReadingAtNextBegin();
    const turn = append(frozen, 'large', 'y');
    await someSession(`wait_event = 'ClientWrite'`);
    const began = performance.now();
    await append(other, 'list', 'b');
    expect(performance.now() - began).toBeLessThan(HELD_UP_MS_MAX);
    proxy.cut();
    await turn;
    expect((await read(other, 'large'))?.slice(-3)).toBe('x y');
  });
});

describe('a server that is restarted under load', () => {
  it.each([
    ['stopped', () => server.stop()],
    ['killed', () => server.kill()],
  ] as const)('%s: no acknowledged write is lost or repeated, and writes continue', async (_, end) => {
    const nodes = [await direct(withLongTimeout()), await direct(withLongTimeout())];
    const acknowledged: string[] = [];
    let isOver = false;
    const workers = Array.from({ length: 6 }, async (_each, worker) => {
      for (let count = 0; !isOver; count++) {
        const word = `${worker}.${count}`;
        await append(nodes[worker % nodes.length] as PostgresDatabase, `list${worker % 3}`, word);
        acknowledged.push(word);
      }
    });
    const goesOn = async () => {
      const before = acknowledged.length;
      await eventually(async () => acknowledged.length > before + 20, { what: 'further transactions' });
    };
    await goesOn();
    for (let round = 0; round < 2; round++) {
      await end();
      await server.startAgain();
      await goesOn();
    }
    isOver = true;
    await Promise.all(workers);
    const lists = await Promise.all(['list0', 'list1', 'list2'].map((key) => read(nodes[0] as PostgresDatabase, key)));
    expect(lists.flatMap(wordsIn).toSorted()).toEqual(acknowledged.toSorted());
  });
});

describe('a database that lost its last transaction', () => {
  it('is detected by every kind of read, also after a new transaction', async () => {
    const [database, other] = [await direct(), await direct()];
    const kept = await put(database, 'a', 'kept');
    const lost = await put(database, 'b', 'lost');
    const look = async (seen: typeof lost) => {
      let inTurn: boolean | undefined;
      await database.transact(
        [],
        ({ state }) => {
          inTurn = state.hasKnownTransaction;
          return undefined;
        },
        () => seen,
      );
      return [
        (await database.readState(seen)).hasKnownTransaction,
        (await database.get([], seen)).hasKnownTransaction,
        inTurn,
      ];
    };
    expect([await look(kept), await look(lost)]).toEqual([
      [true, true, true],
      [true, true, true],
    ]);
    const { schema } = server.settings(name);
    await withClient(async (client) => {
      await client.query('SET session_replication_role = replica');
      await client.query(`DELETE FROM "${schema}".turns WHERE version = ${lost.version}`);
      await client.query(`DELETE FROM "${schema}".records WHERE sequence = ${lost.sequence}`);
    });
    expect(await look(lost)).toEqual([false, false, false]);
    const anew = await put(other, 'c', 'anew');
    expect([anew.version, anew.sequence]).toEqual([lost.version, lost.sequence]);
    expect(await look(lost)).toEqual([false, false, false]);
    await put(other, 'd', 'further');
    for (const state of [kept, anew]) expect(await look(state)).toEqual([true, true, true]);
    expect(await look(lost)).toEqual([false, false, false]);
  });
});

describe('two nodes on one database', () => {
  it('never reuse a sequence, and lose no update', async () => {
    const nodes = [await direct(), await direct()];
    const versions: number[] = [];
    const sequences: number[] = [];
    const counts = [0, 0];
    const wanted = 400;
    await Promise.all(
      nodes.flatMap((node, at) =>
        Array.from({ length: 3 }, async () => {
          while (versions.length < wanted) {
            const state = await append(node, `list${counts[0]! % 2}`, `${at}.${counts[at]!++}`);
            versions.push(state.version);
            sequences.push(state.sequence);
          }
        }),
      ),
    );
    const done = versions.length;
    expect(new Set(versions).size).toBe(done);
    expect(new Set(sequences).size).toBe(done);
    const lists = [await read(nodes[0]!, 'list0'), await read(nodes[1]!, 'list1')].flatMap(wordsIn);
    expect(lists.length).toBe(done);
    expect(new Set(lists).size).toBe(done);
    // Neither node starves the other, although both always ask for the next transaction.
    expect(Math.min(...counts)).toBeGreaterThan(done / 5);
    const { rows, upTo } = await nodes[0]!.changes(NO_SEQUENCE, { rowsMax: 10, bytesMax: 1e9 });
    expect(rows.map(({ sequence }) => sequence)).toEqual(
      rows.map(({ sequence }) => sequence).toSorted((a, b) => a - b),
    );
    expect(upTo).toBe(done);
  });

  it('create one store if they open it at the same time', async () => {
    const nodes = await Promise.all(Array.from({ length: 5 }, () => direct()));
    expect(nodes.filter(({ isNew }) => isNew).length).toBe(1);
    expect(new Set(nodes.map(({ state }) => state.id)).size).toBe(1);
  });
});

describe('reads', () => {
  it('wait for a connection if all are in use', async () => {
    const database = await direct({ settings: server.settings(name, { poolSize: 2 }) });
    await put(database, 'k', 'v');
    await withClient(async (client) => {
      await client.query('BEGIN');
      await client.query('LOCK TABLE meridian.records IN ACCESS EXCLUSIVE MODE');
      const reads = Array.from({ length: 12 }, () => read(database, 'k'));
      await eventually(async () => database.counters.poolWaits > 0, { what: 'reads that wait', everyMs: 5 });
      await client.query('ROLLBACK');
      expect(new Set(await Promise.all(reads))).toEqual(new Set(['v']));
    });
  });
});

describe('closing', () => {
  const socketsOpen = () => process.getActiveResourcesInfo().filter((kind) => kind === 'TCPSocketWrap').length;

  it('leaves no connection open to a server that does not respond', async () => {
    const before = socketsOpen();
    const database = await behindProxy();
    await Promise.all(
      Array.from({ length: 40 }, (_none, at) => Promise.all([put(database, `k${at}`, 'v'), read(database, 'k')])),
    );
    await Promise.all(Array.from({ length: 8 }, () => database.metrics()));
    // The proxy has two sockets for each connection of the node.
    const ours = (socketsOpen() - before) / 3;
    expect(ours).toBeGreaterThan(2);
    proxy.freeze();
    await database.close();
    expect(socketsOpen() - before).toBe(2 * ours);
    proxy.cut();
  });
});

describe('pipelined statements', () => {
  const select = (name: string, what: string): Statement => ({ name, text: `SELECT ${what}` });
  let session: Session;
  beforeEach(async () => {
    session = await Session.open(connectionsTo(server.settings(name)));
  });
  afterEach(() => session.end());

  it('get their responses in order until the first one fails', async () => {
    const table = { name: 'table', text: 'CREATE TABLE made (one int)' };
    const responses = await session.run(bind(select('one', '1')), bind(select('both', `$1::int, 'b'`), 2));
    expect(responses.map(({ rows }) => rows)).toEqual([[['1']], [['2', 'b']]]);
    const failing = session.run(bind(select('one', '1')), bind(select('zero', '1 / 0')), bind(table));
    await expect(failing).rejects.toMatchObject({ name: 'PostgresFailure', code: '22012' });
    expect(await server.query(`SELECT to_regclass('made') AS made`, name)).toEqual([{ made: null }]);
  });

  it('do not affect later statements on the connection, whatever failed', async () => {
    const unknown = { name: 'late', text: 'SELECT one FROM public.late' };
    await expect(session.run(bind(unknown))).rejects.toMatchObject({ code: '42P01' });
    await server.query('CREATE TABLE late AS SELECT 1 AS one', name);
    const illegible = {
      ...select('illegible', 'generate_series(1, 3)'),
      columns: [
        () => {
          throw new TypeError('not a number');
        },
      ],
    };
    const [fault, after] = await Promise.allSettled([session.run(bind(illegible)), session.run(bind(unknown))]);
    expect(fault).toMatchObject({ status: 'rejected', reason: { message: 'not a number' } });
    expect(after).toMatchObject({ status: 'fulfilled', value: [{ command: 'SELECT', rows: [['1']] }] });
  });
});

describe('opening', () => {
  it('waits until the server is up', async () => {
    proxy.reject();
    const opening = behindProxy();
    await sleep(300);
    proxy.accept();
    await put(await opening, 'k', 'v');
  });

  it.each([
    ['a missing server', { port: 1 }, 'UNREADABLE', 'connection refused'],
    ['a wrong password', { password: 'secret-but-wrong' }, 'UNREADABLE', 'password authentication failed'],
    ['no password', { password: undefined }, 'UNREADABLE', 'password'],
    ['a missing database', { database: 'nowhere' }, 'UNREADABLE', 'does not exist'],
    ['a server without TLS', { tls: { mode: 'require' } }, 'UNREADABLE', 'SSL'],
  ] as const)('reports %s in one line without the password', async (_, changes, problem, words) => {
    const settings = server.settings(name, changes);
    const failure: Error = await direct({ settings, openMs: 400 }).then(
      () => Promise.reject(new Error('The database was opened.')),
      (error: Error) => error,
    );
    expect(failure).toMatchObject({ name: 'StoreOpenError', problem });
    expect(failure.message).toContain(words);
    expect(failure.message).toContain(`${settings.host}:${settings.port}/${settings.database}`);
    expect(failure.message).not.toMatch(/secret|pass:word|\n/);
  });

  it('rejects a schema of a later release, and does not change it', async () => {
    await put(await direct(), 'k', 'v');
    await server.query(`INSERT INTO meridian.migrations VALUES ('9999_to_come', '2100-01-01T00:00:00.000Z')`, name);
    await expect(direct()).rejects.toMatchObject({
      problem: 'UNKNOWN_FORMAT',
      message: expect.stringContaining('9999_to_come'),
    });
    expect(await server.query('SELECT count(*)::int AS rows FROM meridian.records WHERE sequence > 0', name)).toEqual([
      { rows: 1 },
    ]);
  });

  it('rejects the data of another store, but accepts another schema', async () => {
    await direct();
    const eu = { storeName: 'eu-1' as StoreName };
    await expect(direct(eu)).rejects.toMatchObject({
      problem: 'OTHER_STORE',
      message: expect.stringMatching(/us-1, not to eu-1: /),
    });
    const beside = await direct({ ...eu, settings: server.settings(name, { schema: 'beside' }) });
    expect(beside.isNew).toBe(true);
  });
});
