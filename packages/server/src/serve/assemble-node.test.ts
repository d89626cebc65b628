import { once } from 'node:events';
import { get, type IncomingMessage } from 'node:http';
import { text } from 'node:stream/consumers';
import { pino } from 'pino';
import { expect, it, onTestFinished } from 'vitest';
import { allChanges } from '../../../../test/conformance/store/moves.ts';
import { freeBasePort } from '../../../../test/support/free-ports.ts';
import { RespClient } from '../../../../test/support/redis/resp-client.ts';
import { withStore } from '../adapters/leveldb/embedded-store.testing.ts';
import { sha256 } from '../adapters/system/sha256.ts';
import { assembleNode } from './assemble-node.ts';
import { clusterWith, settingsWith } from './serve.testing.ts';

const TOKEN = 'a-token-that-is-long-enough-for-a-test';
const ORIGIN = 'https://shop.example';

/** Unlike `startNode`, this leaves the heap of the process as it is. */
async function start(sections: object, flags: object) {
  const port = await freeBasePort(3);
  const [address, peer, redisListen] = [0, 1, 2].map((at) => `127.0.0.1:${port + at}`);
  const { clusterFile, nodeEntry } = clusterWith(sections, [{ http: address, peer }]);
  await withStore(nodeEntry.store, allChanges);
  const { meridian, http, redis } = await assembleNode({
    clusterFile,
    nodeEntry,
    regionEntry: clusterFile.regions[0]!,
    nodeName: nodeEntry.name,
    secrets: [new Uint8Array(32)],
    settings: settingsWith({ redisListen, queueMsMax: '0', ...flags }),
    version: '1.0.0',
    log: pino({ level: 'silent' }),
    spans: undefined,
    onStoreCorrupt() {},
    onStoreLeftOpen() {},
  });
  onTestFinished(() => Promise.all([http.stop(0), redis?.stop(0)]).then(() => meridian.stop()));
  await meridian.start();
  await Promise.all([http.listen('127.0.0.1', port), redis?.listen()]);
  const ask = async (path: string, more: object = {}) => {
    const headers = { authorization: `Bearer ${TOKEN}`, ...more };
    const [response] = (await once(get(`http://${address}${path}`, { headers }), 'response')) as [IncomingMessage];
    return { status: response.statusCode, headers: response.headers, body: await text(response) };
  };
  return { ask, redis: new RespClient(port + 2) };
}

it('both front ends of a node follow its cluster file and its settings', async () => {
  const access = { tokens: [{ name: 'ops', sha256: sha256(TOKEN), roles: ['admin'] }] };
  const flags = {
    allowedHosts: 'kv.example',
    corsOrigins: ORIGIN,
    console: 'off',
    queryOverrides: 'off',
    valueBytesMax: '1KiB',
  };
  const { ask, redis } = await start({ access }, flags);

  expect(await redis.send('GET a')).toMatch(/^-NOAUTH/);
  await redis.send(`AUTH ${TOKEN}`);
  await expect.poll(() => redis.send(`SET a ${'x'.repeat(1_024)}`)).toBe('+OK');
  await redis.send('ZADD a 1 b');
  const { body: metrics } = await ask('/metrics');
  expect(metrics).toMatch(/^meridian_redis_connections\{.*\} 1$/m);
  expect(metrics).toMatch(/^meridian_redis_refused_total\{.*zadd.*\} 1$/im);
  expect(await redis.send(`SET a ${'x'.repeat(1_025)}`)).toMatch(/^-/);

  expect((await ask('/kv/a', { authorization: 'Bearer wrong' })).status).toBe(401);
  expect((await ask('/kv/a', { host: 'other.example' })).status).toBe(403);
  const allowed = await ask('/kv/a', { host: 'kv.example', origin: ORIGIN });
  expect(allowed).toMatchObject({ status: 200, headers: { 'access-control-allow-origin': ORIGIN } });
  expect((await ask('/kv/-?key=a')).status).toBe(400);
  for (const path of ['/console/', '/admin/wan']) expect((await ask(path)).status, path).toBe(404);
});
