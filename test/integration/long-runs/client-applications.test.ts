// @module-tag release/clients

// Installs the package, and runs the programs of test/apps/frameworks with it. Their libraries have a lockfile of their own, and are not
// part of the default install.

import { once } from 'node:events';
import { readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { connect } from 'node:tls';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { nginxWithHttp2 } from '../../apps/proxies/configurations.ts';
import { startProxy } from '../../apps/proxies/proxy.ts';
import { Network } from '../../apps/runtimes/network.ts';
import { npmProgram } from '../../apps/runtimes/runtimes.ts';
import { Authority, type Certificate } from '../../support/certificates.ts';
import { type Cluster, newCluster } from '../../support/cluster.ts';
import { eventually } from '../../support/eventually.ts';
import { freeBasePort } from '../../support/free-ports.ts';
import { copyOfRepository, installInto, packagesOf } from '../../support/installed-packages.ts';
import { Application } from './application.testing.ts';

const STRONG = { namespace: 'exact' };

let cluster: Cluster;
let application: Application;
let endpoint: string;
/** Of the node and of nginx. */
let certificate: Certificate;
let caFile: string;
let ca: string;

beforeAll(async () => {
  cluster = await newCluster({ home: ['home'] });
  const authority = new Authority(cluster.directory);
  certificate = authority.issue('server', 'IP:127.0.0.1');
  caFile = authority.rootCertificate;
  ca = await readFile(caFile, 'utf8');
  const files = ['--tls-certificate-file', certificate.certificate, '--tls-key-file', certificate.key];
  await cluster.start('home', { args: [...files, '--http-tls', 'accept', '--allowed-hosts', 'nodes,localhost'] });
  await cluster.client('home').putNamespace(STRONG.namespace, { mode: 'strong' });
  endpoint = cluster.url('home');
});
beforeAll(async () => {
  const project = join(cluster.directory, 'project');
  const { server } = await packagesOf(await copyOfRepository(join(cluster.directory, 'repository')));
  await installInto(project, server);
  application = await Application.install(project);
});
afterAll(() => cluster?.remove());

describe('a Next.js page with a client in module scope', () => {
  // An external package is loaded by Node, after Next.js has replaced `fetch`.
  it.each([
    { cacheComponents: false },
    { cacheComponents: true },
    { cacheComponents: false, serverExternalPackages: ['meridian'] },
    { cacheComponents: true, serverExternalPackages: ['meridian'] },
  ])('shows each new value of a strong key, with %j', async (settings) => {
    using network = await Network.before([endpoint, endpoint], {});
    const setPrice = (price: number) => cluster.client('home').put('price', price, STRONG);
    await setPrice(10);
    const env = { ENDPOINTS: network.endpoints.join(), CACHE_COMPONENTS: String(settings.cacheComponents) };
    const url = await application.startNext('shop', env, settings);
    const priceOn = async (page: string) => Number(/<b>(\d+)/.exec(await (await fetch(`${url}/${page}`)).text())?.[1]);
    for (const price of [11, 12, 13]) {
      await setPrice(price);
      expect({ one: await priceOn('one'), several: await priceOn('several') }).toEqual({ one: price, several: price });
    }
  });
});

it.each(['before the import', 'before the client is created', 'after the first calls'])(
  'msw that starts %s mocks the client until it is closed',
  async (moment) => {
    expect(await application.run(process.execPath, ['mocked.mjs', moment], { ENDPOINT: endpoint })).toEqual({
      during: ['mock tea', 'mock jam', 'mock rum'],
      after: ['real', 'real', 'real'],
    });
  },
);

it.each([
  ['node', []],
  ['bun@1.5.0', []],
  ['deno@2.9.6', ['run', '--allow-net=127.0.0.1', '--allow-env', '--allow-read', '--allow-sys']],
])('%s chooses its build, which can trust a private CA', async (runtime, args) => {
  const program = runtime === 'node' ? process.execPath : npmProgram(runtime);
  const OPTIONS = JSON.stringify({ endpoint: endpoint.replace('http', 'https'), ca });
  const printed = await application.run(program, [...args, 'private-ca.mjs'], { OPTIONS, DENO_NO_UPDATE_CHECK: '1' });
  expect(printed).toEqual({ values: ['thé', 'thé'], isPortable: runtime !== 'node' });
});

// Before 2024-10-14, workerd continues a promise in the request that resolves it, and not in the one that waits for it.
describe.each(['2024-09-23', '2025-09-01'])('workerd with the compatibility date %s', (date) => {
  /** More than the 256 concurrent writes that a client sends to one strong key. */
  const REQUESTS = 300;

  it("cancels no request that queues behind other requests' writes", async () => {
    using network = await Network.before([endpoint], {});
    const gateway = network.endpoints[0] as string;
    const url = await application.startWorker('counter-worker.mjs', gateway, date);
    const increment = () =>
      fetch(`${url}/${date}`).then(async (response) => (response.ok ? response.json() : response.statusText), String);
    // Only a client with a ticket queues, and the first response brings one.
    expect(await increment()).toBe(1);

    network.hang(gateway);
    const results = Promise.all(Array.from({ length: REQUESTS }, increment));
    await eventually(async () => (await (await fetch(url)).json()) === 1 + REQUESTS, { what: 'all requests' });
    network.resume();

    expect(new Set(await results)).toEqual(new Set(Array.from({ length: REQUESTS }, (_none, at) => 2 + at)));
    expect((await cluster.client('home').get(date, STRONG))?.value).toBe(1 + REQUESTS);
  });
});

describe('behind nginx with TLS and HTTP/2', () => {
  /** nginx ends a connection after 1,000 requests, in HTTP/2 with `GOAWAY`. */
  const CALLS = 4_200;

  it.each([
    { how: 'with default options', hasCa: false, replacesFetch: false },
    { how: 'with the option ca', hasCa: true, replacesFetch: false },
    { how: 'through a replaced global fetch', hasCa: false, replacesFetch: true },
  ])('each increment succeeds and counts once, $how', async ({ how: key, hasCa, replacesFetch }) => {
    const port = await freeBasePort(1);
    await using _proxy = await startProxy(nginxWithHttp2(port, certificate), [cluster.place('home').http]);
    expect(await negotiatedProtocol(port)).toBe('h2');
    const options = { endpoint: `https://127.0.0.1:${port}`, ...(hasCa && { ca }) };
    const { fetches, ...outcome } = await application.run<{ fetches: number }>(
      process.execPath,
      ['increments.mjs', JSON.stringify({ options, key, calls: CALLS, replacesFetch })],
      hasCa ? {} : { NODE_EXTRA_CA_CERTS: caFile },
    );
    expect(outcome).toEqual({ distinctSums: CALLS, errors: [] });
    expect((await cluster.client('home').get(key))?.value).toBe(CALLS);
    if (replacesFetch) expect(fetches).toBeGreaterThanOrEqual(CALLS);
  });

  async function negotiatedProtocol(port: number): Promise<unknown> {
    const socket = connect({ host: '127.0.0.1', port, ca, ALPNProtocols: ['h2', 'http/1.1'] });
    await once(socket, 'secureConnect');
    socket.end();
    return socket.alpnProtocol;
  }
});

describe('Jest', () => {
  it.each([
    { scheme: 'http', closes: false },
    { scheme: 'http', closes: true },
    { scheme: 'https', closes: false },
    { scheme: 'https', closes: true },
  ])('detects no leak and exits, over $scheme, with close(): $closes', async ({ scheme, closes }) => {
    const options = { endpoint: endpoint.replace('http', scheme), ...(scheme === 'https' && { ca }) };
    const report = await application.jest('leaks.jest.js', { SETUP: JSON.stringify({ options, closes }) }, [
      '--detectLeaks',
    ]);
    expect(report).toMatchObject({ success: true, numPassedTests: 1 });
  });

  it('lets a stub of `fetch` get the requests', async () => {
    const report = await application.jest('stubbed.jest.js', { ENDPOINT: endpoint });
    expect(report).toMatchObject({ success: true, numPassedTests: 1 });
  });

  it('completes calls under fake timers', async () => {
    const report = await application.jest('fake-timers.jest.js', { ENDPOINT: endpoint });
    expect(report).toMatchObject({ success: true, numPassedTests: 4 });
  });
});

// Bun's `fetch` has 256 requests in flight per process. If they all wait for the node that hangs, no read reaches the other one.
it.each(['node', 'bun@1.5.0'])('a burst of reads in %s fails over from a node that hangs', async (runtime) => {
  using network = await Network.before([endpoint, endpoint], {});
  const setup = { endpoints: network.endpoints, control: network.control, calls: 300 };
  const program = runtime === 'node' ? process.execPath : npmProgram(runtime);
  expect(await application.run(program, ['burst.mjs', JSON.stringify(setup)])).toEqual({ served: 300, errors: [] });
  expect(network.heldRequests).toBeGreaterThan(0);
});
