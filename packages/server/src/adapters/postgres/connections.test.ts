import type { StoreId } from '@meridian/core/base/ids';
import { describe, expect, it, onTestFinished } from 'vitest';
import { parsePostgresUrl } from '../../config/postgres-url.ts';
import { systemClock } from '../system/system-clock.ts';
import { Connections } from './connections.ts';
import { newCounters } from './metrics.ts';
import { ScriptedServer } from './scripted-server.testing.ts';
import { GONE_MS } from './timelines.ts';

/** Without a sequence, the host lacks the store. */
type Host = readonly [system: string, timeline: number, sequence?: number];

function primary([system, timeline, sequence]: Host, server = new ScriptedServer()): ScriptedServer {
  return server
    .on('pg_control_system', [[system, String(timeline).padStart(8, '0'), 1, 2]])
    .on('information_schema', sequence === undefined ? [] : [[1]])
    .on('SELECT sequence', [[sequence ?? null]]);
}

async function connectTo(servers: readonly ScriptedServer[]) {
  const ports = await Promise.all(servers.map((server) => server.listen()));
  const hosts = ports.map((port) => `127.0.0.1:${port}`).join();
  const settings = parsePostgresUrl(`postgres://app@${hosts}/db?sslmode=disable&connect_timeout=60`);
  const clock = { ...systemClock, nowMs: 0, monotonicMs: () => clock.nowMs, timer: () => () => {} };
  const connections = new Connections({ settings, clock, counters: newCounters() });
  onTestFinished(() => connections.close());
  /** The index of the host that a new connection reaches. */
  const chosen = async (): Promise<number> => {
    const { client } = await connections.open();
    connections.end(client);
    return ports.indexOf(client.port);
  };
  return { connections, clock, chosen };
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
  connections.timelines.see(ref(5));
  connections.confirmsLossOf(ref(6));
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
  connections.timelines.see(ref(5));
  connections.confirmsLossOf(ref(5));
  expect(await chosen()).toBe(host);
});

describe('a promoted server that is gone', () => {
  /** `writer` names the transaction that the previous primary has in place of the latest. */
  async function afterPromotion(writer: string) {
    const promoted = primary(['a', 2, 9]).on('pg_is_in_recovery', [['t']]);
    const node = await connectTo([primary(['a', 1, 9]).on('version, writer', [[5, writer]]), promoted]);
    const { timelines } = node.connections;
    await node.chosen();
    timelines.see(ref(5));
    node.connections.followTimeline({ system: 'a', number: 2, seenAtMs: 0 });
    for (const nowMs of [0, GONE_MS]) {
      expect(timelines.unused).toBeUndefined();
      node.clock.nowMs = nowMs;
      await expect(node.chosen()).rejects.toThrow('former primary');
    }
    return { ...node, timelines, promoted };
  }

  it('is awaited if the previous primary lacks a transaction', async () => {
    const { timelines, connections } = await afterPromotion('other');
    expect(timelines.unused).toBeUndefined();
    expect(connections.rejection).toMatch(/a standby was promoted.*stop all nodes/);
  });

  it('cannot be abandoned once it is back', async () => {
    const { timelines, promoted, chosen } = await afterPromotion('known');
    promoted.on('pg_is_in_recovery', []);
    expect(await chosen()).toBe(1);
    expect(timelines.unused).toBeUndefined();
  });

  it.each([
    ['other', 0],
    ['known', 1],
  ])('is followed again after a return only if it has the next write (%s)', async (writer, host) => {
    const { timelines, promoted, chosen } = await afterPromotion('known');
    timelines.unused?.abandon();
    timelines.see(ref(6));
    promoted.on('pg_is_in_recovery', []).on('version, writer', [[6, writer]]);
    expect(await chosen()).toBe(host);
  });
});
