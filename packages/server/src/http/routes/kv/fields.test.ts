// @module-tag ci

import { COLLECTION_MEDIA } from '@meridian/core/base/media-types';
import { beforeAll, beforeEach, describe, expect, it } from 'vitest';
import { TWO_REGIONS } from '../../../node/simulated-node.testing.ts';
import { makeFieldConflict, makeOverruledRemoval } from '../../field-conflict.testing.ts';
import { JSON_HEADERS, type Opened, openHttp } from '../../http.testing.ts';

let opened: Opened;
beforeAll(async () => {
  opened = await openHttp();
});
beforeEach(() => opened.reset());

const MERGE_PATCH = { 'content-type': 'application/merge-patch+json' };

const patch = (url: string, payload: string, headers: Record<string, string> = {}) =>
  opened.call('PATCH', url, { headers: { ...JSON_HEADERS, ...headers }, payload });
const outcome = async (...sent: Parameters<typeof patch>) => {
  const response = await patch(...sent);
  return [response.statusCode, response.json().code ?? response.json().value];
};
const read = async (url: string) => (await opened.call('GET', url)).json();
const secondsLeft = async (url: string) => {
  const { expiresAt } = await read(url);
  return expiresAt && Math.round((Date.parse(expiresAt) - opened.node.nowMs) / 1_000);
};
const batch = async (operations: readonly object[], base = '/kv') =>
  (
    await opened.call('POST', `${base}/batch`, { headers: JSON_HEADERS, payload: JSON.stringify({ operations }) })
  ).json().results;

describe.each(['eventual', 'strong'])('in a namespace of mode %s', (mode) => {
  const base = '/namespaces/shop/kv';
  const cart = `${base}/cart`;
  beforeEach(() =>
    opened.call('PUT', '/namespaces/shop', { headers: JSON_HEADERS, payload: JSON.stringify({ mode }) }),
  );

  it('a merge creates a key only if it is asked to', async () => {
    expect(await outcome(cart, '{"merge":{"a":1},"ttl":60}')).toEqual([404, 'KEY_NOT_FOUND']);
    expect(await outcome(cart, '{"merge":{"a":1},"create":false}')).toEqual([404, 'KEY_NOT_FOUND']);
    expect(await outcome(cart, '{"merge":{"a":1,"b":null},"create":true}')).toEqual([201, undefined]);
    expect(await outcome(cart, '{"merge":{"c":2},"create":true}')).toEqual([200, undefined]);
    expect((await read(cart)).value).toEqual({ a: 1, c: 2 });
  });

  it('a merge sets the TTL that it names, and otherwise keeps it', async () => {
    await patch(cart, '{"merge":{"a":1},"create":true,"ttl":600}');
    await patch(cart, '{"merge":{"a":2}}');
    expect(await secondsLeft(cart)).toBe(600);
    await patch(cart, '{"merge":{"a":3},"ttl":60}');
    expect(await secondsLeft(cart)).toBe(60);
    await patch(cart, '{"merge":{},"ttl":null}');
    expect(await secondsLeft(cart)).toBeNull();
  });

  it('a merge patch takes its options from the query', async () => {
    expect(await outcome(`${cart}?create=true&ttl=60`, '{"create":1,"ttl":2}', MERGE_PATCH)).toEqual([201, undefined]);
    expect([(await read(cart)).value, await secondsLeft(cart)]).toEqual([{ create: 1, ttl: 2 }, 60]);
    await patch(`${cart}?ttl=null`, '{}', MERGE_PATCH);
    expect(await secondsLeft(cart)).toBeNull();
  });

  it('an increment counts in fields, returns their sums, and sets a TTL only at first', async () => {
    expect(await outcome(cart, '{"increment":{"items":{"thé":2,"jam":1}},"ttl":60}')).toEqual([
      201,
      { items: { thé: 2, jam: 1 } },
    ]);
    const again = '{"increment": {"items":{"thé":-0.5},"visits":1},"ttl":600,"create":true}';
    expect(await outcome(cart, again)).toEqual([200, { items: { thé: 1.5 }, visits: 1 }]);
    expect([(await read(cart)).value, await secondsLeft(cart)]).toEqual([
      { items: { thé: 1.5, jam: 1 }, visits: 1 },
      60,
    ]);
    expect(await outcome(cart, '{"increment":{"items":1}}')).toEqual([409, 'WRONG_TYPE']);
    expect(await outcome(cart, '{"increment":1}')).toEqual([409, 'WRONG_TYPE']);
  });

  it('an increment is exact to 17 decimal places, at the key and in a field', async () => {
    await patch(`${base}/n`, '{"increment":0.100000000000000004}');
    expect((await patch(`${base}/n`, '{"increment":0.2}')).payload).toContain('"value":0.3,');
    const step = '12345678901234567890.00000000000000001';
    expect((await patch(`${base}/n`, `{"increment":${step}}`)).payload).toContain(
      '"value":12345678901234567890.30000000000000001,',
    );
    expect((await patch(cart, `{"increment":{"n":${step}}}`)).payload).toContain(`"value":{"n":${step}},`);
  });

  it.each(['1e30', '1e400', '{"n":1e30}', '{"n":1e400}'])(
    'the step %s is beyond the limits, and writes nothing',
    async (step) => {
      const { status } = (await patch(cart, `{"increment":${step}}`)).json();
      expect(Math.floor(status / 100)).toBe(4);
      expect((await read(cart)).code).toBe('KEY_NOT_FOUND');
    },
  );

  it('a batch takes the same changes', async () => {
    const results = await batch(
      [
        { op: 'merge', key: 'cart', merge: { paid: false } },
        { op: 'merge', key: 'cart', merge: { paid: false }, create: true, ttl: 60 },
        { op: 'increment', key: 'cart', increment: { items: { tea: 2 } } },
        { op: 'increment', key: 'cart', increment: { items: { tea: '2' } } },
        { op: 'increment', key: 'n', increment: 0.25 },
        { op: 'get', key: 'cart' },
      ],
      base,
    );
    expect(results).toMatchObject([
      { status: 404 },
      { status: 201 },
      { status: 200, value: { items: { tea: 2 } } },
      { status: 400, detail: expect.stringContaining('"increment.items.tea"') },
      { status: 201, value: 0.25 },
      { status: 200, value: { paid: false, items: { tea: 2 } } },
    ]);
    expect(await secondsLeft(cart)).toBe(60);
  });

  it('a hash stays one when it is changed in place or written back', async () => {
    await opened.put(cart, { value: { name: 'Ada', visits: '1' }, contentType: COLLECTION_MEDIA.hash });
    expect(await outcome(cart, '{"merge":{"name":null,"town":"London"}}')).toEqual([200, undefined]);
    expect(await outcome(cart, '{"increment":{"visits":2}}')).toEqual([200, { visits: 3 }]);
    for (const merge of ['{"a":1}', '{"a":true}', '{"a":{"b":"c"}}'])
      expect(await outcome(cart, `{"merge":${merge}}`)).toEqual([409, 'WRONG_TYPE']);
    const hash = await read(cart);
    expect(hash.value).toEqual({ visits: '3', town: 'London' });
    expect((await opened.put(cart, { ...hash, value: { town: 'Paris' } })).statusCode).toBe(200);
    expect(await read(cart)).toEqual(
      expect.objectContaining({ value: { town: 'Paris' }, contentType: COLLECTION_MEDIA.hash, conflict: false }),
    );
  });

  it('a set takes only members that are true', async () => {
    await opened.put(cart, { value: { a: true, b: true }, contentType: COLLECTION_MEDIA.set });
    expect(await outcome(cart, '{"merge":{"a":null,"c":true}}')).toEqual([200, undefined]);
    for (const change of ['{"merge":{"d":"x"}}', '{"merge":{"d":false}}', '{"increment":{"d":1}}'])
      expect(await outcome(cart, change)).toEqual([409, 'WRONG_TYPE']);
    expect(await read(cart)).toEqual(
      expect.objectContaining({ value: { b: true, c: true }, contentType: COLLECTION_MEDIA.set }),
    );
  });
});

describe('the front end', () => {
  it('passes on a whole step as a number, and any other with its digits', async () => {
    for (const step of ['5', '5.0', '-5e2', '0.5', '9007199254740993', '1.00000000000000001', '1e-400'])
      await patch('/kv/n', `{"increment":${step}}`);
    const steps = opened.node.argumentsOf('keyValues.edit').map(([, , edit]) => (edit as { by: unknown }).by);
    expect(steps).toEqual([5, 5, -500, '0.5', '9007199254740993', '1.00000000000000001', '1e-400']);
  });

  it.each([
    ['{"increment":"1"}', '"increment" must be a number, not a string, or an object'],
    ['{"increment":null}', '"increment" must be a number, or an object'],
    ['{"increment":[1]}', '"increment" must be a number, or an object'],
    ['{"increment":{}}', '"increment" is an empty object.'],
    ['{"increment":{"a":1,"items":{}}}', '"increment.items" is an empty object.'],
    ['{"increment":{"items":{"tea":"2"}}}', '"increment.items.tea" must be a number, not a string.'],
    ['{"increment":{"tea":null}}', '"increment.tea" must be a number, not null.'],
    ['{"increment":{"tea":[1]}}', '"increment.tea" must be a number, not an array.'],
    ['{"increment":{"tea":1,"tea":2}}', '"increment" has the name "tea" twice'],
    ['{"increment":{"tea":1},"min":0}', '"min" and "max" apply only to a key whose value is a number, not to fields.'],
    ['{"increment":1,"create":false}', 'An "increment" always creates a key'],
    ['{"ttl":60,"create":true}', '"create" can only be used with a "merge".'],
    ['{"merge":{},"create":"yes"}', '"create" must be boolean'],
  ])('rejects %s, and says why', async (body, detail) => {
    expect((await patch('/kv/a', body)).json()).toMatchObject({
      code: 'INVALID_BODY',
      detail: expect.stringContaining(detail),
    });
    expect(opened.node.calls).toEqual([]);
  });

  it.each([
    ['hash', { a: '1', b: 1 }, 'A hash must be a JSON object of strings. Change "b".'],
    ['hash', 'text', 'A hash must be a JSON object of strings.'],
    ['set', { a: true, b: false }, 'A set must be a JSON object whose members are true. Change "b".'],
    ['set', ['a'], 'A set must be a JSON object whose members are true.'],
    ['set', {}, 'A set cannot be empty. Delete the key instead.'],
  ] as const)('rejects storing a %s with the value %j', async (kind, value, detail) => {
    const contentType = COLLECTION_MEDIA[kind];
    const base64 = Buffer.from(JSON.stringify(value)).toString('base64');
    for (const sent of [{ value }, { value: base64, encoding: 'base64' }])
      expect((await opened.put('/kv/a', { ...sent, contentType })).json()).toMatchObject({
        code: 'INVALID_BODY',
        detail,
      });
    expect(opened.node.calls).toEqual([]);
  });

  it('takes a large hash', async () => {
    const value = Object.fromEntries(
      Array.from({ length: 10_000 }, (_, at) => [`field ${at}`, 'x'.repeat(at ? 5 : 99_000)]),
    );
    expect((await opened.put('/kv/a', { value, contentType: COLLECTION_MEDIA.hash })).statusCode).toBe(201);
  });

  it('rejects more steps than an edit may have', async () => {
    const steps = Object.fromEntries(Array.from({ length: 10_001 }, (_, at) => [`field ${at}`, 1]));
    expect(await outcome('/kv/a', JSON.stringify({ increment: steps }))).toEqual([413, 'VALUE_TOO_LARGE']);
    expect(opened.node.calls).toEqual([]);
  });

  it('rejects a query that disagrees with the body', async () => {
    expect((await patch('/kv/a?ttl=1', '{"merge":{},"ttl":2}')).json()).toMatchObject({
      status: 400,
      parameter: 'ttl',
    });
    expect((await patch('/kv/a?create=true', '{"merge":{},"create":false}')).json()).toMatchObject({
      status: 400,
      parameter: 'create',
    });
    expect(opened.node.calls).toEqual([]);
  });
});

describe('a conflict in a field', () => {
  const both = { paid: true, note: 'soon' };
  beforeEach(async () => {
    await opened.reset({ regions: TWO_REGIONS });
    await makeFieldConflict(opened.node);
  });

  it('is named in reads, listings and batches, and each sibling is the whole object', async () => {
    const conflict = {
      value: { items: { thé: 3 }, ...both },
      conflict: true,
      conflicts: [['items', 'thé']],
      siblings: [{ value: { items: { thé: 3 }, ...both } }, { value: { items: { thé: 2 }, ...both } }],
    };
    expect(await read('/kv/cart')).toMatchObject(conflict);
    expect((await read('/kv/')).items).toMatchObject([conflict]);
    expect(await batch([{ op: 'get', key: 'cart' }])).toMatchObject([conflict]);
  });

  it('does not show the names of fields in a listing without values', async () => {
    const listed = await opened.call('GET', '/kv/?values=false');
    expect(listed.json().items).toMatchObject([{ conflict: true }]);
    expect(listed.payload).not.toContain('thé');
  });

  it('can be sent back whole, which keeps the other value', async () => {
    expect((await opened.put('/kv/cart', { ...(await read('/kv/cart')), value: { new: 1 } })).statusCode).toBe(200);
    expect(await batch([{ op: 'put', ...(await read('/kv/cart')), value: { new: 2 } }])).toMatchObject([
      { status: 200 },
    ]);
    const { siblings } = await read('/kv/cart');
    expect(siblings.map(({ value }: { value: unknown }) => value)).toEqual([
      { new: 2 },
      { items: { thé: 2 }, ...both },
    ]);
  });

  it('ends when one sibling is written with the context of the read', async () => {
    const { context, siblings } = await read('/kv/cart');
    await opened.put('/kv/cart', { value: siblings[1].value, context });
    expect(await read('/kv/cart')).toMatchObject({ value: { items: { thé: 2 }, ...both }, conflict: false });
  });

  it('ends when the field is set again', async () => {
    await patch('/kv/cart', '{"merge":{"items":{"thé":2}}}');
    const settled = await read('/kv/cart');
    expect([settled.value, settled.conflict, settled.conflicts]).toEqual([
      { items: { thé: 2 }, ...both },
      false,
      undefined,
    ]);
  });
});

describe('a removal that has lost', () => {
  beforeEach(async () => {
    await opened.reset({ regions: TWO_REGIONS });
    await makeOverruledRemoval(opened.node);
  });

  it('is named in reads, listings and batches, but not without values', async () => {
    const overruled = [{ path: ['rôle'], region: 'eu-central', time: expect.stringMatching(/Z$/) }];
    const user = { value: { rôle: 'admin' }, conflict: false, overruled };
    expect(await read('/kv/user')).toMatchObject(user);
    expect(await batch([{ op: 'get', key: 'user' }])).toMatchObject([user]);
    for (const more of ['reverse=true', 'consistency=quorum', 'consistency=strong'])
      expect((await read(`/kv/?conflicts=true&${more}`)).items).toMatchObject([user]);
    const bare = await opened.call('GET', '/kv/?conflicts=true&values=false');
    expect(bare.json().items).toMatchObject([{ key: 'user' }]);
    expect(bare.payload).not.toContain('rôle');
  });

  it.each(['alone', 'in a batch'])('is no longer listed once the response is sent back %s', async (way) => {
    const response = await read('/kv/user');
    await (way === 'alone' ? opened.put('/kv/user', response) : batch([{ op: 'put', ...response }]));
    expect(await read('/kv/?conflicts=true')).toEqual({ items: [] });
  });
});
