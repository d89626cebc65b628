// @module-tag ci

import type { StoreName } from '@meridian/core/base/ids';
import { openPostgresDatabase } from '@meridian/server/adapters/postgres/postgres-database';
import { ABANDON_AFTER_MS } from '@meridian/server/adapters/postgres/timelines';
import { systemClock } from '@meridian/server/adapters/system/system-clock';
import { parsePostgresUrl } from '@meridian/server/config/postgres-url';
import type { Timeline } from '@meridian/server/ports/store';
import { afterEach, beforeEach, describe, expect, it, onTestFinished } from 'vitest';
import { PostgresServer } from '../../support/postgres/postgres.ts';
import { PostgresProxy } from '../../support/postgres/postgres-proxy.ts';
import { append, put, read } from '../../support/postgres/postgres-transactions.ts';
import { systemRandom } from '../../support/system-random.ts';

let first: PostgresServer;
let second: PostgresServer;
let proxy: PostgresProxy;
const opened: { close(): Promise<void> }[] = [];

beforeEach(async () => {
  first = await PostgresServer.start();
  await first.query(
    "SET scram_iterations = 1; CREATE ROLE app LOGIN PASSWORD 'secret'; GRANT CREATE ON DATABASE postgres TO app",
  );
  second = await first.startStandby();
  proxy = await PostgresProxy.start(first.port);
});
afterEach(async () => {
  await Promise.all(opened.splice(0).map((database) => database.close()));
  await Promise.all([proxy?.close(), first?.remove(), second?.remove()]);
});

/** As an ordinary role. */
async function open(servers: readonly { port: number }[], parameters = '', limits = {}) {
  const hosts = servers.map(({ port }) => `127.0.0.1:${port}`).join();
  const database = await openPostgresDatabase({
    settings: parsePostgresUrl(`postgres://app:secret@${hosts}/postgres${parameters}`),
    storeName: 'us-1' as StoreName,
    random: systemRandom,
    clock: systemClock,
    retryMs: 120_000,
    ...limits,
  });
  opened.push(database);
  return database;
}

async function makeSynchronous(): Promise<void> {
  await first.query("ALTER SYSTEM SET synchronous_standby_names = '*'");
  await first.query('SELECT pg_reload_conf()');
  await expect.poll(() => first.query('SELECT sync_state FROM pg_stat_replication')).toEqual([{ sync_state: 'sync' }]);
}

/** Makes the check of the other hosts due five times as often. */
const hurried = { ...systemClock, monotonicMs: () => 5 * systemClock.monotonicMs() };

async function otherPrimaryOf(
  database: Awaited<ReturnType<typeof open>>,
  seen = database.state,
): Promise<string | undefined> {
  await database.readState(seen);
  return database.otherPrimary;
}

const promote = () => second.query('SELECT pg_promote()');

describe('a URL with several hosts', () => {
  it('finds the primary, and follows a failover', async () => {
    await makeSynchronous();
    const database = await open([second, first], '?target_session_attrs=read-write');
    await append(database, 'list', 'a');
    await first.stop();
    await promote();
    await append(database, 'list', 'b');
    expect(await read(database, 'list')).toBe('a b');
  });

  it('leaves a former primary that still commits, and does not return after its restart', async () => {
    const database = await open([first, second], '', { retryMs: 2_000 });
    await expect.poll(() => second.query('SELECT version FROM meridian.turns')).toHaveLength(1);
    await promote();
    await expect.poll(() => database.readState(database.state).then(() => database.timeline?.number)).toBe(2);
    await put(database, 'key', 'new');
    await Promise.all([first.stop().then(() => first.startAgain()), second.stop()]);
    await expect(read(database, 'key')).rejects.toThrow('former primary');
    await second.startAgain();
    expect(await read(database, 'key')).toBe('new');
  });

  it.each([true, false])(
    'can return from a stopped promoted server unless it has written there (%s)',
    async (writes) => {
      let skippedMs = 0;
      const clock = { ...systemClock, monotonicMs: () => systemClock.monotonicMs() + skippedMs };
      const database = await open([first, second], '', { retryMs: 500, clock });
      await put(database, 'key', 'old');
      await expect.poll(() => second.query('SELECT FROM meridian.records WHERE sequence > 0')).toHaveLength(1);
      await promote();
      database.followTimeline((await open([second])).timeline as Timeline);
      if (writes) await put(database, 'key', 'new');
      await second.stop();
      for (skippedMs of [0, ABANDON_AFTER_MS])
        await expect.poll(() => read(database, 'key').catch(String)).toMatch('former primary');
      database.unusedTimeline?.abandon();
      expect(await read(database, 'key').catch(() => database.rejection)).toMatch(writes ? 'was promoted' : /^old$/);
    },
  );

  it('skips a promoted server that lacks a write and cannot commit', async () => {
    const database = await open([first, second], '', { retryMs: 500 });
    await expect.poll(() => second.query('SELECT version FROM meridian.turns')).toHaveLength(1);
    await second.query("ALTER SYSTEM SET synchronous_standby_names = '*'");
    await second.query('SELECT pg_reload_conf()');
    await promote();
    await put(database, 'key', 'real');
    await first.stop();
    await expect.poll(() => read(database, 'key').catch(String)).toMatch('lacks writes');
    await first.startAgain();
    expect(await read(database, 'key')).toBe('real');
  });

  it('stays with a working primary whose writes a promoted server lacks', async () => {
    const database = await open([first, second], '', { retryMs: 5_000, clock: hurried });
    await expect.poll(() => second.query('SELECT version FROM meridian.turns')).toHaveLength(1);
    await promote();
    await put(await open([second]), 'key', 'discarded');
    const latest = await put(database, 'key', 'real');
    await expect.poll(() => otherPrimaryOf(database, latest)).toMatch(/host 2 .* was promoted/);
    expect(await read(database, 'key')).toBe('real');
    await first.query("SELECT pg_terminate_backend(pid) FROM pg_stat_activity WHERE usename = 'app'");
    await append(database, 'key', 'too');
    expect(await read(database, 'key')).toBe('real too');
    await first.stop();
    await expect.poll(() => otherPrimaryOf(database).then(() => database.timeline?.number)).toBe(2);
    expect(database.otherPrimary).toBeUndefined();
  });

  it('reports another installation that has a store, until that is gone', async () => {
    const other = await PostgresServer.start();
    onTestFinished(() => other.remove());
    await other.query("CREATE ROLE app LOGIN PASSWORD 'secret'; GRANT CREATE ON DATABASE postgres TO app");
    await put(await open([first]), 'key', 'real');
    await first.stop();
    const database = await open([other, first], '', { clock: hurried });
    const latest = await put(database, 'key', 'wrong');
    await first.startAgain();
    await expect.poll(() => otherPrimaryOf(database, latest)).toMatch(/host 2 .* separate primary/);
    await first.stop();
    await expect.poll(() => otherPrimaryOf(database, latest)).toBeUndefined();
  });

  it('skips a primary that lacks the store', async () => {
    await promote();
    await put(await open([first]), 'key', 'real');
    expect(await read(await open([second, first]), 'key')).toBe('real');
  });

  it('says why each host is unusable', async () => {
    await first.query('ALTER ROLE app SET default_transaction_read_only = on');
    await expect(open([first, second], '?target_session_attrs=read-write', { openMs: 0 })).rejects.toThrow(
      `${first.port}: the server is read-only, but the store needs a writable primary; 127.0.0.1:${second.port}: the server is a standby`,
    );
  });
});

describe('a former primary that still responds', () => {
  beforeEach(makeSynchronous);

  it('is left by the writer whose commit hangs, and by the one that waits for its lock', async () => {
    const nodes = [await open([first, second]), await open([first, second])];
    for (const node of nodes) await append(node, 'list', 'a');
    await promote();
    await Promise.all(nodes.map((node) => append(node, 'list', 'b')));
    for (const node of nodes) expect(await read(node, 'list')).toBe('a a b b');
  });

  it('does not pass for a loss of commits, in a read or a transaction', async () => {
    const [reader, writer] = [await open([proxy]), await open([proxy])];
    await put(writer, 'key', 'old');
    await promote();
    proxy.serverPort = second.port;
    const latest = await put(await open([proxy]), 'key', 'new');
    expect(await reader.readState(latest)).toMatchObject({ hasKnownTransaction: true });
    expect(
      await writer.transact(
        [],
        () => undefined,
        () => latest,
      ),
    ).toMatchObject({ hasKnownTransaction: true });
  });

  it('does not pass for a loss to reads that queue for a connection', async () => {
    const reader = await open([first, second], '?pool=1');
    await promote();
    const latest = await put(await open([second]), 'key', 'new');
    const found = await Promise.all(Array.from({ length: 20 }, () => reader.get([], latest)));
    expect(found.filter(({ hasKnownTransaction }) => !hasKnownTransaction)).toEqual([]);
  });

  it('serves no more reads once a new connection has reached its successor', async () => {
    await put(await open([first]), 'key', 'old');
    const node = await open([proxy]);
    expect(await read(node, 'key')).toBe('old');
    await promote();
    proxy.serverPort = second.port;
    await put(node, 'key', 'new');
    expect(await read(node, 'key')).toBe('new');
  });

  it('is rejected once another node has seen its successor, until an operator restarts it', async () => {
    const node = await open([first], '', { retryMs: 2_000 });
    await put(node, 'key', 'old');
    await promote();
    node.followTimeline((await open([second])).timeline as Timeline);
    await expect(read(node, 'key')).rejects.toThrow('former primary: it is on timeline 1');
    await first.stop();
    await first.startAgain();
    expect(await read(node, 'key')).toBe('old');
  });
});

it('warns unless commits wait for a standby, or there is none', async () => {
  const warnings = async (server = first) => (await open([server])).warnings.map(({ text }) => text);
  expect(await warnings()).toEqual([expect.stringMatching(/only asynchronous standbys.*synchronous_mode/)]);
  await makeSynchronous();
  expect(await warnings()).toEqual([]);
  await first.query('ALTER ROLE app SET synchronous_commit = local');
  expect(await warnings()).toEqual([expect.stringContaining('synchronous_commit')]);
  await promote();
  expect(await warnings(second)).toEqual([]);
});
