// @module-tag release/storage

import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { contentsOf, differences } from '../../support/changes.ts';
import { type Cluster, newCluster } from '../../support/cluster.ts';
import { eventually } from '../../support/eventually.ts';
import { ask, type HttpResponse, missingRegions } from '../../support/http.ts';
import { runMeridian } from '../../support/meridian-process.ts';
import { mixedShape } from '../../support/postgres/databases.ts';
import { PostgresServer } from '../../support/postgres/postgres.ts';
import { RedisServerProcess } from '../../support/redis/redis.ts';

const NODES = ['us-1', 'eu-1', 'eu-2', 'ap-1'] as const;
type Node = (typeof NODES)[number];
const REGIONS = ['us-east', 'eu-central', 'ap-northeast'] as const;
const RTT_MS = 4;
const HOPS = 24;
const ROUNDS = 6;
const ADDITIONS = 4;
const KEYS_IN_SPLIT = 40;

describe('a cluster with an embedded region, one with two nodes on PostgreSQL and Redis, and one with a single node on PostgreSQL', () => {
  let databases: PostgresServer;
  let redis: RedisServerProcess;
  let cluster: Cluster;
  const url = (node: Node, key: string, query = '') => `${cluster.url(node)}/kv/${key}${query}`;
  const exact = (node: Node, key: string, query = '') => `${cluster.url(node)}/namespaces/exact/kv/${key}${query}`;
  const put = (to: string, value: unknown, headers: Record<string, string | undefined> = {}) =>
    ask(to, { method: 'PUT', body: { value }, headers });
  const onFrom = (node: Node, steps: number): Node => NODES[(NODES.indexOf(node) + steps) % NODES.length] as Node;
  const etagOf = ({ headers }: HttpResponse): string => headers.get('etag') ?? '';
  const isolate = (region: string) =>
    cluster.changeWan({ split: REGIONS.filter((other) => other !== region).map((other) => [region, other] as const) });

  beforeAll(async () => {
    [databases, redis] = await Promise.all([PostgresServer.start(), RedisServerProcess.start()]);
    // A cache that was down has missed writes, and is stale until its entries expire. So use a short TTL.
    cluster = await newCluster(mixedShape(databases, `${redis.url}?ttl=3s`), RTT_MS);
    await cluster.startAll({ args: ['--wan-lab'] });
    const created = await ask(`${cluster.url('us-1')}/namespaces/exact`, { method: 'PUT', body: { mode: 'strong' } });
    expect(created.status).toBe(201);
  });

  afterAll(async () => {
    await cluster?.remove();
    await Promise.all([databases?.remove(), redis?.stop()]);
  });

  it('accepts writes at every level and node, and shows them at all others', async () => {
    for (const level of ['eventual', 'session', 'quorum', 'strong']) {
      for (const node of NODES) {
        const key = `${level}-of-${node}`;
        const response = await put(url(node, key, `?consistency=${level}`), key, { 'meridian-receipt': '1' });
        expect([response.status, receiptOf(response).region]).toEqual([201, cluster.place(node).region]);
        const session = response.headers.get('meridian-session') ?? undefined;
        for (const reader of NODES) {
          const read = () =>
            ask(url(reader, key, `?consistency=${level}`), { headers: { 'meridian-session': session } });
          if (level === 'eventual') await eventually(async () => (await read()).status === 200, { what: key });
          expect((await read()).body, `${key} at ${reader}`).toMatchObject({ value: key, conflict: false });
        }
      }
    }
  });

  it('gives the same results of listings, batches and deletes at every node', async () => {
    const keys = Array.from({ length: 30 }, (_, at) => `listed-${String(at).padStart(2, '0')}`);
    const wrote = await cluster.client('eu-1').batch(keys.map((key, at) => ({ op: 'put', key, value: at })));
    expect(wrote.map(({ status }) => status)).toEqual(keys.map(() => 201));
    expect((await ask(url('eu-2', keys[0] as string), { method: 'DELETE' })).status).toBe(204);
    for (const node of NODES) {
      const listed = async () => {
        const found: string[] = [];
        for await (const { key } of cluster.client(node).list({ prefix: 'listed-', pageSize: 7 })) found.push(key);
        return found.join() === keys.slice(1).join();
      };
      await eventually(listed, { what: `the keys at ${node}` });
    }
  });

  it('keeps a session whose requests go to different nodes', async () => {
    let session: string | undefined;
    for (let hop = 0; hop < HOPS; hop++) {
      const writer = url(onFrom('us-1', hop * 3), 'hopping', '?consistency=session');
      const wrote = await put(writer, hop, { 'meridian-session': session });
      expect(wrote.status).toBeLessThan(300);
      session = wrote.headers.get('meridian-session') ?? session;
      const reader = onFrom('us-1', hop * 3 + 1 + (hop % 3));
      const read = await ask(url(reader, 'hopping', '?consistency=session'), {
        headers: { 'meridian-session': session },
      });
      expect(read.body).toMatchObject({ value: hop, conflict: false });
      session = read.headers.get('meridian-session') ?? session;
    }
  });

  it('lets only one of four nodes succeed with a compare-and-set or a creation', async () => {
    const wins = new Map<Node, number>();
    let etag = etagOf(await put(exact('us-1', 'contended'), 'begin'));
    for (let round = 0; round < ROUNDS; round++) {
      const order = NODES.map((_, at) => onFrom('us-1', round + at));
      const tried = await Promise.all(order.map((node) => put(exact(node, 'contended'), node, { 'if-match': etag })));
      expect(tried.map(({ status }) => status).toSorted(ascending)).toEqual([200, 412, 412, 412]);
      const winner = order[tried.findIndex(({ status }) => status === 200)] as Node;
      wins.set(winner, (wins.get(winner) ?? 0) + 1);
      const found = await Promise.all(NODES.map((node) => ask(exact(node, 'contended'))));
      expect(found.map(({ body }) => body?.value)).toEqual(NODES.map(() => winner));
      etag = etagOf(found[0] as HttpResponse);
      const made = await Promise.all(
        order.map((node) => put(exact(node, `lock-${round}`), node, { 'if-none-match': '*' })),
      );
      expect(made.map(({ status }) => status).toSorted(ascending)).toEqual([201, 412, 412, 412]);
    }
    console.info(`${ROUNDS} rounds won: ${[...wins].map(([node, count]) => `${node} ${count}`).join(', ')}`);
  });

  it('counts the increments of all nodes, and applies a repeated request once', async () => {
    await put(exact('us-1', 'count'), 0);
    await Promise.all(NODES.map((node) => add(node, ADDITIONS)));
    for (const node of NODES) expect((await ask(exact(node, 'count'))).body?.value).toBe(NODES.length * ADDITIONS);
    for (const node of NODES) {
      const headers = { 'idempotency-key': `once-${node}`, 'if-none-match': '*' };
      const first = await put(exact(node, `once-${node}`), node, headers);
      expect(first.status).toBe(201);
      for (const steps of [1, 2, 3]) {
        const again = await put(exact(onFrom(node, steps), `once-${node}`), node, headers);
        expect([again.status, etagOf(again)]).toEqual([201, etagOf(first)]);
      }
    }
  });

  it('removes deleted and expired keys of a strong namespace from every store', async () => {
    await cluster.client(NODES[0]).putNamespace('exact', { mode: 'strong', keepDeletedSeconds: 0 });
    const before = await Promise.all(NODES.map((node) => put(exact(node, `gone-${node}`), node)));
    for (const [at, node] of NODES.entries()) {
      expect((await ask(exact(onFrom(node, 1), `gone-${node}`), { method: 'DELETE' })).status).toBe(204);
      expect((await put(exact(node, `short-${node}`, '?ttl=1'), at)).status).toBe(201);
    }
    const areGone = async () => {
      // A removed key is listed without siblings for an hour.
      const stores = await Promise.all(NODES.map((node) => contentsOf(cluster.url(node))));
      const held = stores.flatMap(({ records }) => [...records].filter(([, { siblings }]) => siblings.length > 0));
      return !held.some(([key]) => /^exact\/(gone|short)-/.test(key));
    };
    await eventually(areGone, { what: 'the removal of deleted and expired keys' });
    for (const [at, node] of NODES.entries()) {
      const other = onFrom(node, 2);
      expect((await put(exact(other, `gone-${node}`), 'new', { 'if-none-match': '*' })).status).toBe(201);
      const late = await put(exact(node, `gone-${node}`), 'late', { 'if-match': etagOf(before[at] as HttpResponse) });
      expect(late.status).toBe(412);
    }
  });

  /** Increments with compare-and-set, and retries until it succeeds. */
  async function add(node: Node, times: number): Promise<void> {
    for (let added = 0; added < times;) {
      const before = await ask(exact(node, 'count'));
      const response = await put(exact(node, 'count'), Number(before.body?.value) + 1, { 'if-match': etagOf(before) });
      expect([200, 412]).toContain(response.status);
      if (response.status === 200) added++;
    }
  }

  it('shows that two nodes share one store', async () => {
    const healths = new Map(
      await Promise.all(NODES.map(async (node) => [node, await cluster.client(node).health()] as const)),
    );
    expect(NODES.map((node) => healths.get(node)?.store.engine)).toEqual([
      'leveldb',
      'postgres',
      'postgres',
      'postgres',
    ]);
    expect(healths.get('eu-1')?.store.id).toBe(healths.get('eu-2')?.store.id);
    for (const health of healths.values()) expect(health.peers.length).toBe(NODES.length - 1);
    for (const node of NODES) {
      const ring = await cluster.client(node).ring('any');
      const held = ring.preferenceList.map(({ region, store, nodes, reachable }) => ({
        region,
        store,
        nodes,
        reachable,
      }));
      expect(held.toSorted((one, other) => (one.store < other.store ? -1 : 1))).toEqual([
        { region: 'ap-northeast', store: 'ap-1', nodes: ['ap-1'], reachable: true },
        { region: 'eu-central', store: 'eu', nodes: ['eu-1', 'eu-2'], reachable: true },
        { region: 'us-east', store: 'us-1', nodes: ['us-1'], reachable: true },
      ]);
      const regions = await cluster.client(node).regions();
      const eu = regions.find(({ name }) => name === 'eu-central');
      expect(eu?.nodes.map(({ name, store }) => [name, store])).toEqual([
        ['eu-1', 'eu'],
        ['eu-2', 'eu'],
      ]);
      // Keys of a shared store are counted once.
      const haveEqualCounts = async () => {
        const counts = (await cluster.client(node).regions()).map(({ keys }) => keys ?? Number.POSITIVE_INFINITY);
        return Math.max(...counts) - Math.min(...counts) === 0;
      };
      await eventually(haveEqualCounts, { what: 'the same number of keys everywhere' });
    }
    const { code, stdout } = await runMeridian(['status', '--endpoint', cluster.url('eu-2')], {
      folder: cluster.directory,
    });
    expect(code).toBe(0);
    const output = stdout.join('\n');
    expect(output).toMatch(/us-east .* 1\/1 /);
    expect(output).toMatch(/eu-central .* 2\/2 /);
    expect(output).toMatch(/eu-1 .*\n.*eu-2 .*here/);
    expect(output).toMatch(/ap-northeast .* 1\/1 /);
    expect(output).toContain('all 3 regions respond');
  });

  it("reports each store's engine and the cache's hit rate", async () => {
    const client = cluster.client('eu-1', { session: false });
    await client.put('counted', 1);
    const hasHits = async () => {
      await client.get('counted');
      return Number((await client.metricsSummary()).cache?.hitRate) > 0;
    };
    await eventually(hasHits, { what: 'a hit in the summary' });
    expect(await client.metricsSummary()).toMatchObject({ engine: 'postgres' });
    expect(await cluster.client('us-1').metricsSummary()).toMatchObject({ engine: 'leveldb', cache: null });
    const { stdout } = await runMeridian(['status', '--endpoint', cluster.url('us-1')], { folder: cluster.directory });
    expect(stdout.filter((line) => /^(engine|cache) /.test(line))).toEqual([
      'engine leveldb: us-1',
      expect.stringMatching(/^engine postgres: (eu, ap-1|ap-1, eu)$/),
      expect.stringMatching(/^cache of eu: hit rate \d+% of [\d,]+ reads? in the last minute$/),
    ]);
  });

  it('reads through the cache of a region, and works without it', async () => {
    const shared = ['eu-1', 'eu-2'] as const;
    expect((await put(url('eu-1', 'cached'), 'once')).status).toBe(201);
    const isCached = async () => {
      for (const node of shared) expect((await ask(url(node, 'cached'))).body?.value).toBe('once');
      const hits = await Promise.all(shared.map((node) => metricAt(cluster.url(node), 'meridian_cache_hits')));
      return hits.every((count) => count > 0);
    };
    await eventually(isCached, { what: 'reads from the cache at both nodes' });
    await redis.kill();
    for (const node of shared) {
      expect((await put(url(node, 'cached'), node)).status).toBe(200);
      for (const reader of shared) {
        const isThere = async () => (await ask(url(reader, 'cached'))).body?.value === node;
        await eventually(isThere, { what: `what ${node} wrote, at ${reader}` });
      }
    }
    await redis.start();
  });

  it('keeps concurrent writes of three regions as the same siblings everywhere, until one write replaces them', async () => {
    await put(url('us-1', 'siblings', '?consistency=quorum'), 'before');
    for (const node of NODES)
      await eventually(async () => (await ask(url(node, 'siblings'))).status === 200, { what: `the key at ${node}` });
    await cluster.changeWan({
      split: REGIONS.flatMap((one, at) => REGIONS.slice(at + 1).map((other) => [one, other] as const)),
    });
    const writers = ['us-1', 'eu-1', 'ap-1'] as const;
    for (const node of writers) {
      const context = (await ask(url(node, 'siblings'))).headers.get('meridian-context') ?? undefined;
      expect((await put(url(node, 'siblings'), node, { 'meridian-context': context })).status).toBe(200);
    }
    await cluster.changeWan({ heal: true });
    const seenAt = async (node: Node) => {
      const { body, headers } = await ask(url(node, 'siblings'));
      const values = ((body?.siblings ?? []) as readonly { value: string }[]).map(({ value }) => value).toSorted();
      return { values: values.join(), context: body?.context, etag: headers.get('etag'), winner: body?.value };
    };
    for (const node of NODES)
      await eventually(async () => (await seenAt(node)).values === 'ap-1,eu-1,us-1', { what: `siblings at ${node}` });
    const seen = await Promise.all(NODES.map(seenAt));
    for (const one of seen) expect(one).toEqual(seen[0]);
    const resolved = await put(url('eu-2', 'siblings'), 'resolved', { 'meridian-context': String(seen[0]?.context) });
    expect(resolved.status).toBe(200);
    for (const node of NODES) {
      const isResolved = async () => {
        const { body } = await ask(url(node, 'siblings'));
        return body?.value === 'resolved' && body.conflict === false;
      };
      await eventually(isResolved, { what: `the resolution at ${node}` });
    }
  });

  it.each(REGIONS)('works while %s is cut off, and catches up in both directions', async (region) => {
    const inside = NODES.filter((node) => cluster.place(node).region === region);
    const outside = NODES.filter((node) => cluster.place(node).region !== region);
    await isolate(region);
    await Promise.all(NODES.map((node) => writeMany(node, `split-${region}`)));
    for (const node of inside) {
      const rejected = await eventually(
        async () => {
          const response = await put(exact(node, `cut-${region}`), 1);
          return response.status === 503 && response;
        },
        { what: `a refusal at ${node}` },
      );
      expect(rejected.body).toMatchObject({ code: 'QUORUM_UNAVAILABLE', required: 2, reached: 1 });
      expect(missingRegions(rejected)).toEqual(REGIONS.filter((other) => other !== region).toSorted());
    }
    for (const node of outside) expect((await put(exact(node, `cut-${region}`), node)).status).toBeLessThan(300);
    await cluster.changeWan({ heal: true });
    const startedMs = performance.now();
    const isAlike = async () => (await differing()).every((key) => !key.startsWith('default/'));
    await eventually(isAlike, { what: 'the same values in all stores' });
    console.info(`${region}: caught up within ${Math.round(performance.now() - startedMs)} ms of the heal`);
    for (const node of NODES) {
      const hasNoLag = async () => (await cluster.client(node).health()).peers.every(({ lagMs }) => (lagMs ?? 0) < 500);
      await eventually(hasNoLag, { what: `no lag seen from ${node}` });
      expect((await ask(exact(node, `cut-${region}`))).status).toBe(200);
    }
  });

  it('has equal contents in all stores at the end, including strong namespaces', async () => {
    const isAlike = async () => (await differing()).length === 0;
    await eventually(isAlike, { what: 'equal stores' });
    const { records } = await contentsOf(cluster.url('eu-2'));
    for (const region of REGIONS) expect(records.has(`exact/cut-${region}`)).toBe(true);
  });

  async function writeMany(node: Node, prefix: string): Promise<void> {
    const keys = Array.from({ length: KEYS_IN_SPLIT }, (_, at) => `${prefix}-${node}-${at}`);
    const response = await Promise.all(keys.map((key) => put(url(node, key), key)));
    expect(response.map(({ status }) => status)).toEqual(keys.map(() => 201));
  }

  async function differing(): Promise<readonly string[]> {
    const [first, ...others] = await Promise.all(NODES.map((node) => contentsOf(cluster.url(node))));
    return others.flatMap((other) => differences(first as NonNullable<typeof first>, other));
  }
});

async function metricAt(url: string, name: string): Promise<number> {
  const text = await (await fetch(`${url}/metrics`)).text();
  const line = text
    .split('\n')
    .find((candidate) => candidate.startsWith(`${name}{`) || candidate.startsWith(`${name} `));
  return Number(line?.split(' ').at(-1) ?? Number.NaN);
}

function receiptOf({ headers }: HttpResponse): { readonly region?: string } {
  return JSON.parse(headers.get('meridian-receipt') ?? '{}') as { region?: string };
}

function ascending(one: number, other: number): number {
  return one - other;
}
