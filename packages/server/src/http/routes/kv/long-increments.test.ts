import { beforeAll, describe, expect, it } from 'vitest';
import { JSON_HEADERS, type Opened, openHttp } from '../../http.testing.ts';

/** The region has two stores and one replica, so the node holds some of these keys, and forwards the others. */
const KEYS = ['a', 'b', 'c', 'd', 'e', 'f'];

let opened: Opened;
const send = (method: string, url: string, payload: string) =>
  opened.call(method, url, { headers: JSON_HEADERS, payload });

beforeAll(async () => {
  opened = await openHttp({ cluster: { regions: { us: 2 } } });
  for (const mode of ['eventual', 'strong'])
    await send('PUT', `/namespaces/${mode}`, JSON.stringify({ mode, placement: { us: 1 } }));
  await opened.node.onCluster((cluster) => cluster.settle());
});

const operations = (key: string, step: string) =>
  `{"operations":[{"op":"increment","key":"${key}","increment":${step}}]}`;
const WAYS = {
  PATCH: async (at: string, key: string, step: string) =>
    (await send('PATCH', `${at}/kv/${key}`, `{"increment":${step}}`)).statusCode,
  batch: async (at: string, key: string, step: string) =>
    (await send('POST', `${at}/kv/batch`, operations(key, step))).json().results[0].status,
  transaction: async (at: string, key: string, step: string) =>
    (await send('POST', `${at}/transaction`, operations(key, step))).statusCode,
};

describe.each([
  ['eventual', 'PATCH'],
  ['eventual', 'batch'],
  ['strong', 'PATCH'],
  ['strong', 'batch'],
  ['strong', 'transaction'],
] as const)('an increment by a long number (%s, %s)', (mode, way) => {
  const at = `/namespaces/${mode}`;

  it.each([
    ['is rounded', '0.000100000000000000004792173602385929598312941379845142364501953125', 200, 500.0001],
    ['may end in zeros', `2.${'0'.repeat(80)}`, 200, 502],
    ['is rejected if it is too large', '9'.repeat(65), 412, 500],
  ])('%s, whichever node holds the key', async (_name, step, status, sum) => {
    for (const key of KEYS)
      for (const wrap of [
        (number: number | string) => `${number}`,
        (number: number | string) => `{"field":${number}}`,
      ]) {
        await send('PUT', `${at}/kv/${key}`, `{"value":${wrap(500)}}`);
        expect(await WAYS[way](at, key, wrap(step))).toBe(status);
        expect((await opened.call('GET', `${at}/kv/${key}`)).json().value).toEqual(JSON.parse(wrap(sum)));
      }
  });
});
