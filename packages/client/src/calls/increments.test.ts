import { beforeEach, describe, expect, expectTypeOf, it } from 'vitest';
import { inUsualForm } from '../../../../test/support/usual-form.ts';
import { MeridianClient } from '../client.ts';

interface Sent {
  readonly method: string;
  readonly path: string;
  readonly headers: Headers;
  readonly body: string;
}

let sent: Sent[];
/** The text of the next response. */
let response: string;
let status: number;
/** The response to a read, if it differs. */
let responseOfRead: string | undefined;
const client = new MeridianClient({
  endpoint: 'http://a',
  fetch: inUsualForm(async (input, init = {}) => {
    const { pathname, search } = new URL(input as string);
    const path = pathname + search;
    sent.push({ method: String(init.method), path, headers: new Headers(init.headers), body: init.body as string });
    return new Response((init.method === 'GET' && responseOfRead) || response, {
      status,
      headers: { 'meridian-region': 'us-east' },
    });
  }),
});
const bodies = () => sent.map(({ body }) => body);

beforeEach(() => {
  sent = [];
  response = '{"key":"k","value":1}';
  responseOfRead = undefined;
  status = 200;
});

describe('increment', () => {
  it('adds 1, or another whole number, within bounds', async () => {
    await client.increment('k');
    await client.increment('a/b', -2, { min: 0, max: 9, ttlSeconds: 60, idempotencyKey: 'order 7' });
    await client.increment('k', 10n, { ttl: null });
    expect(bodies()).toEqual([
      '{"increment":1}',
      '{"increment":-2,"min":0,"max":9,"ttl":60}',
      '{"increment":10,"ttl":null}',
    ]);
    expect(sent[1]).toMatchObject({ method: 'PATCH', path: '/kv/a/b' });
    expect(sent.map(({ headers }) => headers.get('idempotency-key'))).toEqual([null, 'order 7', null]);
  });

  it.each([
    ['0', 0],
    ['-7', -7],
    ['-0.25', -0.25],
    ['9007199254740991', Number.MAX_SAFE_INTEGER],
    ['9007199254740993', 9007199254740993n],
    ['-12345678901234567890', -12345678901234567890n],
  ])('returns %s exactly', async (digits, sum) => {
    response = `{"key":"\\",\\"value\\":5,","value":${digits},"context":"c"}`;
    expect(await client.increment('",\\"value":5,')).toBe(sum);
  });

  it('rejects a response without a number, which no node sends', async () => {
    response = '{}';
    await expect(client.increment('k')).rejects.toMatchObject({ code: 'NOT_MERIDIAN' });
  });

  it('rejects what JSON cannot hold, before it is sent', async () => {
    await expect(client.increment('k', Number.NaN)).rejects.toMatchObject({ code: 'INVALID_BODY' });
    expect(sent).toEqual([]);
  });
});

describe('increment of fields', () => {
  it('returns the sums in the form of the steps', async () => {
    interface Steps {
      items: { tea: number };
      bytes: bigint;
    }
    const steps: Steps = { items: { tea: 2 }, bytes: 1n };
    response = '{"key":"k","value":{"bytes":9007199254740993,"items":{"tea":2.5}},"context":"c"}';
    const sums = await client.increment('k', steps, { ttlSeconds: 60 });
    expectTypeOf(sums).toEqualTypeOf<{ items: { tea: number }; bytes: number | bigint }>();
    expect(sums).toEqual({ items: { tea: 2.5 }, bytes: 9007199254740993n });
    expect(bodies()).toEqual(['{"increment":{"items":{"tea":2},"bytes":1},"ttl":60}']);
  });

  it('takes only numbers, and no bounds', () => {
    // @ts-expect-error A step is a number.
    void (() => client.increment('k', { items: { tea: '2' } }));
    // @ts-expect-error Only a key that is a number has bounds.
    void (() => client.increment('k', { tea: 2 }, { min: 0 }));
    expectTypeOf((word: string) => client.increment('k', { [word]: 1 })).returns.resolves.toExtend<
      Record<string, number>
    >();
  });

  it('counts words that are also names of options', async () => {
    response = '{"value":{"max":1,"namespace":1,"value":1,"ttlSeconds":1}}';
    expect(await client.increment('k', { max: 1, namespace: 1, value: 1 })).toEqual({ max: 1, namespace: 1, value: 1 });
    expect(await client.increment('k', { ttlSeconds: 1 }, {})).toEqual({ ttlSeconds: 1 });
  });

  it('reads the sums if the response to a repeated request lacks them', async () => {
    response = '{"key":"k","context":"c"}';
    responseOfRead = '{"key":"k","value":{"tea":"7","other":"x"}}';
    expect(await client.increment('k', { tea: 2, gone: 1 }, { idempotencyKey: 'once' })).toEqual({ tea: 7, gone: 0 });
    expect(sent.map(({ method }) => method)).toEqual(['PATCH', 'GET']);
  });
});

describe('touch and merge', () => {
  it('let a merge create a key and set its TTL', async () => {
    status = 201;
    expect(await client.merge('k', { a: 1 }, { create: true, ttlSeconds: 60 })).toMatchObject({ isNew: true });
    await client.merge('k', { a: 1 }, { create: false, ttl: null });
    expect(bodies()).toEqual(['{"merge":{"a":1},"create":true,"ttl":60}', '{"merge":{"a":1},"ttl":null}']);
  });

  it('send the change alone', async () => {
    response = '{"key":"k","expiresAt":"2026-11-23T03:00:00.000Z"}';
    expect(await client.touch('k', 1_800)).toMatchObject({ isNew: false, expiresAt: '2026-11-23T03:00:00.000Z' });
    await client.touch('k', null);
    await client.merge('k', { paid: true, note: null, left: undefined, id: 12345678901234567890n });
    expect(bodies()).toEqual([
      '{"ttl":1800}',
      '{"ttl":null}',
      '{"merge":{"paid":true,"note":null,"id":12345678901234567890}}',
    ]);
  });

  it('tell whether there was a value', async () => {
    status = 404;
    response = '{"code":"KEY_NOT_FOUND"}';
    expect(await client.touch('k', 60)).toBeUndefined();
    await expect(client.merge('k', {})).rejects.toMatchObject({ code: 'KEY_NOT_FOUND' });
  });

  it('give integers their digits back that were rounded when the key was read', async () => {
    response = '{"key":"order","value":{"id":12345678901234567891},"context":"c"}';
    const order = await client.get<{ id: number }>('order');
    await client.merge('order', { paidFor: order?.value.id });
    expect(sent[1]?.body).toBe('{"merge":{"paidFor":12345678901234567891}}');
  });
});

it('a batch takes the same changes', async () => {
  response = '{"results":[]}';
  await client.batch([
    { op: 'increment', key: 'n' },
    { op: 'increment', key: 'n', increment: -2n, min: 0, ttlSeconds: 60 },
    { op: 'touch', key: 'n', ttl: null },
    { op: 'merge', key: 'o', merge: { id: 12345678901234567890n } },
  ]);
  expect(bodies()).toEqual([
    '{"operations":[{"op":"increment","key":"n"},{"op":"increment","key":"n","increment":-2,"min":0,"ttl":60},{"op":"touch","key":"n","ttl":null},{"op":"merge","key":"o","merge":{"id":12345678901234567890}}]}',
  ]);
});

it('a batch takes the options of a merge, and steps for fields', async () => {
  response = '{"results":[]}';
  await client.batch([
    { op: 'merge', key: 'o', merge: {}, create: true, ttlSeconds: 60 },
    { op: 'increment', key: 'o', increment: { a: 2n } },
  ]);
  expect(JSON.parse(sent[0]?.body ?? '').operations).toEqual([
    { op: 'merge', key: 'o', merge: {}, create: true, ttl: 60 },
    { op: 'increment', key: 'o', increment: { a: 2 } },
  ]);
});

describe('deletePrefix', () => {
  it('goes on until nothing is left, and tells how far it is', async () => {
    const responses = ['{"deleted":1000,"more":true}', '{"deleted":7,"more":false}'];
    const done: number[] = [];
    response = responses[0] as string;
    const onProgress = (deleted: number) => {
      done.push(deleted);
      response = responses[1] as string;
    };
    expect(await client.deletePrefix('cart:7&', { onProgress })).toBe(1_007);
    expect(done).toEqual([1_000]);
    const path = '/kv/?prefix=cart%3A7%26&limit=1000';
    expect(sent.map((one) => [one.method, one.path])).toEqual([
      ['DELETE', path],
      ['DELETE', path],
    ]);
  });

  it('counts before', async () => {
    response = '{"deleted":20,"more":false}';
    expect(await client.deletePrefix('cart:', { dryRun: true })).toBe(20);
    expect(sent.map(({ path }) => path)).toEqual(['/kv/?prefix=cart%3A&limit=1000&dryRun=true']);
  });

  it('counts many keys in pages, so that no request takes long', async () => {
    response = '{"deleted":1000,"more":true}';
    responseOfRead = JSON.stringify({ items: Array.from({ length: 1_001 }, (_none, at) => ({ key: `cart:${at}` })) });
    expect(await client.deletePrefix('cart:', { dryRun: true })).toBe(1_001);
    expect(sent.map(({ method }) => method)).toEqual(['DELETE', 'GET']);
    expect(sent[1]?.path).toContain('prefix=cart%3A&values=false');
  });
});
