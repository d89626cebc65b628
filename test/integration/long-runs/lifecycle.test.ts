// @module-tag release/operations

import { cp, rename, rm, symlink } from 'node:fs/promises';
import { join } from 'node:path';
import { afterAll, afterEach, beforeAll, describe, expect, it } from 'vitest';
import { contentsOf } from '../../support/changes.ts';
import { type Cluster, newCluster } from '../../support/cluster.ts';
import { type Demo, REGIONS, startDemo } from '../../support/demo.ts';
import { eventually } from '../../support/eventually.ts';
import { ask, type HttpResponse, wasRejected } from '../../support/http.ts';
import type { MeridianProcess } from '../../support/meridian-process.ts';

/** Only a sanity limit. The test prints how long a start takes. */
const START_MS_MAX = 60_000;

let demo: Demo | undefined;

afterEach(async () => {
  await demo?.remove();
  demo = undefined;
});

describe('one node', () => {
  let cluster: Cluster;
  let pair: Cluster | undefined;
  beforeAll(async () => {
    cluster = await newCluster({ 'us-east': ['us-1'] });
  });
  afterAll(() => Promise.all([cluster?.remove(), pair?.remove()]));

  /** Each test uses the node of the one before if it still runs, because a start takes most of the time. */
  async function runningNode(): Promise<MeridianProcess> {
    const node = cluster.process('us-1');
    return node === undefined || node.end ? cluster.start('us-1') : node;
  }

  it('is ready soon after its start, and stops without an error', async () => {
    const startedMs = performance.now();
    const node = await cluster.start('us-1');
    await eventually(() => cluster.client('us-1').isReady(500), { what: 'readiness', everyMs: 5 });
    const tookMs = Math.round(performance.now() - startedMs);
    expect(await node.stop()).toEqual({ code: 0, signal: null });
    expect(node.events('stopped').length).toBe(1);
    console.info(`start of one node to its first answer: ${tookMs} ms`);
    expect(tookMs).toBeLessThan(START_MS_MAX);
  });

  it('rejects a store that another process uses, with one line, and does not disturb that process', async () => {
    await runningNode();
    const store = cluster.storeDirectory('us-1');
    const other = await newCluster({ 'us-east': ['us-1'] });
    try {
      await symlink(store, other.storeDirectory('us-1'));
      const second = other.spawn('us-1');
      expect((await second.ended).code).toBeGreaterThan(0);
      expect(second.stderr).toEqual([
        `meridian: the store at ${other.storeDirectory('us-1')} is in use by another process: stop that process, or use another directory`,
      ]);
      expect(second.stdout.map((line) => JSON.parse(line).event)).toEqual(['node.start_aborted']);
    } finally {
      await other.remove();
    }
    expect((await ask(`${cluster.url('us-1')}/kv/after`, { method: 'PUT', body: { value: 1 } })).status).toBe(201);
  });

  it('loses no acknowledged write after SIGTERM under load', async () => {
    const node = await runningNode();
    const url = cluster.url('us-1');
    const acknowledged: string[] = [];
    const failures: unknown[] = [];
    const writer = async (name: number) => {
      for (let count = 0; !node.end; count++) {
        const key = `load-${name}-${count}`;
        const response = await ask(`${url}/kv/${key}`, { method: 'PUT', body: { value: key } }).catch(
          (error: unknown) => error,
        );
        if (response instanceof Error) {
          if (!wasRejected(response)) failures.push(response.cause);
          return;
        }
        const { status } = response as HttpResponse;
        if (status === 201) acknowledged.push(key);
        else expect(status).toBe(503);
      }
    };
    const writers = Array.from({ length: 16 }, (_, name) => writer(name));
    await eventually(async () => acknowledged.length > 200, { what: 'a load' });
    expect(await node.stop()).toEqual({ code: 0, signal: null });
    await Promise.all(writers);
    await cluster.start('us-1');
    const found = new Set((await contentsOf(url)).records.keys());
    expect(acknowledged.filter((key) => !found.has(`default/${key}`))).toEqual([]);
    console.info(
      `${acknowledged.length} writes acknowledged before the end, ${failures.length} requests broken off without an answer`,
    );
  });

  it('finishes all requests in flight when it stops, and accepts no new ones', async () => {
    pair = await newCluster({ 'us-east': ['us-1'], 'eu-central': ['eu-1'] }, 800);
    await pair.startAll({ args: ['--wan-lab'] });
    const [url, node] = [pair.url('us-1'), pair.process('us-1')];
    // With two regions, a majority is both, so each write waits for the slow link.
    const inFlight = Array.from({ length: 50 }, (_, at) =>
      ask(`${url}/kv/slow-${at}?consistency=quorum`, { method: 'PUT', body: { value: at } }),
    );
    // A node stores a write before it sends it to the other region.
    const haveCome = async () => (await contentsOf(url)).records.size >= inFlight.length;
    await eventually(haveCome, { what: 'the requests at their node', everyMs: 5 });
    const ended = node.stop();
    const isRejected = async () => {
      const late = await ask(`${url}/kv/late`, { method: 'PUT', body: { value: 1 } }).catch(wasRejected);
      return late === true || (late as HttpResponse).status === 503;
    };
    await eventually(isRejected, { what: 'a node that takes no more', everyMs: 5 });
    const responses = await Promise.all(inFlight);
    expect(responses.map(({ status, body }) => [status, body?.code])).toEqual(responses.map(() => [201, undefined]));
    expect(await ended).toEqual({ code: 0, signal: null });
    for (let at = 0; at < inFlight.length; at++)
      expect((await ask(`${pair.url('eu-1')}/kv/slow-${at}`)).body?.value).toBe(at);
  });
});

describe('three regions', () => {
  const NODES = ['us-1', 'eu-1', 'ap-1'] as const;
  type Node = (typeof NODES)[number];
  let running: Cluster;
  const urlOf = (node: Node) => running.url(node);

  beforeAll(async () => {
    running = await newCluster({ 'us-east': ['us-1'], 'eu-central': ['eu-1'], 'ap-northeast': ['ap-1'] }, 5);
    await running.startAll({ args: ['--wan-lab'] });
  });
  afterAll(() => running?.remove());

  it('bootstrap a wiped store, which serves nothing while it is cut off from the stores with data', async () => {
    const keys = [
      ...(await putMany(urlOf('us-1'), 'us', 40)),
      ...(await putMany(urlOf('eu-1'), 'eu', 40)),
      ...(await putMany(urlOf('ap-1'), 'ap', 40)),
    ];
    await everywhere(NODES.map(urlOf), keys);
    const lost = await contentsOf(urlOf('eu-1'));
    await running.changeWan({
      split: [
        ['us-east', 'eu-central'],
        ['ap-northeast', 'eu-central'],
      ],
    });
    await running.process('eu-1').kill();
    await rm(running.storeDirectory('eu-1'), { recursive: true });
    await running.start('eu-1', { args: ['--wan-lab'] });
    expect((await running.client('eu-1').health()).store).toMatchObject({ name: 'eu-1', isFilled: false });
    for (const response of [
      await ask(`${urlOf('eu-1')}/kv/us-0`),
      await put(urlOf('eu-1'), 'no-data'),
      await ask(`${urlOf('eu-1')}/kv/us-0?consistency=quorum`),
      await put(urlOf('eu-1'), 'no-quorum', '?consistency=quorum'),
    ])
      expect(response.status).toBe(503);
    const meanwhile = await putMany(urlOf('us-1'), 'while-empty', 10);
    const majority = await ask(`${urlOf('us-1')}/kv/eu-0?consistency=quorum`);
    expect([majority.status, majority.body?.value]).toEqual([200, 'eu-0']);
    await running.changeWan({ heal: true });
    await eventually(async () => (await running.client('eu-1').health()).store.isFilled === true, {
      what: 'the bootstrapped store',
    });
    await everywhere(NODES.map(urlOf), [...keys, ...meanwhile]);
    for (const key of ['us-0', 'eu-0', 'ap-0', 'while-empty-0']) {
      const response = await ask(`${urlOf('eu-1')}/kv/${key}?consistency=quorum`);
      expect([response.status, response.body?.value]).toEqual([200, key]);
    }
    expect((await put(urlOf('eu-1'), 'quorum-again', '?consistency=quorum')).status).toBe(201);
    const bootstrapped = await contentsOf(urlOf('eu-1'));
    expect(bootstrapped.store.startsWith('eu-1.')).toBe(true);
    expect(bootstrapped.store).not.toBe(lost.store);
  });

  it('give a store that was restored from a backup a new id, so that no write id is used twice', async () => {
    const kept = await restoreOlderCopy('connected', async () => undefined);
    expect(kept.now.startsWith('eu-1.')).toBe(true);
    expect(kept.now).not.toBe(kept.former);
    for (const node of NODES) {
      const { records } = await contentsOf(urlOf(node));
      for (const key of kept.restored) expect(records.get(`default/${key}`)?.siblings[0]?.store).toBe(kept.now);
      for (const key of kept.after) expect(records.get(`default/${key}`)?.siblings[0]?.store).toBe(kept.former);
      // After a slow restart, a store may take a new id although it has lost nothing.
      for (const key of kept.before) expect(records.get(`default/${key}`)?.siblings[0]?.store).not.toBe(kept.now);
    }
  });

  it('lose nothing if a store that was restored from a backup starts without a connection', async () => {
    const cut = {
      split: [
        ['us-east', 'eu-central'],
        ['ap-northeast', 'eu-central'],
      ],
    } as const;
    await restoreOlderCopy('cut-off', async (isRestored) => {
      if (!isRestored) await Promise.all(['us-1', 'ap-1'].map((node) => running.client(node).wan(cut)));
      else await Promise.all(['us-1', 'ap-1'].map((node) => running.client(node).wan({ heal: true })));
    });
  });

  /**
   * Writes before the copy, after it, and after the copy has replaced the store. Calls `around` before and after the
   * last writes. All keys begin with `prefix`.
   */
  async function restoreOlderCopy(prefix: string, around: (isRestored: boolean) => Promise<unknown>) {
    const [directory, copy] = [running.storeDirectory('eu-1'), join(running.directory, 'older-copy')];
    const before = await putMany(urlOf('eu-1'), `${prefix}-before-copy`, 20);
    await everywhere(NODES.map(urlOf), before);
    await running.process('eu-1').kill();
    await cp(directory, copy, { recursive: true });
    await running.start('eu-1', { args: ['--wan-lab'] });
    const after = await putMany(urlOf('eu-1'), `${prefix}-after-copy`, 20);
    await everywhere(NODES.map(urlOf), [...before, ...after]);
    const { store: former } = await contentsOf(urlOf('eu-1'));
    await running.process('eu-1').kill();
    await rm(directory, { recursive: true });
    await rename(copy, directory);
    await around(false);
    await running.start('eu-1', { args: ['--wan-lab'] });
    const restored = await putMany(urlOf('eu-1'), `${prefix}-after-restore`, 20);
    await around(true);
    await everywhere(NODES.map(urlOf), [...before, ...after, ...restored]);
    const { store: now } = await contentsOf(urlOf('eu-1'));
    for (const node of NODES) {
      const { records } = await contentsOf(urlOf(node));
      const dots = [...records.values()].flatMap(({ siblings }) =>
        siblings.map(({ store, sequence }) => `${store}:${sequence}`),
      );
      expect(new Set(dots).size).toBe(dots.length);
    }
    return { before, after, restored, former, now };
  }
});

describe('the demo', () => {
  it('accepts quorum writes and new namespaces everywhere as soon as it prints "ready", and keeps its data when it is restarted', async () => {
    const first = await startDemo({ wan: 'measured' });
    demo = first;
    const responses = await Promise.all(
      REGIONS.flatMap((region) => [
        put(first.urls[region], `at-once-${region}`, '?consistency=quorum'),
        ask(`${first.urls[region]}/namespaces/${region}`, { method: 'PUT', body: {} }),
      ]),
    );
    expect(responses.map(({ status, body }) => [status, body?.code])).toEqual(responses.map(() => [201, undefined]));
    const urls = REGIONS.map((region) => first.urls[region]);
    const keys = [
      ...(await putMany(first.urls['us-east'], 'us', 40)),
      ...(await putMany(first.urls['ap-northeast'], 'ap', 40)),
    ];
    await everywhere(urls, keys);
    const before = await Promise.all(urls.map(contentsOf));
    expect(await first.stop()).toEqual({ code: 0, signal: null });
    const second = await startDemo({ dataDir: first.dataDir });
    demo = second;
    const urlsAgain = REGIONS.map((region) => second.urls[region]);
    const after = await Promise.all(urlsAgain.map(contentsOf));
    expect(after.map(({ store }) => store)).toEqual(before.map(({ store }) => store));
    await everywhere(urlsAgain, keys);
  });
});

function put(url: string, key: string, query = ''): Promise<HttpResponse> {
  return ask(`${url}/kv/${key}${query}`, { method: 'PUT', body: { value: key } });
}

async function putMany(url: string, prefix: string, count: number): Promise<string[]> {
  const keys = Array.from({ length: count }, (_, at) => `${prefix}-${at}`);
  for (const response of await Promise.all(keys.map((key) => put(url, key)))) expect(response.status).toBe(201);
  return keys;
}

/** Waits until all nodes have all keys, then reads each key at each node. */
async function everywhere(urls: readonly string[], keys: readonly string[]): Promise<void> {
  for (const url of urls) {
    const holdsAll = async () => {
      const { records } = await contentsOf(url);
      const missing = keys.filter((key) => records.get(`default/${key}`)?.siblings.length !== 1);
      if (missing.length > 0) throw new Error(`${missing.length} of ${keys.length} are missing, such as ${missing[0]}`);
      return true;
    };
    await eventually(holdsAll, { what: `all keys at ${url}` });
  }
  for (const url of urls) {
    const response = await Promise.all(keys.map((key) => ask(`${url}/kv/${key}`)));
    expect(response.map(({ body }) => body?.value)).toEqual(keys);
  }
}
