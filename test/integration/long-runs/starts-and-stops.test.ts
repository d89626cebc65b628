// @module-tag release/operations

import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { openSync } from 'node:fs';
import { createServer, type Server, type Socket } from 'node:net';
import { fileURLToPath } from 'node:url';
import { afterEach, describe, expect, it } from 'vitest';
import { type Cluster, newCluster } from '../../support/cluster.ts';
import { eventually } from '../../support/eventually.ts';
import { ask } from '../../support/http.ts';
import { storeIn } from '../../support/postgres/databases.ts';
import { PostgresServer } from '../../support/postgres/postgres.ts';
import { PostgresProxy } from '../../support/postgres/postgres-proxy.ts';
import { requireLinux } from '../../support/requirements.ts';

const STOP_TIMEOUT_MS = 300;
/**
 * The time limit of statements. Longer than `STOP_MS_MAX`, so that a node that waits for its database fails the test.
 */
const STATEMENT_TIMEOUT_MS = 300_000;
const STOP_MS_MAX = 60_000;

const EXECUTABLE = fileURLToPath(new URL('../../../bin/meridian', import.meta.url));

let cluster: Cluster | undefined;

afterEach(async () => {
  await cluster?.remove();
  cluster = undefined;
});

describe('a start that cannot succeed', () => {
  it("ends with one line if the file with the cache's password is missing", async () => {
    const databases = await PostgresServer.start();
    try {
      const store = storeIn(databases, 'eu');
      const cache = 'redis://127.0.0.1:1/0?password_file=/no/such/file';
      cluster = await newCluster({ 'eu-central': [{ name: 'eu-1', store, cache }] });
      const node = cluster.spawn('eu-1');
      await node.waitFor('what is wrong', () => node.stderr.length > 0);
      expect(await node.ended).toEqual({ code: 2, signal: null });
      expect(node.stderr).toEqual(['meridian: cache: the password file /no/such/file cannot be read (ENOENT)']);
    } finally {
      await databases.remove();
    }
  });
});

describe('a node that is stopped during its start', () => {
  let mute: Server | undefined;
  const taken = new Set<Socket>();

  afterEach(async () => {
    for (const socket of taken) socket.destroy();
    await new Promise((done) => mute?.close(done));
  });

  it('ends within its time limit, although its database does not respond', async () => {
    mute = createServer((socket) => taken.add(socket.on('error', () => undefined)));
    await new Promise<void>((done) => mute?.listen(0, '127.0.0.1', done));
    const { port } = mute.address() as { port: number };
    const store = `postgres://meridian@127.0.0.1:${port}/meridian`;
    cluster = await newCluster({ 'eu-central': [{ name: 'eu-1', store }] });
    const node = cluster.spawn('eu-1', { args: ['--stop-timeout-ms', String(STOP_TIMEOUT_MS)] });
    await eventually(async () => taken.size > 0, { what: 'a connection to the database', everyMs: 10 });
    // SIGHUP is no stop signal.
    node.signal('SIGHUP');
    await new Promise((done) => setTimeout(done, STOP_TIMEOUT_MS + 500));
    expect(node.stderr).toEqual([]);
    expect(await node.stop()).toEqual({ code: 0, signal: null });
    expect(node.stderr).toEqual([
      `meridian: stopped while starting: the start did not finish within ${STOP_TIMEOUT_MS} ms of the stop signal`,
    ]);
  });
});

describe('a node whose database stops responding', () => {
  it('stops, logs that its store is left open, and loses no acknowledged write', async () => {
    const databases = await PostgresServer.start();
    const proxy = await PostgresProxy.start(databases.port);
    try {
      const store = `${storeIn(databases, 'eu', proxy.port)}&statement_timeout=${STATEMENT_TIMEOUT_MS}`;
      cluster = await newCluster({ 'eu-central': [{ name: 'eu-1', store }] });
      const args = ['--stop-timeout-ms', String(STOP_TIMEOUT_MS)];
      const node = await cluster.start('eu-1', { args });
      const put = (key: string, headers = {}) =>
        ask(`${cluster?.url('eu-1')}/kv/${key}`, { method: 'PUT', body: { value: key }, headers });
      expect((await put('before')).status).toBe(201);
      proxy.onNextCommit('frozen');
      expect((await put('frozen', { 'meridian-timeout': '500' })).status).toBe(504);
      const toldMs = performance.now();
      expect(await node.stop()).toEqual({ code: 1, signal: null });
      expect(performance.now() - toldMs).toBeLessThan(STOP_MS_MAX);
      expect(node.events('stopped')).toEqual([]);
      expect(
        node.events('the store did not close in time and is left open; acknowledged writes are on disk'),
      ).toHaveLength(1);
      await cluster.start('eu-1', { args });
      expect((await ask(`${cluster.url('eu-1')}/kv/before`)).body?.value).toBe('before');
    } finally {
      await proxy.close();
      await databases.remove();
    }
  });
});

describe('a node whose log is on a full disk', () => {
  it('serves without a log, and stops normally', async () => {
    requireLinux('/dev/full');
    cluster = await newCluster({ 'us-east': ['us-1'] });
    const url = cluster.url('us-1');
    const args = ['serve', '--cluster', cluster.file, '--node', 'us-1', '--stop-delay-ms', '0'];
    const child = spawn(EXECUTABLE, args, {
      stdio: ['ignore', openSync('/dev/full', 'w'), 'ignore'],
    });
    try {
      const isAlive = () => ask(`${url}/health/live`).then(({ status }) => status === 200);
      await eventually(isAlive, { what: 'a node that answers' });
      expect((await ask(`${url}/kv/key`, { method: 'PUT', body: { value: 1 } })).status).toBe(201);
      child.kill('SIGTERM');
      const [, signal] = (await once(child, 'exit', { signal: AbortSignal.timeout(STOP_MS_MAX) })) as unknown[];
      expect(signal).toBeNull();
    } finally {
      child.kill('SIGKILL');
    }
  });
});
