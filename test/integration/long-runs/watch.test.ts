// @module-tag release/clients

import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { createInterface } from 'node:readline';
import { setTimeout as sleep } from 'node:timers/promises';
import { MeridianClient } from '@meridian/client/client';
import { afterAll, beforeAll, beforeEach, describe, expect, it, onTestFinished } from 'vitest';
import { NGINX_WITH_GZIP } from '../../apps/proxies/configurations.ts';
import { startProxy } from '../../apps/proxies/proxy.ts';
import { type Cluster, newCluster } from '../../support/cluster.ts';
import { eventually } from '../../support/eventually.ts';
import { PostgresServer } from '../../support/postgres/postgres.ts';
import { Watching } from '../../support/watching.ts';

/** nginx sends the name of its upstream as the host. */
const WAN = { args: ['--wan-lab', '--allowed-hosts', 'nodes'] };
const NAMESPACES = ['default', 'exact'];

/** Writes and deletes 50 keys while `work` runs, and returns what they hold afterwards. */
async function whileWriting(writer: MeridianClient, prefix: string, work: () => Promise<unknown>) {
  const state = new Map<string, unknown>();
  let isOver = false;
  const working = work().finally(() => (isOver = true));
  for (let n = 0; !isOver; n++) {
    const key = `${prefix}${n % 50}`;
    const write = (): Promise<object> => (n % 7 === 0 ? writer.delete(key) : writer.put(key, n));
    await eventually(write, { what: `a write of ${key}` });
    if (n % 7 === 0) state.delete(key);
    else state.set(key, n);
    await sleep(20);
  }
  await working;
  return state;
}

/**
 * Expects the state, and no reset after the first `from` events. A write that was repeated after a timeout may show its value twice, but
 * no value may go back.
 */
async function expectToFollow(watching: Watching, state: ReadonlyMap<string, unknown>, from = 1): Promise<void> {
  await expect.poll(() => watching.state, { timeout: 60_000 }).toEqual(state);
  const events = watching.events.slice(from);
  expect(events.filter(({ type }) => type === 'reset')).toEqual([]);
  const last = new Map<string, number>();
  for (const { type, key, value } of events) {
    if (type !== 'put') continue;
    expect(value).toBeGreaterThanOrEqual(last.get(key) ?? -1);
    last.set(key, value as number);
  }
}

describe('in three regions, of which one has two stores and one has two nodes on PostgreSQL', () => {
  let postgres: PostgresServer;
  let cluster: Cluster;
  const at = (namespace: string, node: string) => cluster.client(node, { namespace });
  /** A client whose first watches go to the first node. On loopback, the second would be just as near. */
  const beginningAt = (namespace: string, first: string, second: string) => {
    let hasSecond = false;
    const client = new MeridianClient({
      endpoints: [cluster.url(first), cluster.url(second)],
      namespace,
      fetch: (url, options) =>
        hasSecond || (url as string).startsWith(cluster.url(first))
          ? fetch(url, options)
          : Promise.reject(new TypeError('fetch failed')),
    });
    const allowSecond = () => {
      hasSecond = true;
    };
    return { client, allowSecond };
  };
  const restart = async (...nodes: string[]) => {
    await Promise.all(nodes.map((node) => cluster.start(node, WAN)));
    await cluster.waitUntilConnected();
  };

  beforeAll(async () => {
    postgres = await PostgresServer.start();
    const store = postgres.url(await postgres.newDatabase());
    const shared = ['eu-1', 'eu-2'].map((name) => ({ name, store }));
    cluster = await newCluster({ us: ['us-1'], eu: shared, ap: ['ap-1', 'ap-2'] }, 20);
    await cluster.startAll(WAN);
    await cluster.client('us-1').putNamespace('exact', { mode: 'strong' });
  });
  // A test that fails must not leave the others without their nodes.
  beforeEach(() => restart(...cluster.nodes.filter((node) => cluster.process(node).end)));
  afterAll(async () => {
    await cluster?.remove();
    await postgres?.remove();
  });

  it.each(NAMESPACES)('a watcher and a mirror of %s go on elsewhere if their region is killed', async (namespace) => {
    const { client: reader, allowSecond } = beginningAt(namespace, 'ap-1', 'eu-1');
    using watching = new Watching(reader.watch('kill/'));
    const mirror = await reader.mirror('kill/');
    onTestFinished(() => mirror.close());
    // A node may not know yet that the other store of its region is ready. Its watchers then begin elsewhere, and are reset when they return.
    let beforeKill = 0;
    const state = await whileWriting(at(namespace, 'us-1'), 'kill/', async () => {
      await sleep(2_000);
      // Nodes that have just started need some seconds until their cursors allow a move.
      const mayMove = async () => {
        const { cursor } = watching.events.at(-1) ?? {};
        for await (const { type } of at(namespace, 'eu-1').watch('kill/', { cursor, onReset: () => {} }))
          return type === 'moved';
        return false;
      };
      await eventually(mayMove, { what: 'a cursor that allows a move', everyMs: 500 });
      beforeKill = watching.events.length;
      allowSecond();
      await Promise.all(['ap-1', 'ap-2'].map((node) => cluster.process(node).kill()));
      const goesOn = async () => watching.events.slice(beforeKill).some(({ type }) => /moved|reset/.test(type));
      await eventually(goesOn, { what: 'the watcher in another region' });
    });
    await expectToFollow(watching, state, beforeKill);
    await expect.poll(() => new Map(mirror), { timeout: 60_000 }).toEqual(state);
    await restart('ap-1', 'ap-2');
    await eventually(async () => mirror.stalenessMs < 5_000, { what: 'a fresh mirror' });
  });

  it.each(NAMESPACES)('a watcher of %s goes on at the other node of its database', async (namespace) => {
    const { client, allowSecond } = beginningAt(namespace, 'eu-1', 'eu-2');
    using watching = new Watching(client.watch('shared/'));
    await watching.until('ready');
    allowSecond();
    const state = await whileWriting(at(namespace, 'eu-2'), 'shared/', async () => {
      await watching.until('put', 'shared/20');
      await cluster.process('eu-1').kill();
      await sleep(2_000);
    });
    await expectToFollow(watching, state);
  });

  it('a watcher waits for its only node to restart, and learns what was deleted and has expired meanwhile', async () => {
    const writer = at('default', 'eu-1');
    using watching = new Watching(at('default', 'us-1').watch('restart/'));
    await Promise.all([writer.put('restart/1', 1), writer.put('restart/2', 2, { ttlSeconds: 5 })]);
    await Promise.all([watching.until('put', 'restart/1'), watching.until('put', 'restart/2')]);
    await cluster.process('us-1').stop();
    await Promise.all([writer.delete('restart/1'), writer.put('restart/3', 3), sleep(5_000)]);
    await restart('us-1');
    await expectToFollow(watching, new Map([['restart/3', 3]]));
  });

  it('a mirror follows its client from a node that is cut off', async () => {
    const { client, allowSecond } = beginningAt('exact', 'us-1', 'eu-1');
    const mirror = await client.mirror('cut/');
    onTestFinished(() => mirror.close());
    allowSecond();
    onTestFinished(() => cluster.changeWan({ heal: true }));
    await cluster.changeWan({
      split: [
        ['us', 'eu'],
        ['us', 'ap'],
      ],
    });
    await eventually(async () => (await client.put('cut/flag', 2)).mirrored, { what: 'a mirrored write' });
    expect(mirror.get('cut/flag')).toBe(2);
  });

  it('events pass nginx with its default buffering, and with compression', async () => {
    await using nginx = await startProxy(NGINX_WITH_GZIP, [cluster.place('us-1').http]);
    const client = new MeridianClient({ endpoint: nginx.url });
    await client.put('proxy/1', 1);
    const failures: Error[] = [];
    using watching = new Watching(client.watch('proxy/', { onError: (error) => failures.push(error) }));
    await watching.until('ready');
    await client.put('proxy/2', 2);
    await watching.until('put', 'proxy/2');
    expect([watching.state.size, failures]).toEqual([2, []]);
  });

  it('a holder that was paused finds its lock lost, and leaves the next holder alone', async () => {
    const program = `
      import { MeridianClient } from '@meridian/client/client';
      const client = new MeridianClient({ endpoint: process.argv[1], namespace: 'exact' });
      const work = ({ fence, signal }) => new Promise((done) => { signal.onabort = done; console.log(fence); });
      await client.lock('paused', { ttlSeconds: 3 }, work).catch(({ code }) => console.log(code));`;
    const holder = spawn(process.execPath, ['--input-type=module', '-e', program, cluster.url('us-1')], {
      cwd: import.meta.dirname,
      stdio: ['ignore', 'pipe', 'inherit'],
    });
    onTestFinished(() => void holder.kill('SIGKILL'));
    const [lines, exited] = [createInterface(holder.stdout)[Symbol.asyncIterator](), once(holder, 'exit')];
    const first = Number((await lines.next()).value);
    holder.kill('SIGSTOP');
    const next = at('exact', 'ap-1');
    await next.lock('paused', {}, async ({ fence }) => {
      expect(fence).toBeGreaterThan(first);
      holder.kill('SIGCONT');
      expect((await lines.next()).value).toBe('LOCK_LOST');
      await exited;
      expect(await next.get('paused')).toBeDefined();
    });
  });

  it('the signal of a lock ends the wait for a node that hangs', async () => {
    const { pid } = cluster.process('ap-2');
    process.kill(pid, 'SIGSTOP');
    onTestFinished(() => void process.kill(pid, 'SIGCONT'));
    const locking = at('exact', 'ap-2').lock('hung', { ttlSeconds: 60, signal: AbortSignal.timeout(100) }, () => 1);
    await expect(Promise.race([locking, sleep(8_000)])).rejects.toMatchObject({ name: 'TimeoutError' });
  });

  it('a holder that is cut off is told to stop before another gets the lock', async () => {
    const order: string[] = [];
    let other: Promise<unknown> | undefined;
    const held = at('exact', 'us-1').lock('split', { ttlSeconds: 6 }, async ({ signal }) => {
      other = at('exact', 'eu-1').lock('split', {}, () => order.push('taken'));
      await cluster.process('us-1').kill();
      await once(signal, 'abort');
      order.push('stopped');
    });
    await expect(held).rejects.toMatchObject({ code: 'LOCK_LOST' });
    await other;
    expect(order).toEqual(['stopped', 'taken']);
  });
});
