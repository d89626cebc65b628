import { gzipSync } from 'node:zlib';
import { expect } from 'vitest';
import { get, JSON_BODY, post, put, send } from '../requests.ts';

/** What was new in this release. */

const TEXT = expect.stringMatching(/./) as string;
const LIST = expect.any(Array) as unknown[];

const patch = (url: string, change: object, headers = {}) =>
  send('PATCH', url, { ...JSON_BODY, ...headers }, JSON.stringify(change));

export const HTTP_PROGRAM: Readonly<Record<string, (url: string) => Promise<void>>> = {
  'changes values in place': async (url) => {
    expect(await patch(`${url}/kv/views`, { increment: 2, ttl: 3_600 })).toMatchObject({
      status: 201,
      body: { value: 2, expiresAt: TEXT },
    });
    expect(await patch(`${url}/kv/views`, { increment: -5 })).toMatchObject({ status: 200, body: { value: -3 } });
    expect((await patch(`${url}/kv/views`, { ttl: null })).status).toBe(200);
    expect((await get(`${url}/kv/views`)).body).toMatchObject({ value: -3, expiresAt: null, conflict: false });

    const order = `${url}/kv/open-order`;
    expect((await patch(order, { ttl: 60 })).body.code).toBe('KEY_NOT_FOUND');
    await put(order, { value: { items: 1, note: 'fragile' } });
    expect((await patch(order, { merge: { paid: true } })).status).toBe(200);
    await send('PATCH', order, { 'Content-Type': 'application/merge-patch+json' }, '{"note":null}');
    expect((await get(order)).body.value).toEqual({ items: 1, paid: true });
    expect(await patch(order, { increment: 1 })).toMatchObject({ status: 409, body: { code: 'WRONG_TYPE' } });

    const operations = [
      { op: 'increment', key: 'views' },
      { op: 'touch', key: 'views', ttl: 60 },
      { op: 'merge', key: 'open-order', merge: { items: 2 } },
    ];
    expect((await post(`${url}/kv/batch`, { operations })).body.results).toMatchObject([
      { status: 200, value: -2 },
      { status: 200 },
      { status: 200 },
    ]);
  },

  'counts within bounds, and only once': async (url) => {
    await put(`${url}/namespaces/tickets`, { mode: 'strong' });
    const left = `${url}/namespaces/tickets/kv/left`;
    expect((await put(left, { value: 1 })).body.version).toBe(1);
    for (let tries = 0; tries < 2; tries++) {
      const sold = await patch(left, { increment: -1, min: 0 }, { 'Idempotency-Key': 'sale-1' });
      expect(sold.body).toMatchObject({ value: 0, version: 2 });
    }
    expect((await patch(left, { increment: -1, min: 0 })).body.code).toBe('CONDITION_FAILED');
    expect((await patch(`${url}/kv/left`, { increment: 1, max: 1 })).body.code).toBe(
      'CONDITION_NEEDS_STRONG_NAMESPACE',
    );
  },

  'reads without waiting for other regions': async (url) => {
    const switches = `${url}/namespaces/switches`;
    expect((await put(switches, { mode: 'strong', localReads: ['us-east'] })).body.localReads).toEqual(['us-east']);
    await put(`${switches}/kv/dark`, { value: true });
    const receipt = async () =>
      JSON.parse((await get(`${switches}/kv/dark`, { 'Meridian-Receipt': '1' })).headers.get('meridian-receipt') ?? '');
    await expect.poll(receipt).toMatchObject({ isByLease: true, rounds: 0 });

    await put(`${url}/kv/recent`, { value: 1 });
    expect((await get(`${url}/kv/recent?max-staleness=5s`)).body.value).toBe(1);
    expect((await get(`${url}/kv/recent`, { 'Meridian-Max-Staleness': '5s' })).body.value).toBe(1);
  },

  'lists backwards, and deletes by prefix': async (url) => {
    for (const day of [1, 2, 3]) await put(`${url}/kv/day:${day}`, { value: day });
    const { body } = await get(`${url}/kv/?prefix=day:&reverse=true&limit=2`);
    expect(body).toMatchObject({ items: [{ key: 'day:3' }, { key: 'day:2' }], cursor: TEXT });
    const remove = async (query: string) => (await send('DELETE', `${url}/kv/?prefix=day:${query}`)).body;
    expect(await remove('&dryRun=true')).toMatchObject({ deleted: 3 });
    expect(await remove('&limit=1')).toMatchObject({ deleted: 1, more: true });
    expect(await remove('')).toMatchObject({ deleted: 2, more: false });
  },

  'sends and takes compressed bodies': async (url) => {
    const value = 'lorem ipsum '.repeat(5_000);
    const headers = { ...JSON_BODY, 'Content-Encoding': 'gzip' };
    expect((await send('PUT', `${url}/kv/essay`, headers, gzipSync(JSON.stringify({ value })))).status).toBe(201);
    for (const coding of ['zstd', 'gzip', 'identity'])
      expect((await get(`${url}/kv/essay`, { 'Accept-Encoding': coding })).body.value).toBe(value);
  },

  'watches the cluster': async (url) => {
    expect((await get(`${url}/health/cluster`)).status).toBe(200);
    expect((await get(`${url}/admin/requests`)).body).toMatchObject({ requests: LIST });
    expect((await get(`${url}/admin/grants`)).body).toMatchObject({ grants: LIST });
    expect((await get(`${url}/admin/backups`)).body).toMatchObject({ stores: LIST });
    expect((await get(`${url}/console/`)).headers.get('content-type')).toMatch(/^text\/html/);
  },
};
