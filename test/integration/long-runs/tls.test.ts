// @module-tag release/operations

import { copyFileSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { MeridianClient } from '@meridian/client/client';
import { afterAll, beforeAll, expect, it } from 'vitest';
import { Authority, type Certificate } from '../../support/certificates.ts';
import { type Cluster, newCluster } from '../../support/cluster.ts';
import { eventually } from '../../support/eventually.ts';
import { runMeridian } from '../../support/meridian-process.ts';

/** Between writes. */
const PACE_MS = 50;
const NODES = ['us-1', 'eu-1', 'ap-1'];
const NAMES = [...NODES.map((node) => `DNS:${node}`), 'IP:127.0.0.1'].join(',');
let cluster: Cluster;
let authority: Authority;

beforeAll(async () => {
  cluster = await newCluster({ us: ['us-1'], eu: ['eu-1'], ap: ['ap-1'] });
  authority = new Authority(cluster.directory);
});
afterAll(() => cluster?.remove());

const path = (node: string, kind: 'pem' | 'key' | 'ca') => join(cluster.directory, `${node}.tls.${kind}`);
const caText = (...roots: readonly Authority[]) => roots.map((root) => readFileSync(root.rootCertificate)).join('');

function install(node: string, { certificate, key }: Certificate): void {
  copyFileSync(certificate, path(node, 'pem'));
  copyFileSync(key, path(node, 'key'));
}

/** Writes all the time, and keeps the errors. Each write may go on at another node. */
class Writer {
  client: MeridianClient;
  readonly failures: unknown[] = [];
  count = 0;
  #isOver = false;
  readonly #work: Promise<void>;

  constructor(client: MeridianClient) {
    this.client = client;
    this.#work = this.#run();
  }

  async #run(): Promise<void> {
    while (!this.#isOver) {
      const idempotencyKey = `write ${this.count}`;
      await this.client.put(`k${this.count}`, this.count, { idempotencyKey }).then(
        () => this.count++,
        (error: unknown) => this.failures.push(error),
      );
      await sleep(PACE_MS);
    }
  }

  async stop(): Promise<void> {
    this.#isOver = true;
    await this.#work;
  }
}

it('is turned on in a running cluster, and gets a new root, while clients write', async () => {
  const endpoints = (scheme: string) => NODES.map((node) => `${scheme}://${cluster.place(node).http}`);
  const client = (scheme: string, ca?: string) =>
    new MeridianClient({ endpoints: endpoints(scheme), namespace: 'orders', ca });
  const areConnected = (clientOf: (node: string) => MeridianClient) =>
    eventually(
      async () => {
        const healths = await Promise.all(
          NODES.map((node) =>
            clientOf(node)
              .health()
              .catch(() => undefined),
          ),
        );
        return healths.every(
          (health) => health?.peers.length === 2 && health.peers.every(({ reachable }) => reachable),
        );
      },
      { what: 'connected nodes' },
    );
  const restart = async (node: string, args: readonly string[]) => {
    await cluster.process(node).stop();
    const files = ['--tls-certificate-file', path(node, 'pem'), '--tls-key-file', path(node, 'key')];
    await cluster.start(node, { args: [...files, '--tls-ca-file', path(node, 'ca'), ...args] });
  };
  const secure = (ca: string) => (node: string) =>
    new MeridianClient({ endpoint: `https://${cluster.place(node).http}`, ca });

  await cluster.startAll();
  await cluster.client('us-1').putNamespace('orders', { mode: 'strong' });
  const writer = new Writer(client('http'));
  const first = authority.issue('first', NAMES);
  for (const node of NODES) {
    install(node, first);
    writeFileSync(path(node, 'ca'), caText(authority));
    await restart(node, ['--http-tls', 'accept', '--peer-tls', 'accept']);
    await areConnected((other) => cluster.client(other));
  }
  writer.client = client('https', caText(authority));
  for (const node of NODES) {
    await restart(node, ['--peer-tls', 'require']);
    await areConnected(secure(caText(authority)));
  }
  await expect(cluster.client('us-1').health()).rejects.toThrow('This port only accepts HTTPS');

  const next = new Authority(cluster.directory, 'next');
  const everywhere = async (change: (node: string) => void) => {
    const loads = (node: string) =>
      cluster.process(node).events('reloaded the TLS certificate files; new connections use them').length;
    const before = NODES.map(loads);
    NODES.forEach(change);
    const haveLoaded = () => NODES.every((node, at) => loads(node) > (before[at] as number));
    await eventually(async () => haveLoaded(), { what: 'loaded files' });
  };
  writer.client = client('https', caText(authority, next));
  await everywhere((node) => writeFileSync(path(node, 'ca'), caText(authority, next)));
  const second = next.issue('second', NAMES);
  await everywhere((node) => install(node, second));
  await everywhere((node) => writeFileSync(path(node, 'ca'), caText(next)));
  writer.client = client('https', caText(next));
  await restart('eu-1', ['--peer-tls', 'require']);
  await areConnected(secure(caText(next)));
  await writer.stop();

  expect(writer.failures).toEqual([]);
  expect(writer.count).toBeGreaterThan(100);
  const last = writer.count - 1;
  expect((await client('https', caText(next)).get(`k${last}`))?.value).toBe(last);
  const status = ['status', '--endpoint', `https://${cluster.place('us-1').http}`];
  const { directory } = cluster;
  expect(await runMeridian([...status, '--ca-file', path('us-1', 'ca')], { folder: directory })).toMatchObject({
    code: 0,
  });
  const untrusted = await runMeridian(status, { folder: directory });
  expect(untrusted).toMatchObject({ code: 5, stderr: [expect.stringContaining('--ca-file')] });
});

it('stops a node with wrong files before it opens a port, with one line', async () => {
  const one = await newCluster({ us: ['us-1'] });
  const other = new Authority(one.directory);
  const [certificate, key] = [other.issue('a').certificate, other.issue('b').key];
  const node = one.spawn('us-1', { args: ['--tls-certificate-file', certificate, '--tls-key-file', key] });
  expect(await node.ended).toMatchObject({ code: 2 });
  expect(node.stderr).toEqual([expect.stringContaining(`${key}: the key does not belong to the certificate of CN=a`)]);
  await one.remove();
});
