// @module-tag release/operations

import { setTimeout as sleep } from 'node:timers/promises';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { contentsOf } from '../../support/changes.ts';
import { type Cluster, newCluster } from '../../support/cluster.ts';
import { eventually } from '../../support/eventually.ts';
import { FakeClock } from '../../support/fake-clock.ts';
import { ask } from '../../support/http.ts';
import { requireSystemPackage } from '../../support/system-packages.ts';

const HOUR_S = 3_600;
/** How long a changed clock takes to reach all nodes. */
const SHOWN_MS = 3_000;
const NODES = ['us-1', 'eu-1', 'ap-1'];
const AHEAD = 'eu-1';
/** The TTL of values that must not expire during a test, even on a slow machine. */
const LONG_S = 900;

describe('three regions, one of whose clocks is an hour ahead', () => {
  let cluster: Cluster;
  let clock: FakeClock;
  const put = (node: string, key: string, ttl: number, namespace = 'default') =>
    ask(`${cluster.url(node)}/namespaces/${namespace}/kv/${key}`, { method: 'PUT', body: { value: key, ttl } });
  const create = (node: string, key: string, ttl: number) =>
    ask(`${cluster.url(node)}/namespaces/exact/kv/`, { method: 'POST', body: { key, value: node, ttl } });
  const remove = (node: string, key: string) => ask(`${cluster.url(node)}/kv/${key}`, { method: 'DELETE' });
  const responses = (node: string, key: string, status: number) =>
    eventually(async () => (await ask(`${cluster.url(node)}/kv/${key}`)).status === status, {
      what: `${status} for ${key} at ${node}`,
    });

  beforeAll(async () => {
    requireSystemPackage('faketime');
    cluster = await newCluster({ us: ['us-1'], eu: ['eu-1'], ap: ['ap-1'] });
    clock = FakeClock.in(cluster.directory, AHEAD) as FakeClock;
    clock.set(HOUR_S);
    await Promise.all(NODES.map((node) => cluster.start(node, node === AHEAD ? { env: clock.env } : {})));
    await cluster.waitUntilConnected();
    const made = await ask(`${cluster.url('us-1')}/namespaces/exact`, { method: 'PUT', body: { mode: 'strong' } });
    expect(made.status).toBe(201);
  });

  afterAll(() => cluster?.remove());

  it('the node has the wrong time, but gives its writes the correct one', async () => {
    const response = await put(AHEAD, 'dated', LONG_S);
    const dateMs = Date.parse(response.headers.get('date') ?? '');
    expect(dateMs - Date.now()).toBeGreaterThan((HOUR_S * 1_000) / 2);
    const { time, expiresAt } = response.body as { time: string; expiresAt: string };
    expect(Math.abs(Date.parse(time) - Date.now())).toBeLessThan(60_000);
    expect(Math.abs(Date.parse(expiresAt) - Date.parse(time) - LONG_S * 1_000)).toBeLessThan(10);
  });

  it('a value has the requested TTL at every node', async () => {
    for (const writer of NODES) {
      await put(writer, `long-${writer}`, LONG_S);
      await put(writer, `short-${writer}`, 1);
    }
    for (const reader of NODES) {
      for (const writer of NODES) {
        await responses(reader, `long-${writer}`, 200);
        await responses(reader, `short-${writer}`, 404);
      }
    }
  });

  it('a delete at this node finds values of other nodes', async () => {
    await put('us-1', 'elsewhere', LONG_S);
    await responses(AHEAD, 'elsewhere', 200);
    expect((await remove(AHEAD, 'elsewhere')).status).toBe(204);
    await responses('us-1', 'elsewhere', 404);
  });

  it('a delete of an expired value returns 404, and removes its bytes from all stores', async () => {
    for (const node of NODES) {
      const key = `secret-${node}`;
      await put('us-1', key, 1);
      const bodiesAt = async (holder: string) =>
        (await contentsOf(cluster.url(holder))).records.get(`default/${key}`)?.siblings.map(({ body }) => body);
      for (const holder of NODES)
        await eventually(async () => (await bodiesAt(holder))?.[0] !== undefined, { what: `${key} at ${holder}` });
      for (const holder of NODES) await responses(holder, key, 404);
      expect((await remove(node, key)).status).toBe(404);
      for (const holder of NODES)
        await eventually(async () => (await bodiesAt(holder))?.every((body) => body === null), {
          what: `${key} without its bytes at ${holder}`,
        });
    }
  });

  it('a lock has the requested TTL, at whichever node it is taken', async () => {
    for (const [holder, other] of [
      [AHEAD, 'us-1'],
      ['us-1', AHEAD],
    ] as const) {
      expect((await create(holder, `long-${holder}`, LONG_S)).status).toBe(201);
      expect((await create(other, `long-${holder}`, LONG_S)).status).toBe(409);
      expect((await create(holder, `short-${holder}`, 1)).status).toBe(201);
      await eventually(async () => (await create(other, `short-${holder}`, 1)).status === 201, {
        what: `the end of a lock that ${holder} had for a second`,
      });
    }
  });

  it('changing the clock of a running node changes no TTL', async () => {
    await put(AHEAD, 'kept', LONG_S);
    for (const offsetSeconds of [0, -HOUR_S, HOUR_S]) {
      clock.set(offsetSeconds);
      await sleep(SHOWN_MS);
      for (const node of NODES) await responses(node, 'kept', 200);
      await put(AHEAD, 'short', 1);
      for (const node of NODES) await responses(node, 'short', 404);
    }
  });
});
