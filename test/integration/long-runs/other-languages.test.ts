// @module-tag release/clients

import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { cp, readFile, writeFile } from 'node:fs/promises';
import { createServer, type IncomingMessage, request, type Server, type ServerResponse } from 'node:http';
import type { AddressInfo } from 'node:net';
import { join } from 'node:path';
import { afterAll, beforeAll, beforeEach, describe, expect, it, vi } from 'vitest';
import { cacheDirectory } from '../../support/cache-directory.ts';
import { type Cluster, newCluster } from '../../support/cluster.ts';
import { freeBasePort } from '../../support/free-ports.ts';
import { ROOT, runProgram } from '../../support/installed-packages.ts';
import { requireSystemPackage } from '../../support/system-packages.ts';

let cluster: Cluster;
/** Stands in front of the node in Virginia. */
let proxy: Server;
let requests: IncomingMessage[];
/** The proxy does this instead of passing on the response to a matching write. */
let fault: { readonly url: RegExp; act(reply: ServerResponse): void } | undefined;
const proxyAddress = () => `127.0.0.1:${(proxy.address() as AddressInfo).port}`;
const cut = (reply: ServerResponse) => void reply.destroy();

beforeAll(async () => {
  cluster = await newCluster({ virginia: ['virginia-1'], tokyo: ['tokyo-1'] });
  await cluster.startAll();
  for (const mode of ['eventual', 'strong'] as const) await cluster.client('virginia-1').putNamespace(mode, { mode });
  proxy = createServer((asked, reply) => {
    const { method, headers, url = '' } = asked;
    requests.push(asked);
    const passed = request(cluster.url('virginia-1') + url, { method, headers }, (response) => {
      if (method !== 'GET' && fault?.url.test(url) && (response.statusCode as number) < 300) {
        response.resume();
        fault.act(reply);
      } else response.pipe(reply.writeHead(response.statusCode as number, response.headers));
    });
    asked.pipe(passed.on('error', () => reply.destroy()));
  });
  await once(proxy.listen(0, '127.0.0.1'), 'listening');
});
beforeEach(() => {
  [requests, fault] = [[], undefined];
});
afterAll(async () => {
  proxy?.close();
  await cluster?.remove();
});

type Program = (...args: string[]) => Promise<string>;

async function pythonProgram(name: string, helper: string, source: string): Promise<Program> {
  requireSystemPackage('python3');
  await writeFile(join(cluster.directory, 'meridian.py'), helper);
  await writeFile(join(cluster.directory, `${name}.py`), source);
  return (...args) => runProgram(cluster.directory, 'python3', [`${name}.py`, ...args]);
}

async function goProgram(name: string, helper: string, source: string): Promise<Program> {
  requireSystemPackage('go');
  await writeFile(join(cluster.directory, 'meridian.go'), helper);
  await writeFile(join(cluster.directory, `${name}.go`), source);
  const env = { ...process.env, GOCACHE: cacheDirectory('go-build') };
  await runProgram(cluster.directory, 'go', ['build', `${name}.go`, 'meridian.go'], env);
  return (...args) => runProgram(cluster.directory, join(cluster.directory, name), args);
}

describe.each([
  ['python', 'py', pythonProgram],
  ['go', 'go', goProgram],
])('the helper for %s', (language, extension, build) => {
  const example = (name: string) => readFileSync(join(ROOT, 'examples', language, `${name}.${extension}`), 'utf8');
  const [helper, driver] = [example('meridian'), `call.${extension}`];
  let program: Program | undefined;
  let [key, keys] = ['', 0];
  beforeEach(() => {
    key = `${language}//../${++keys} +&?#%€`;
  });

  const direct = (namespace: string) => cluster.client('virginia-1', { namespace, consistency: 'quorum' });

  /** Returns the value or error code that each client got. `update` adds one, and its merge is the sum. */
  async function call(namespace: string, method: string, more: object = {}): Promise<unknown[]> {
    program ??= await build('call', helper, await readFile(join(ROOT, 'test/apps/other-languages', driver), 'utf8'));
    const nodes = [`http://${proxyAddress()}`, cluster.url('tokyo-1')];
    const described = { nodes, namespace, strong: namespace === 'strong', method, key, clients: 1, ...more };
    return JSON.parse(await program(JSON.stringify(described))) as unknown[];
  }

  it('runs the examples, which print what their comments say', async () => {
    const source = example('shop')
      .replace('127.0.0.1:8001', proxyAddress())
      .replace('127.0.0.1:8003', cluster.place('tokyo-1').http);
    const comments = [...source.matchAll(/(?:print|Println)\(.*\) +(?:#|\/\/) (.*)/g)].map(([, line]) => `${line}\n`);
    expect(comments).toHaveLength(6);
    const act = vi.fn(cut);
    fault = { url: /transaction$/, act };
    expect(await (await build('shop', helper, source))()).toBe(comments.join(''));

    // The transaction was applied in Virginia and sent again to Tokyo, yet took only one of the three lamps.
    expect(act).toHaveBeenCalledOnce();
    expect(await direct('exact').get('stock')).toMatchObject({ value: 2 });
    expect(requests[1]?.url).toContain('consistency=session');
    expect(requests[1]?.headers['meridian-session']).toMatch(/./);
  });

  it.each(['', '.', '..'])('sends nothing for the key or namespace "%s"', async (name) => {
    expect(await call('eventual', 'DELETE', { key: name })).toEqual(['INVALID_KEY']);
    expect(await call(name, 'DELETE')).toEqual(['INVALID_KEY']);
    expect(requests).toHaveLength(0);
  });

  describe.each(['eventual', 'strong'])('in mode %s', (mode) => {
    it('counts all of 40 concurrent updates, and keeps the expiry', async () => {
      await direct(mode).put(key, 0, { ttlSeconds: 3_600 });
      const expiresAt = (await direct(mode).get(key))?.expiresAt;
      expect(new Set(await call(mode, 'update', { clients: 40 })).size).toBe(40);
      expect(await direct(mode).get(key)).toMatchObject({ value: 40, conflict: false, expiresAt });
    });

    it('creates a key by concurrent updates, and deletes it, with no method that a proxy resends', async () => {
      expect(new Set(await call(mode, 'update', { clients: 4 }))).toEqual(new Set([1, 2, 3, 4]));
      expect([await call(mode, 'DELETE'), await call(mode, 'GET')]).toEqual([[null], [null]]);
      expect(new Set(requests.map(({ method }) => method))).toEqual(new Set(['GET', 'POST']));
    });

    it('starts an update again if the value expires meanwhile', async () => {
      await direct(mode).put(key, 7, { ttlSeconds: 2 });
      expect(await call(mode, 'update', { pauseMs: 2_100 })).toEqual([1]);
    });

    it('fails over from a node that is down', async () => {
      const nodes = [`http://127.0.0.1:${await freeBasePort(1)}`, cluster.url('tokyo-1')];
      expect(await call(mode, 'PATCH', { nodes, body: { increment: 1 } })).toEqual([1]);
    });

    it.each([
      ['a broken connection', cut],
      ["a proxy's 503", (reply: ServerResponse) => void reply.writeHead(503).end('<html>')],
    ])('applies an update once after %s', async (_name, act) => {
      fault = { url: /kv/, act };
      expect(await call(mode, 'update')).toEqual([mode === 'strong' ? 1 : 'OUTCOME_UNKNOWN']);
      expect(await direct(mode).get(key)).toMatchObject({ value: 1, conflict: false });
    });
  });

  it('fails on siblings, or merges them with the longest TTL', async () => {
    const client = direct('eventual');
    await client.put(key, 10, { ttlSeconds: 7_200 });
    const expiresAt = (await client.get(key))?.expiresAt;
    await client.put(key, 20, { ttlSeconds: 3_600, context: '', overlap: 'keep' });
    expect(await call('eventual', 'update')).toEqual(['UNRESOLVED_CONFLICT']);
    expect(await call('eventual', 'update', { merge: true })).toEqual([31]);
    expect(await client.get(key)).toMatchObject({ value: 31, conflict: false, expiresAt });
  });

  it("sends the caller's token and idempotency key", async () => {
    const more = { body: { increment: 1 }, headers: { 'idempotency-key': language }, token: 'secret' };
    expect([await call('strong', 'PATCH', more), await call('strong', 'PATCH', more)]).toEqual([[1], [1]]);
    expect(requests[0]?.headers.authorization).toBe('Bearer secret');
  });
});

it('serves a client that was generated from its description', async () => {
  const alone = await newCluster({ us: ['us-1'] });
  try {
    const directory = join(alone.directory, 'generated');
    await cp(join(ROOT, 'test/apps/generated-client'), directory, { recursive: true });
    await Promise.all([alone.startAll(), runProgram(directory, 'npm', ['ci', '--ignore-scripts', '--no-audit'])]);
    await writeFile(join(directory, 'openapi.json'), await (await fetch(`${alone.url('us-1')}/openapi.json`)).text());
    const generator = 'node_modules/.bin/openapi-ts';
    await runProgram(directory, process.execPath, [generator, '--input', './openapi.json', '--output', 'client']);
    await runProgram(directory, join(ROOT, 'node_modules/.bin/tsc'), [
      '--typeRoots',
      join(ROOT, 'node_modules/@types'),
    ]);
    const printed = await runProgram(directory, process.execPath, ['compiled/program.mjs', alone.url('us-1')]);
    expect(printed).toBe('The generated client works.\n');
  } finally {
    await alone.remove();
  }
});
