import { randomBytes, randomUUID } from 'node:crypto';
import { setTimeout as sleep } from 'node:timers/promises';
import { MeridianClient } from '@meridian/client/client';
import { RespClient } from '../../support/redis/resp-client.ts';
import { type Figure, figure } from '../figure.ts';
import { HttpClient } from '../http-client.ts';
import { type Demo, REGIONS, startDemo } from '../servers.ts';
import { STRONG_NAMESPACE } from '../workload.ts';
import type { Part } from './part.ts';

const OPERATIONS = 100;
/** Until the streams have carried chosen values, and transactions are resolved. */
const SETTLE_MS = 11_000;
/** So that no two operations share a message. */
const PAUSE_MS = 15;

type Operation = readonly [what: string, wantedBytes: number, send: (at: number) => Promise<unknown>];

const noise = (length: number): string => randomBytes(length).toString('base64').slice(0, length);

/** Counts the bytes that one operation sends between three regions after compression, beyond those of an idle cluster. */
export const bytesPart: Part = async ({ session, say }) => {
  // The delays matter: on a link without them, nodes spend bytes to save CPU time.
  const demo = await startDemo(session, true);
  const http = new HttpClient(1);
  const redis = new RespClient(demo.redisPort);
  try {
    const operations = await prepare(http, demo.url[REGIONS[0]], redis);
    await sleep(SETTLE_MS);
    const idle = await trafficOf(http, demo, async () => {});
    const figures: Figure[] = [];
    for (const [what, wantedBytes, send] of operations) {
      say(`bytes of ${what}`);
      const { bytes, ms } = await trafficOf(http, demo, send);
      const measured = (bytes - (idle.bytes / idle.ms) * ms) / OPERATIONS;
      const beside = { what: 'wanted', value: wantedBytes };
      figures.push(figure({ part: 'bytes', what, unit: 'bytes', measured, beside, target: { atMost: 1 } }));
    }
    return figures;
  } finally {
    redis.socket.destroy();
    http.close();
    await demo.stop();
  }
};

async function prepare(http: HttpClient, url: string, redis: RespClient): Promise<readonly Operation[]> {
  await http.json('PUT', `${url}/namespaces/${STRONG_NAMESPACE}`, { mode: 'strong' });
  const eventual = new MeridianClient({ endpoints: [url] });
  const strong = new MeridianClient({ endpoints: [url], namespace: STRONG_NAMESPACE });
  const count = () => strong.increment('counter', 1, { idempotencyKey: randomUUID() });
  const addMembers = (length: number) => redis.send(['SADD', 'set', ...Array.from({ length }, () => randomUUID())]);
  await strong.put('still', randomBytes(10_000));
  await eventual.put('object', Object.fromEntries(Array.from({ length: 1_000 }, (_none, at) => [`f${at}`, noise(90)])));
  for (let at = 0; at < 300; at++) await count();
  for (let at = 0; at < 5; at++) await addMembers(1_000);
  const putOf = (key: string) => ({ op: 'put', key, value: noise(1_000) }) as const;
  return [
    ['a put of 1 KB', 2_378, (at) => eventual.put(`put-${at}`, randomBytes(1_000))],
    ['a strong put of 1 KB', 3_000, (at) => strong.put(`put-${at}`, randomBytes(1_000))],
    ['a transaction of two such puts', 8_000, (at) => strong.transact([putOf(`a-${at}`), putOf(`b-${at}`)])],
    ['a strong read of an unchanged 10 KB', 1_000, () => strong.get('still')],
    ['a strong increment of a key with 300 idempotency keys', 2_000, count],
    ['one field of 100 KB', 5_000, (at) => http.json('PATCH', `${url}/kv/object`, { merge: { f1: at } })],
    ['the TTL of 100 KB', 5_000, (at) => http.json('PATCH', `${url}/kv/object`, { ttl: 1_000 + at })],
    ['one more member in a set of 5,000', 15_000, () => addMembers(1)],
  ];
}

async function trafficOf(http: HttpClient, demo: Demo, send: Operation[2]): Promise<{ bytes: number; ms: number }> {
  const [before, beganAtMs] = [await receivedBytes(http, demo), performance.now()];
  for (let at = 0; at < OPERATIONS; at++) {
    await send(at);
    await sleep(PAUSE_MS);
  }
  await sleep(SETTLE_MS);
  return { bytes: (await receivedBytes(http, demo)) - before, ms: performance.now() - beganAtMs };
}

async function receivedBytes(http: HttpClient, demo: Demo): Promise<number> {
  let bytes = 0;
  for (const region of REGIONS) {
    const { text } = await http.send('GET', `${demo.url[region]}/metrics`);
    const count = /^meridian_peer_received_bytes_total\S* (\S+)$/m.exec(text)?.[1];
    if (count === undefined) throw new Error(`${region} does not report the bytes that it has received.`);
    bytes += Number(count);
  }
  return bytes;
}
