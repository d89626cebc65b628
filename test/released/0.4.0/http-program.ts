import { expect } from 'vitest';
import { get, JSON_BODY, post, put, send } from '../requests.ts';

/** What was new in this release. */

const patch = (url: string, change: object) => send('PATCH', url, JSON_BODY, JSON.stringify(change));

export const HTTP_PROGRAM: Readonly<Record<string, (url: string) => Promise<void>>> = {
  'creates a key by a merge, and counts in its fields': async (url) => {
    const tab = `${url}/kv/tab`;
    expect((await patch(tab, { merge: { table: 4 }, create: true, ttl: 3_600 })).status).toBe(201);
    expect((await patch(tab, { increment: { drinks: { tea: 2 }, total: 7.5 } })).status).toBe(200);
    expect((await get(tab)).body.value).toEqual({ table: 4, drinks: { tea: 2 }, total: 7.5 });
  },

  'applies a transaction wholly, and only once': async (url) => {
    const shop = `${url}/namespaces/lamps`;
    await put(shop, { mode: 'strong' });
    await put(`${shop}/kv/stock`, { value: 1 });
    const order = (name: string) => {
      const operations = [
        { op: 'put', key: name, value: { item: 'lamp' }, ifNoneMatch: '*' },
        { op: 'increment', key: 'stock', increment: -1, min: 0 },
      ];
      return post(`${shop}/transaction`, { operations }, { 'Idempotency-Key': name });
    };
    const results = [{ status: 201 }, { status: 200, value: 0 }];
    expect(await order('first')).toMatchObject({ status: 200, body: { results } });
    expect(await order('first')).toMatchObject({ status: 200, body: { results, repeated: true } });
    expect(await order('second')).toMatchObject({
      status: 412,
      body: { code: 'CONDITION_FAILED', failed: { index: 1, key: 'stock', reason: 'out-of-bounds' } },
    });
    expect((await get(`${shop}/kv/second`)).status).toBe(404);
  },

  'waits for a value, and for its change': async (url) => {
    const result = `${url}/kv/awaited`;
    const [first] = await Promise.all([get(`${result}?wait=30s`), put(result, { value: 1 })]);
    expect(first.body.value).toBe(1);
    const known = { 'If-None-Match': first.headers.get('etag') as string };
    const [second] = await Promise.all([get(`${result}?wait=30s`, known), put(result, { value: 2 })]);
    expect(second.body.value).toBe(2);
  },

  'reads server-sent events': async (url) => {
    await put(`${url}/kv/news:1`, { value: 'hello' });
    const { headers, body } = await fetch(`${url}/watch?prefix=news:`);
    expect(headers.get('content-type')).toContain('text/event-stream');
    let text = '';
    for await (const chunk of body as ReadableStream<Uint8Array>) {
      text += Buffer.from(chunk).toString();
      if (text.includes('event: ready\n')) break;
    }
    expect(text.match(/(?<=^event: )(?:reset|put|ready)$/gm)).toEqual(['reset', 'put', 'ready']);
    const events = text.match(/(?<=^data: ).*(?=\n)/gm)?.map((data) => JSON.parse(data) as unknown);
    expect(events).toContainEqual(expect.objectContaining({ key: 'news:1', value: 'hello' }));
  },
};
