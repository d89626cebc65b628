// @module-tag release/recovery

import type { MeridianClient } from '@meridian/client/client';
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from 'vitest';
import { releasedProgram } from '../../released/program.ts';
import { playRedisSession } from '../../released/redis-session.ts';
import { NEWEST } from '../../released/releases.ts';
import { contentsOf } from '../../support/changes.ts';
import { type Cluster, newCluster } from '../../support/cluster.ts';
import { storeIn } from '../../support/postgres/databases.ts';
import { PostgresServer } from '../../support/postgres/postgres.ts';

/** In the middle of an upgrade. The two nodes of eu-central share a store, and only one of them is upgraded. */
const UPGRADED = ['us-1', 'eu-1'];
const NODES = [...UPGRADED, 'eu-2', 'ap-1'];
const NAMESPACES = ['default', 'exact'];

describe(`a cluster in which some nodes still run ${NEWEST}`, () => {
  let server: PostgresServer;
  let cluster: Cluster;
  let redisPorts: ReadonlyMap<string, number>;
  const client = (node: string, namespace = 'default') => cluster.client(node, { namespace, timeoutMs: 30_000 });
  const redis = (node: string, session: string) => playRedisSession(redisPorts.get(node) as number, session);

  beforeAll(async () => {
    const executable = await releasedProgram(NEWEST);
    server = await PostgresServer.start();
    const shared = ['eu-1', 'eu-2'].map((name) => ({ name, store: storeIn(server, 'eu'), storeName: 'eu' }));
    cluster = await newCluster({ 'us-east': ['us-1'], 'eu-central': shared, 'ap-northeast': ['ap-1'] });
    await cluster.startAll({ executable });
    await client('us-1').putNamespace('exact', { mode: 'strong', keepDeletedSeconds: 0 });
    await client('us-1').putNamespace('default', { keepDeletedSeconds: 0 });
    await Promise.all(NODES.map((node) => cluster.process(node).stop()));
    redisPorts = await cluster.startAllWithRedis((node) => (UPGRADED.includes(node) ? {} : { executable }));
  });
  afterAll(async () => {
    await cluster?.remove();
    await server?.remove();
  });

  it.each(NAMESPACES)('shows packed values of each node at all others, in %s', async (namespace) => {
    // Large enough to fill a block between regions, and to be packed by a thread.
    const textOf = (node: string) => Array.from({ length: 40_000 }, (_, at) => `${node} ${at}`).join();
    for (const node of NODES) await client(node, namespace).put(`packed-${node}`, textOf(node));
    for (const reader of NODES)
      for (const node of NODES) {
        const isThere = async () => (await client(reader, namespace).get(`packed-${node}`))?.value === textOf(node);
        await expect.poll(isThere).toBe(true);
      }
  });

  it('merges the hashes and sets that all nodes change', async () => {
    for (const node of NODES) await redis(node, `HSET user ${node} here => 1\nSADD nodes ${node} => 1`);
    for (const node of NODES)
      await expect.poll(() => redis(node, 'HLEN user => 4\nSCARD nodes => 4').then(() => true)).toBe(true);
  });

  it.each([
    { number: 1, region: 'us-east', mode: 'eventual' },
    { number: 2, region: 'ap-northeast', mode: 'eventual' },
    { number: 3, region: 'us-east', mode: 'strong' },
    { number: 4, region: 'ap-northeast', mode: 'strong' },
  ] as const)(
    'passes edits on to $region, which alone holds their $mode namespace',
    async ({ number, region, mode }) => {
      const namespace = `default-${number}`;
      await client('us-1').putNamespace(namespace, { mode, placement: { [region]: 1 } });
      await client('us-1', namespace).put('cart', {});
      for (const [at, node] of NODES.entries()) {
        const count = at + 1;
        const session = [
          `SELECT ${number} => "+OK"`,
          `INCR hits => ${count}`,
          `INCRBYFLOAT price 0.5 => "${count / 2}"`,
          `EXPIREAT hits ${4_000_000_000 + at} => 1`,
          `HSET user ${node} here gone soon => 2`,
          'HDEL user gone => 1',
          `HINCRBY user visits 1 => ${count}`,
          `HLEN user => ${count + 1}`,
          `SADD nodes ${node} => 1`,
          // In an eventual namespace, only a node whose store holds both keys can rename.
          ...(mode === 'strong' ? ['RENAME nodes renamed => "+OK"', 'RENAME renamed nodes => "+OK"'] : []),
          `SCARD nodes => ${count}`,
          `PERSIST hits => 1`,
        ];
        await redis(node, session.join('\n'));
        await client(node, namespace).merge('cart', { [node]: true });
      }
      for (const node of NODES)
        expect(Object.keys((await client(node, namespace).get<object>('cart'))?.value ?? {}).sort()).toEqual(
          NODES.toSorted(),
        );
    },
  );

  it('merges the fields that all nodes change at once, and shows them to watchers', async () => {
    const mirrors = await Promise.all(NODES.map((node) => client(node).mirror('basket')));
    onTestFinished(() => {
      for (const mirror of mirrors) mirror.close();
    });
    await Promise.all(NODES.map((node) => client(node).increment('basket', { total: 1 })));
    await Promise.all(NODES.map((node) => client(node).merge('basket', { [node]: true })));
    const basket = { total: NODES.length, ...Object.fromEntries(NODES.map((node) => [node, true])) };
    for (const mirror of mirrors) await expect.poll(() => mirror.get('basket')).toEqual(basket);
  });

  it('applies the transactions that all nodes run on the same keys at once', async () => {
    const transfer = [
      { op: 'increment', key: 'from', increment: -1 },
      { op: 'increment', key: 'to', increment: 1 },
    ] as const;
    await Promise.all(NODES.map((node) => client(node, 'exact').transact(transfer)));
    for (const node of NODES)
      expect(await client(node, 'exact').transaction((tx) => tx.getMany(['from', 'to']))).toEqual([-4, 4]);
  });

  it('removes deleted and expired keys from every store', async () => {
    await writeEverywhere('dead', async (writer, key) => {
      await writer.put(`${key}-expired`, 1, { ttlSeconds: 1 });
      await writer.put(key, 1);
      await writer.delete(key);
    });
    await expectOnlyKept('dead');
  });

  /** Each node calls `write` in each namespace. Then it writes a key that stays, which shows that the first has arrived. */
  async function writeEverywhere(
    prefix: string,
    write: (writer: MeridianClient, key: string) => Promise<unknown>,
  ): Promise<void> {
    for (const node of NODES)
      for (const namespace of NAMESPACES) {
        await write(client(node, namespace), `${prefix}-${node}`);
        await client(node, namespace).put(`${prefix}-${node}-kept`, 1);
      }
  }

  async function expectOnlyKept(prefix: string): Promise<void> {
    // A removed key is listed without siblings for an hour.
    const heldAt = async (node: string) =>
      [...(await contentsOf(cluster.url(node))).records]
        .filter(([, { key, siblings }]) => key.startsWith(prefix) && siblings.length > 0)
        .map(([name]) => name);
    const kept = new Set(NAMESPACES.flatMap((namespace) => NODES.map((node) => `${namespace}/${prefix}-${node}-kept`)));
    for (const node of NODES)
      await expect.poll(async () => new Set(await heldAt(node)), { interval: 1_000 }).toEqual(kept);
  }
});
