// @module-tag ci

import { setTimeout as sleep } from 'node:timers/promises';
import { describe, expect, it } from 'vitest';
import {
  APACHE_OF_MANUAL,
  CONFIGURATIONS,
  HAPROXY_DEFAULTS,
  HAPROXY_OF_MANUAL,
  NGINX_DEFAULTS,
  NGINX_OF_MANUAL,
  NGINX_WITHOUT_TICKETS,
  OF_MANUAL,
} from '../apps/proxies/configurations.ts';
import { AUTHORIZED, clientAt, freshName, ProxiedCluster, STRONG } from '../apps/proxies/proxied-cluster.ts';
import { startProxy } from '../apps/proxies/proxy.ts';
import { ResponseCutter } from '../apps/proxies/response-cutter.ts';
import { SINGLE_WRITES, type SingleWrite, Trial } from '../apps/proxies/single-writes.ts';
import { eventually } from '../support/eventually.ts';
import { freeBasePort } from '../support/free-ports.ts';
import { ask } from '../support/http.ts';
import { Watching } from '../support/watching.ts';
import { breachesOf, clientsAt, itRunsClientBehind, longKey } from './load-balancer.testing.ts';

const LARGE_VALUE = 'x'.repeat(2 * 1024 * 1024);
/** Signals that come closer together count as one. */
const BETWEEN_SIGNALS_MS = 1_100;

const nodes = new ProxiedCluster();

// long-runs/load-balancer-defaults.test.ts does this behind proxies with their default settings.
itRunsClientBehind(OF_MANUAL, nodes);

it.each(NGINX_WITHOUT_TICKETS)('a strong write is not retried behind $name', async (configuration) => {
  using cutter = await ResponseCutter.before(nodes.addresses);
  await using proxy = await startProxy(configuration, cutter.addresses);
  const [client, key] = [clientAt(proxy.url, { namespace: STRONG }), freshName()];
  await client.increment(key);
  cutter.cutAfter(0);
  await expect(client.increment(key)).rejects.toMatchObject({ status: 502, retry: 'check' });
  expect((await client.get(key))?.value).toBe(2);
});

describe('the limits of proxies', () => {
  const bounds = { prefix: longKey(''), start: longKey(''), end: longKey('') };

  it('are named as the likely cause', async () => {
    await using proxy = await nodes.behind(NGINX_DEFAULTS);
    await expect(clientAt(proxy.url).put('large', LARGE_VALUE)).rejects.toThrow(/HTTP_413.* a proxy .* bodies/);
    await expect(clientAt(proxy.url).listPage(bounds)).rejects.toThrow(/HTTP_414.* a proxy .* URLs/);
  });

  it.each([...OF_MANUAL, APACHE_OF_MANUAL])('are wide enough in $name, also for other clients', async (wide) => {
    await using proxy = await nodes.behind(wide);
    const [client, key] = [clientAt(proxy.url), `${freshName()}//../a`];
    await client.put(key, LARGE_VALUE);
    expect((await client.listPage(bounds)).items).toEqual([]);
    const url = `${proxy.url}/kv/${encodeURIComponent(key)}?consistency=quorum`;
    expect((await ask(url, { headers: AUTHORIZED })).body?.value === LARGE_VALUE).toBe(true);
    expect((await ask(url, { method: 'PUT', headers: AUTHORIZED, body: { value: 1 } })).status).toBe(200);
    expect((await client.get(key))?.value).toBe(1);
  });
});

describe('a plain PUT whose response is lost', () => {
  it.each([
    { ...NGINX_DEFAULTS, status: 412, outcome: 'fails on its own first copy' },
    { ...NGINX_OF_MANUAL, status: 502, outcome: 'is not repeated' },
    { ...HAPROXY_OF_MANUAL, status: 502, outcome: 'is not repeated' },
  ])('$outcome behind $name', async (configuration) => {
    using cutter = await ResponseCutter.before(nodes.addresses);
    await using proxy = await startProxy(configuration, cutter.addresses);
    cutter.cutAfter(0);
    const response = await fetch(`${proxy.url}/namespaces/${STRONG}/kv/${freshName()}`, {
      method: 'PUT',
      headers: { ...AUTHORIZED, 'if-none-match': '*' },
      body: 'text',
    });
    expect(response.status).toBe(configuration.status);
  });
});

describe('a plain write behind nginx as in the manual, while two of three nodes are stopped', () => {
  /** The readiness check goes to the first node, so the next request meets both stopped ones. */
  async function proxyBefore([running]: readonly string[]) {
    const port = await freeBasePort(2);
    return startProxy(NGINX_OF_MANUAL, [running as string, `127.0.0.1:${port}`, `127.0.0.1:${port + 1}`]);
  }

  it.each([
    { name: 'PUT', method: 'PUT', body: { value: 1 }, status: 200 },
    { name: 'PUT that nginx buffers on disk', method: 'PUT', body: { value: LARGE_VALUE }, status: 200 },
    { name: 'DELETE', method: 'DELETE', body: undefined, status: 204 },
  ] as const)('succeeds as a $name', async ({ method, body, status }) => {
    await using proxy = await proxyBefore(nodes.addresses);
    const key = `${freshName()}//../a`;
    await nodes.direct.put(key, 0);
    const response = await ask(`${proxy.url}/kv/${encodeURIComponent(key)}`, { method, headers: AUTHORIZED, body });
    expect(response.status).toBe(status);
    expect((await nodes.direct.get(key))?.value === body?.value).toBe(true);
  });

  it('gets a 502 if the third is stopped too', async () => {
    const cutter = await ResponseCutter.before(nodes.addresses);
    await using proxy = await proxyBefore(cutter.addresses);
    cutter[Symbol.dispose]();
    // This ends the connection that nginx has kept alive.
    cutter.cutAfter(0);
    const put = async () => (await fetch(`${proxy.url}/kv/a`, { method: 'PUT', body: 'text' })).status;
    expect([await put(), await put()]).toEqual([502, 502]);
  });
});

describe('behind all proxies at once', () => {
  it('calls are applied once and get accurate responses, and watches miss nothing, while each node is killed', async () => {
    await using running = new AsyncDisposableStack();
    const [trials, successes, prefix] = [[] as Trial[], new Map<string, number>(), `${freshName()}/`];
    const watchers: Watching[] = [];
    let isOver = false;
    // The calls rest while a node starts, which would take long beside them.
    let restart: Promise<void> | undefined;
    const work = async (url: string, first: number): Promise<void> => {
      for (let turn = first; !isOver; turn++) {
        await restart;
        const trial = new Trial(SINGLE_WRITES[turn % SINGLE_WRITES.length] as SingleWrite);
        try {
          await trial.prepare(clientsAt(url));
        } catch {
          await sleep(100);
          continue;
        }
        await trial.run(clientsAt(url));
        trials.push(trial);
        if (trial.error === undefined) successes.set(url, (successes.get(url) ?? 0) + 1);
      }
    };
    const working: Promise<void>[] = [];
    for (const configuration of CONFIGURATIONS) {
      const { url } = running.use(await nodes.behind(configuration));
      watchers.push(running.use(new Watching(clientAt(url).watch(prefix, { onError: () => undefined }))));
      working.push(work(url, 0), work(url, SINGLE_WRITES.length / 2));
    }
    const stopWork = async () => {
      isOver = true;
      await Promise.all(working);
    };
    running.defer(stopWork);
    const untilAllSucceed = () => {
      successes.clear();
      const haveAll = async () => [...successes.values()].filter((count) => count >= 4).length === watchers.length;
      return eventually(haveAll, { what: 'calls that succeed behind each proxy' });
    };
    for (const node of nodes.cluster.nodes) {
      await untilAllSucceed();
      await nodes.cluster.process(node).kill();
      await untilAllSucceed();
      restart = nodes.start(node);
      await restart;
      await nodes.direct.put(prefix + node, 1);
    }
    await untilAllSucceed();
    await stopWork();
    expect(await breachesOf(trials, nodes)).toEqual([]);
    await eventually(async () => watchers.every(({ state }) => state.size === 3), { what: 'complete watches' });
  });
});

// Without the option, the kernel holds each part of an unfinished response for 200 ms. Only timing could show that.
it('HAProxy as in the manual is told to pass on the events of a watch at once', () => {
  const sections = HAPROXY_OF_MANUAL.text({ front: '127.0.0.1:8000', nodes: [] }).split(/^(?=\S)/m);
  expect(sections.filter((section) => section.includes('http-no-delay'))).toEqual([
    expect.stringMatching(/^defaults\n.*^ +option http-no-delay$/ms),
  ]);
});

describe.each([HAPROXY_DEFAULTS, HAPROXY_OF_MANUAL])('$name', (configuration) => {
  it('leaves a node that stops, and no request fails', async () => {
    await using proxy = await nodes.behind(configuration);
    // A batch would take all writes to one node.
    const [client, node] = [clientAt(proxy.url, { autoBatch: false }), nodes.cluster.process('eu-1')];
    const regionsThatServe = async () => {
      const writes = await Promise.all(Array.from({ length: 9 }, () => client.put(freshName(), 1)));
      return new Set(writes.map(({ head }) => head.region));
    };
    expect(await regionsThatServe()).toContain('eu-central');
    const ended = node.stop();
    // Not `eventually`, which would hide a failed request.
    while ((await regionsThatServe()).has('eu-central')) await sleep(100);
    expect((await ask(`${nodes.cluster.url('eu-1')}/health/`)).body?.status).toBe('stopping');
    expect((await ask(`${nodes.cluster.url('eu-1')}/health/live`)).status).toBe(200);
    expect((await clientAt(nodes.cluster.url('eu-1')).put(freshName(), 1)).isNew).toBe(true);
    await sleep(BETWEEN_SIGNALS_MS);
    node.signal('SIGTERM');
    expect(await ended).toEqual({ code: 0, signal: null });
    expect((await regionsThatServe()).size).toBe(2);
    await nodes.start('eu-1');
  });
});
