import type { StoreId } from '@meridian/core/base/ids';
import { Client } from 'pg';
import { describe, expect, it, onTestFinished, vi } from 'vitest';
import { parsePostgresUrl } from '../../config/postgres-url.ts';
import { EMPTY_DATABASE_MESSAGE } from '../shared-store/shared-database.ts';
import { systemClock } from '../system/system-clock.ts';
import { Connections } from './connections.ts';
import { PostgresFailure } from './failures.ts';
import { newCounters } from './metrics.ts';
import { ScriptedServer } from './scripted-server.testing.ts';
import type { PostgresSettings } from './settings.ts';
import { ABANDON_AFTER_MS } from './timelines.ts';

/** Without a sequence, the host lacks the store. */
type Host = readonly [system: string, timeline: number, sequence?: number];

function primary([system, timeline, sequence]: Host, server = new ScriptedServer()): ScriptedServer {
  return server
    .on('pg_control_system', [[system, String(timeline).padStart(8, '0'), 1, 2]])
    .on('information_schema', sequence === undefined ? [] : [[1]])
    .on('SELECT sequence', [[sequence ?? null]]);
}

async function connectTo(servers: readonly ScriptedServer[], more: Partial<PostgresSettings> = {}) {
  const ports = await Promise.all(servers.map((server) => server.listen()));
  const hosts = ports.map((port) => `127.0.0.1:${port}`).join();
  const settings = parsePostgresUrl(`postgres://app@${hosts}/db?sslmode=disable&connect_timeout=60`);
  const clock = { ...systemClock, nowMs: 0, monotonicMs: () => clock.nowMs, timer: () => () => {} };
  const [counters, log] = [newCounters(), { warn: vi.fn() }];
  const connections = new Connections({ settings: { ...settings, ...more }, clock, counters, log });
  onTestFinished(() => connections.close());
  /** The index of the host that a new connection reaches. */
  const chosen = async (): Promise<number> => {
    const { client } = await connections.open();
    connections.end(client);
    return ports.indexOf(client.port);
  };
  return { connections, clock, counters, log, chosen };
}

describe('the search for the primary', () => {
  it.each<[string, Host, Host]>([
    ['a reinstalled server', ['b', 1], ['a', 1, 9]],
    ['an empty store of another installation', ['b', 3, 0], ['a', 1, 9]],
    ['a newer timeline without the store', ['a', 2], ['a', 1, 0]],
    ['a former primary with more writes', ['a', 1, 9], ['a', 2, 0]],
  ])('skips %s', async (_what, wrong, right) => {
    expect(await (await connectTo([primary(wrong), primary(right)])).chosen()).toBe(1);
    expect(await (await connectTo([primary(right), primary(wrong)])).chosen()).toBe(0);
  });

  it('terminates its sessions, also on a standby', async () => {
    const servers = [new ScriptedServer().on('pg_is_in_recovery', [['t']]), primary(['a', 1])];
    expect(await (await connectTo(servers)).chosen()).toBe(1);
    await expect.poll(() => servers.map(({ sockets }) => sockets.size)).toEqual([0, 0]);
    expect(servers.map(({ unterminated }) => unterminated)).toEqual([0, 0]);
  });
});

it('follows its address to another installation only if that has data', async () => {
  const server = primary(['a', 1, 9]);
  const { chosen } = await connectTo([server]);
  await chosen();
  primary(['b', 1, 0], server);
  await expect(chosen()).rejects.toThrow('has no data of this store');
  primary(['b', 1, 9], server);
  expect(await chosen()).toBe(0);
});

const ref = (version: number) => ({ id: 'us.a' as StoreId, version, transaction: 'known' });

it.each([
  ['is followed if it can commit', [], 1],
  ['is skipped while it waits for a synchronous standby', [[1]], 0],
])('a promoted server that lacks a write %s', async (_what, cannotCommit, host) => {
  const promoted = primary(['a', 2, 9])
    .on('pg_is_in_recovery', [['t']], [])
    .on('pg_stat_replication', cannotCommit);
  promoted.on('version, writer', ([version]) => (version === '5' ? [[5, 'known']] : []));
  const { connections, chosen } = await connectTo([primary(['a', 1, 9]), promoted]);
  await chosen();
  connections.timelines.recordLatestTransaction(ref(5));
  connections.confirmLossOrReconnect(ref(6));
  expect(await chosen()).toBe(host);
});

it.each([
  ['stays with it if it commits alone', [], 0],
  ['leaves it if it may hang on a standby', [[1]], 1],
])('if only the older primary has the latest write, a search %s', async (_what, needsStandby, host) => {
  const older = primary(['a', 1, 9])
    .on('version, writer', [[5, 'known']])
    .on('synchronous_standby_names', needsStandby);
  const promoted = primary(['a', 2, 9]).on('pg_is_in_recovery', [['t']], []);
  const { connections, chosen } = await connectTo([older, promoted]);
  await chosen();
  connections.timelines.recordLatestTransaction(ref(5));
  connections.confirmLossOrReconnect(ref(5));
  expect(await chosen()).toBe(host);
});

describe('a promoted server that is gone', () => {
  /** `writer` names the transaction that the previous primary has in place of the latest. */
  async function afterPromotion(writer: string) {
    const promoted = primary(['a', 2, 9]).on('pg_is_in_recovery', [['t']]);
    const node = await connectTo([primary(['a', 1, 9]).on('version, writer', [[5, writer]]), promoted]);
    const { timelines } = node.connections;
    await node.chosen();
    timelines.recordLatestTransaction(ref(5));
    node.connections.followTimeline({ system: 'a', number: 2, seenAtMs: 0 });
    for (const nowMs of [0, ABANDON_AFTER_MS]) {
      expect(timelines.unusedTimeline).toBeUndefined();
      node.clock.nowMs = nowMs;
      await expect(node.chosen()).rejects.toThrow('former primary');
    }
    return { ...node, timelines, promoted };
  }

  it('is awaited if the previous primary lacks a transaction', async () => {
    const { timelines, connections } = await afterPromotion('other');
    expect(timelines.unusedTimeline).toBeUndefined();
    expect(connections.rejectionMessage).toMatch(/a standby was promoted.*stop all nodes/);
  });

  it('cannot be abandoned once it is back', async () => {
    const { timelines, promoted, chosen } = await afterPromotion('known');
    promoted.on('pg_is_in_recovery', []);
    expect(await chosen()).toBe(1);
    expect(timelines.unusedTimeline).toBeUndefined();
  });

  it.each([
    ['other', 0],
    ['known', 1],
  ])('is followed again after a return only if it has the next write (%s)', async (writer, host) => {
    const { timelines, promoted, chosen } = await afterPromotion('known');
    timelines.unusedTimeline?.abandon();
    timelines.recordLatestTransaction(ref(6));
    promoted.on('pg_is_in_recovery', []).on('version, writer', [[6, writer]]);
    expect(await chosen()).toBe(host);
  });
});

const isDropped = ({ connection }: Client) => connection.stream.destroyed;

/** Opens a connection, and leaves it open for the rest of the test. */
async function held(connections: Connections): Promise<Client> {
  const { client } = await connections.open();
  onTestFinished(() => connections.drop(client));
  return client;
}

describe('behind a single address', () => {
  it('a new timeline drops the other connections, and is reported', async () => {
    const server = primary(['a', 1, 9]);
    const { connections, log } = await connectTo([server]);
    const clients = [await held(connections), await held(connections)];
    expect([clients.map(isDropped), connections.timeline, log.warn.mock.calls]).toEqual([
      [false, false],
      undefined,
      [],
    ]);
    primary(['a', 2, 9], server);
    clients.push(await held(connections));
    expect([clients.map(isDropped), connections.timeline?.number]).toEqual([[true, true, false], 2]);
  });

  it('only a promotion since the start of the server makes it a former primary', async () => {
    const { connections, chosen } = await connectTo([primary(['a', 2, 9])]);
    connections.followTimeline({ system: 'a', number: 3, seenAtMs: 2_000 });
    const client = await held(connections);
    connections.followTimeline({ system: 'a', number: 3, seenAtMs: 500 });
    expect(isDropped(client)).toBe(false);
    for (const number of [4, 3]) connections.followTimeline({ system: 'a', number, seenAtMs: 2_000 });
    expect([isDropped(client), connections.timeline?.number]).toEqual([true, 4]);
    await expect(chosen()).rejects.toThrow('former primary');
  });

  it('an empty installation is reported for ten seconds', async () => {
    const server = primary(['a', 1, 9]);
    const { connections, clock, chosen } = await connectTo([server]);
    await chosen();
    primary(['b', 1, 0], server);
    await expect(chosen()).rejects.toThrow('has no data');
    expect(connections.rejectionMessage).toBe(EMPTY_DATABASE_MESSAGE);
    clock.nowMs = 10_000;
    expect(connections.rejectionMessage).toBeUndefined();
  });

  it('a read-only server is rejected only if the URL asks for a writable one', async () => {
    const readOnly = () => [primary(['a', 1]).on('transaction_read_only', [['on']])];
    expect(await (await connectTo(readOnly())).chosen()).toBe(0);
    await expect((await connectTo(readOnly(), { needsWritable: true })).chosen()).rejects.toThrow('read-only');
  });

  it('a read counts as waiting only if the pool is full and busy, and fails once the store is closed', async () => {
    const { connections, counters } = await connectTo([primary(['a', 1])], { poolSize: 1 });
    const read = () => connections.withPooledConnection(async () => {});
    await read();
    await read();
    expect(counters.poolWaits).toBe(0);
    await (await connections.withPooledConnection(async () => [read()]))[0];
    expect(counters.poolWaits).toBe(1);
    const closed = (await connectTo([primary(['a', 1])])).connections;
    await closed.close();
    await expect(closed.withPooledConnection(async () => {})).rejects.toThrow('the store is closed');
  });
});

it('a failed statement drops the connections only if the server has not responded on one that is in use', async () => {
  const { connections } = await connectTo([primary(['a', 1])]);
  const client = await held(connections);
  connections.onFailure(new Client(), new PostgresFailure('lost', 'on a dropped connection'));
  for (const kind of ['refused', 'full'] as const) connections.onFailure(client, new PostgresFailure(kind, kind));
  connections.onFailure(client, new PostgresFailure('lost', 'from the server', '57P01', true));
  expect(isDropped(client)).toBe(false);
  connections.onFailure(client, new PostgresFailure('lost', 'connection reset'));
  expect(isDropped(client)).toBe(true);
});

it('a loss is confirmed at the second look, unless hundreds of others came between', async () => {
  const { connections } = await connectTo([new ScriptedServer()]);
  const confirms = (transaction: string) => connections.confirmLossOrReconnect({ ...ref(5), transaction });
  expect(['one', 'other', 'one'].map(confirms)).toEqual([false, false, true]);
  for (let count = 0; count < 256; count++) confirms(String(count));
  expect(confirms('one')).toBe(false);
});

it('after a failure, reads go on in the pool, and a new connection searches the hosts once', async () => {
  const standby = new ScriptedServer().on('pg_is_in_recovery', [['t']]);
  const { connections, chosen } = await connectTo([primary(['a', 1, 9]), standby]);
  const searches = () => standby.got('pg_is_in_recovery').length;
  const pooled = await connections.withPooledConnection(async ({ client }) => client);
  connections.onFailure(pooled, new PostgresFailure('undone', 'timeout', '57014', true));
  await connections.withPooledConnection(async () => {});
  expect(searches()).toBe(1);
  await chosen();
  await chosen();
  expect([searches(), isDropped(pooled)]).toEqual([2, false]);
});

describe('the routine check of the other hosts', () => {
  it.each<[string, ScriptedServer, number | undefined, RegExp]>([
    ['follows a promoted one', primary(['a', 2, 9]).on('version, writer', [[5, 'known']]), 2, /^$/],
    ['warns of a promoted one that lacks a write', primary(['a', 2, 9]), undefined, /host 2 .* was promoted/],
    ['warns of another installation', primary(['b', 2, 9]), undefined, /host 2 .* separate primary/],
    ['ignores one without the store', primary(['a', 2]), undefined, /^$/],
    ['ignores one that hides its timeline', primary(['a', 2, 9]).on('pg_control_system', []), undefined, /^$/],
  ])('%s', async (_what, other, timeline, warning) => {
    other.on('pg_is_in_recovery', [['t']], []);
    const { connections, chosen } = await connectTo([primary(['a', 1, 9]), other]);
    await chosen();
    connections.timelines.recordLatestTransaction(ref(5));
    const probeEnded = Promise.withResolvers<void>();
    vi.spyOn(connections, 'end').mockImplementationOnce((client) => void client.end().then(probeEnded.resolve));
    connections.checkForPromotionIfDue();
    await probeEnded.promise;
    expect(connections.timeline?.number).toBe(timeline);
    expect(connections.otherPrimaryWarning ?? '').toMatch(warning);
  });

  it('runs every five seconds, once a server is in use', async () => {
    const { connections, clock, chosen } = await connectTo([primary(['a', 1, 9]), primary(['b', 1])]);
    const connect = vi.spyOn(Client.prototype, 'connect');
    onTestFinished(() => connect.mockRestore());
    const probesAt = (nowMs: number) => {
      clock.nowMs = nowMs;
      connect.mockClear();
      connections.checkForPromotionIfDue();
      return connect.mock.calls.length;
    };
    expect(probesAt(0)).toBe(0);
    await chosen();
    connect.mockRejectedValue(new Error('unreachable'));
    expect([0, 4_999, 5_000].map(probesAt)).toEqual([1, 0, 1]);
  });
});
