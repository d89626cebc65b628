// @module-tag release/clients

// The built client in the oldest and the current version of Node, beside what applications do to `fetch` and undici.

import { execFileSync } from 'node:child_process';
import { once } from 'node:events';
import { readFileSync, writeFileSync } from 'node:fs';
import { createServer, request } from 'node:http';
import type { AddressInfo } from 'node:net';
import { join } from 'node:path';
import { pipeline } from 'node:stream';
import { build } from 'rolldown';
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from 'vitest';
import { filledOnce } from '../../support/cache-directory.ts';
import { Authority } from '../../support/certificates.ts';
import { type Cluster, newCluster } from '../../support/cluster.ts';
import { runProgram } from '../../support/installed-packages.ts';
import { directoryOfNode, OLDEST_NODE } from '../../support/node-versions.ts';
import { ROOT } from '../../tiers/tiers.ts';

const UNDICI = { 6: '6.29.2', 7: '7.30.5', 8: '8.14.1' } as const;
const ESM = join(ROOT, 'packages/client/dist/client/src/index.js');
const COMMON_JS = join(ROOT, 'packages/client/dist/client.cjs');
/** Has the name, the length and the properties of Node's `fetch`. */
const WRAP_FETCH = `const inner = fetch;
  globalThis.fetch = function fetch(input, init = undefined) { fetches += 1; return inner(input, init); };`;
/** Four puts, four gets and a watch. */
const REQUESTS_PER_ROUND = 9;

let cluster: Cluster;
let tls: { readonly endpoint: string; readonly ca: string };
beforeAll(async () => {
  cluster = await newCluster({ us: ['us-1'] });
  const authority = new Authority(cluster.directory);
  const { certificate, key } = authority.issue('server', 'IP:127.0.0.1');
  await cluster.startAll({
    args: ['--tls-certificate-file', certificate, '--tls-key-file', key, '--http-tls', 'accept'],
  });
  await cluster.client('us-1').putNamespace('exact', { mode: 'strong' });
  tls = { endpoint: cluster.url('us-1').replace('http', 'https'), ca: readFileSync(authority.rootCertificate, 'utf8') };
});
afterAll(() => cluster?.remove());

function projectWith(undici: string): string {
  return filledOnce(`undici-${undici}`, (cwd) => {
    writeFileSync(join(cwd, 'package.json'), '{"private":true}');
    execFileSync('npm', ['install', '--no-audit', '--no-fund', `undici@${undici}`], { cwd, stdio: 'pipe' });
  });
}

interface Program {
  /** What the application does before it imports the client, and between two rounds of calls. */
  readonly before?: string;
  readonly between?: string;
  readonly client?: string;
  /** The source text of further options. */
  readonly options?: string;
  readonly undici?: keyof typeof UNDICI;
  readonly env?: object;
}

interface Outcome {
  /** The requests that went through `WRAP_FETCH`, and those that a tracer of undici would see. */
  readonly fetches: number;
  readonly traced: number;
  /** Node's `fetch` sets a global dispatcher at its first call, and so does undici's main entry. */
  readonly hasGlobalDispatcher: boolean;
}

const sourceOf = ({ before = '', between = '', client = ESM, options = '' }: Program): string => `
  let [fetches, traced] = [0, 0];
  ${before}
  const { MeridianClient } = await import(${JSON.stringify(client)});
  const client = new MeridianClient({ endpoint: '${cluster.url('us-1')}', namespace: 'exact', ${options} });
  const text = 'a value that is worth compressing. '.repeat(100);
  async function round(prefix = String(Math.random())) {
    const keys = [1, 2, 3, 4].map((at) => prefix + '/' + at);
    await Promise.all(keys.map((key) => client.put(key, text)));
    const entries = await Promise.all(keys.map((key) => client.get(key)));
    let events = 0;
    for await (const { type } of client.watch(prefix)) if (type === 'ready') break; else if (type !== 'reset') events++;
    return [entries.every(({ value }) => value === text), events];
  }
  const first = await round();
  ${between}
  const rounds = [first, await round()];
  const hasGlobalDispatcher = Object.getOwnPropertySymbols(globalThis).some((name) => /undici/.test(name.description));
  console.log(JSON.stringify({ rounds, fetches, traced, hasGlobalDispatcher }));`;

/** Runs two rounds of calls and watches, and checks their results. */
async function runIn(version: string, program: Program): Promise<Outcome> {
  const node = version === process.versions.node ? process.execPath : join(directoryOfNode(version), 'node');
  const directory = program.undici ? projectWith(UNDICI[program.undici]) : cluster.directory;
  const args = ['--input-type=module', '-e', sourceOf(program)];
  const { rounds, ...outcome } = JSON.parse(await runProgram(directory, node, args, { ...program.env }));
  expect(rounds).toEqual(Array(2).fill([true, 4]));
  return outcome;
}

describe.each([OLDEST_NODE, process.versions.node])('in Node %s', (version) => {
  const run = (program: Program) => runIn(version, program);

  it.each([ESM, COMMON_JS])('%s uses neither `fetch` nor a global dispatcher', async (client) => {
    expect(await run({ client })).toMatchObject({ hasGlobalDispatcher: false });
  });

  it('calls and watches work with `ca`', () => run({ options: `...${JSON.stringify(tls)}` }));

  it('a `fetch` that is replaced before the import gets all requests', async () => {
    expect((await run({ before: WRAP_FETCH })).fetches).toBeGreaterThanOrEqual(2 * REQUESTS_PER_ROUND);
  });

  it('a `fetch` that is replaced later gets the later requests', async () => {
    expect((await run({ between: WRAP_FETCH })).fetches).toBeGreaterThanOrEqual(REQUESTS_PER_ROUND);
  });

  it('a tracer of undici sees each request', async () => {
    const before = "(await import('node:diagnostics_channel')).subscribe('undici:request:create', () => traced++);";
    expect((await run({ before })).traced).toBeGreaterThanOrEqual(2 * REQUESTS_PER_ROUND);
  });

  describe.each([6, 7, 8] as const)('undici %i', (undici) => {
    it('may be imported under a wrapped `fetch`', () =>
      run({ undici, before: `await import('undici'); ${WRAP_FETCH}` }));
    it('may supply the global `fetch`', () =>
      run({ undici, between: "globalThis.fetch = (await import('undici')).fetch;" }));
  });
});

it.each(['esm', 'cjs'] as const)('an application can bundle the client as %s', async (format) => {
  const client = join(cluster.directory, format === 'esm' ? 'bundled.mjs' : 'bundled.cjs');
  // The neutral platform supplies neither `require` nor Node's modules.
  await build({ input: ESM, platform: 'neutral', output: { file: client, format, minify: true } });
  expect(await runIn(process.versions.node, { client })).toMatchObject({ hasGlobalDispatcher: false });
});

describe('a proxy', () => {
  /** Forwards every request to the node. */
  async function startProxy() {
    const proxy = { url: '', requests: 0 };
    const server = createServer((incoming, outgoing) => {
      proxy.requests += 1;
      const { method, headers, url = '' } = incoming;
      const { pathname, search } = new URL(url);
      const forwarded = request(cluster.url('us-1') + pathname + search, { method, headers }, (response) =>
        pipeline(response, outgoing.writeHead(response.statusCode as number, response.headers), () => {}),
      );
      incoming.pipe(forwarded.on('error', () => outgoing.destroy()));
    });
    await once(server.listen(0, '127.0.0.1'), 'listening');
    onTestFinished(() => server.close().closeAllConnections());
    return Object.assign(proxy, { url: `http://127.0.0.1:${(server.address() as AddressInfo).port}` });
  }
  const SETUPS: Readonly<Record<string, (url: string) => Program>> = {
    NODE_USE_ENV_PROXY: (url) => ({ env: { NODE_USE_ENV_PROXY: '1', HTTP_PROXY: url } }),
    'a global dispatcher': (url) => ({
      undici: 8,
      before: `const undici = await import('undici'); undici.setGlobalDispatcher(new undici.ProxyAgent('${url}'));`,
    }),
  };

  it.each(Object.entries(SETUPS))('from %s is used only with the option `fetch`', async (_name, setup) => {
    const proxy = await startProxy();
    await runIn(process.versions.node, setup(proxy.url));
    expect(proxy.requests).toBe(0);
    await runIn(process.versions.node, { ...setup(proxy.url), options: 'fetch: (url, init) => fetch(url, init)' });
    expect(proxy.requests).toBeGreaterThan(0);
  });

  it('from NODE_USE_ENV_PROXY is used by the command line', async () => {
    const proxy = await startProxy();
    const args = [join(ROOT, 'packages/server/dist/main.js'), 'put', 'a', '1', '--endpoint', cluster.url('us-1')];
    await runProgram(cluster.directory, process.execPath, args, { NODE_USE_ENV_PROXY: '1', HTTP_PROXY: proxy.url });
    expect(proxy.requests).toBeGreaterThan(0);
  });
});
