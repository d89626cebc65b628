import { describe, expect, it, onTestFinished } from 'vitest';
import { parsePostgresUrl } from '../../config/postgres-url.ts';
import { systemClock } from '../system/system-clock.ts';
import { Connections } from './connections.ts';
import { newCounters } from './metrics.ts';
import { ScriptedServer } from './scripted-server.testing.ts';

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
