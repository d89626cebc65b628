import { beforeAll, beforeEach, describe, expect, it } from 'vitest';
import { NEAREST_HOLDER, REPLICAS } from '../../../../../../test/shapes/shapes.ts';
import { THREE_REGIONS } from '../../../node/cluster.testing.ts';
import { JSON_HEADERS, type Opened, openHttp } from '../../http.testing.ts';

const DAY_SECONDS = 86_400;

let opened: Opened;
beforeAll(async () => {
  opened = await openHttp();
});
beforeEach(() => opened.reset());

const put = (url: string, body: unknown) =>
  opened.call('PUT', url, { headers: JSON_HEADERS, payload: typeof body === 'string' ? body : JSON.stringify(body) });

describe('/namespaces', () => {
  it('are created, changed, shown and dropped', async () => {
    const settings = {
      mode: 'eventual',
      conflict: 'lww',
      placement: { 'us-east': 1 },
      partitionBy: 'namespace',
      defaultTtl: 60,
      ledger: { keepSeconds: 100 },
      quotaBytes: 5_000,
    };
    const created = await put('/namespaces/shop', settings);
    expect([created.statusCode, created.json()]).toEqual([201, { name: 'shop', ...settings }]);
    expect((await put('/namespaces/shop', settings)).statusCode).toBe(200);
    expect((await opened.call('GET', '/namespaces/shop')).json()).toEqual({ name: 'shop', ...settings });
    expect(
      (await opened.call('GET', '/namespaces/')).json().namespaces.map((entry: { name: string }) => entry.name),
    ).toEqual(['default', 'shop']);
    expect((await opened.call('DELETE', '/namespaces/shop?confirm=shop')).statusCode).toBe(204);
    expect((await opened.call('GET', '/namespaces/shop')).json().code).toBe('NAMESPACE_NOT_FOUND');
    expect((await opened.call('DELETE', '/namespaces/unknown?confirm=unknown')).statusCode).toBe(404);
  });

  it('have defaults for missing fields', async () => {
    expect((await put('/namespaces/a', {})).json()).toEqual({
      name: 'a',
      mode: 'eventual',
      conflict: 'siblings',
      placement: REPLICAS === 1 ? 'all' : { 'us-east': REPLICAS },
      partitionBy: 'tag',
      defaultTtl: null,
      ledger: { keepSeconds: 7 * DAY_SECONDS },
      quotaBytes: null,
    });
    expect((await put('/namespaces/b', { defaultTtl: null, ledger: {}, placement: 'all' })).statusCode).toBe(201);
  });

  it('can be written back as they were read, under the same name', async () => {
    await put('/namespaces/shop', { conflict: 'lww', defaultTtl: 60 });
    const { payload } = await opened.call('GET', '/namespaces/shop');
    const response = await put('/namespaces/shop', payload);
    expect([response.statusCode, response.payload]).toEqual([200, payload]);
    expect((await put('/namespaces/other', payload)).json()).toMatchObject({ code: 'INVALID_BODY', name: 'other' });
  });

  it('are created without a body, and not changed by a second call', async () => {
    const { payload } = await put('/namespaces/a', {});
    const headersOf: readonly Record<string, string>[] = [
      {},
      { 'content-length': '0' },
      { 'content-type': 'application/json' },
      { 'content-type': 'application/x-www-form-urlencoded', 'content-length': '0' },
    ];
    for (const [at, headers] of headersOf.entries()) {
      const created = await opened.call('PUT', `/namespaces/b${at}`, { headers });
      expect([created.statusCode, created.payload]).toEqual([201, payload.replace('"a"', `"b${at}"`)]);
      expect((await opened.call('PUT', `/namespaces/b${at}`, { headers })).statusCode).toBe(200);
    }
  });

  it('can be restored after a drop, but not after a purge', async () => {
    await put('/namespaces/shop', { defaultTtl: 60 });
    await opened.put('/namespaces/shop/kv/a', { value: 1 });
    const dropped = await opened.call('DELETE', '/namespaces/shop?confirm=shop');
    const until = dropped.headers['meridian-restorable-until'] as string;
    expect((Date.parse(until) - opened.node.nowMs) / 1000).toBeCloseTo(DAY_SECONDS, 0);
    const again = await opened.call('DELETE', '/namespaces/shop?confirm=shop');
    expect([again.statusCode, again.headers['meridian-restorable-until']]).toEqual([204, until]);
    expect((await opened.call('GET', '/namespaces')).json().dropped).toBeUndefined();
    const listed = (await opened.call('GET', '/namespaces?dropped=true')).json();
    expect(listed.namespaces).toHaveLength(1);
    expect(listed.dropped).toEqual([
      {
        name: 'shop',
        id: 'shop.1',
        droppedAt: new Date(Date.parse(until) - DAY_SECONDS * 1000).toISOString(),
        restorableUntil: until,
      },
    ]);
    expect((await opened.call('POST', '/namespaces/shop/restore')).json()).toMatchObject({
      name: 'shop',
      defaultTtl: 60,
    });
    expect((await opened.call('GET', '/namespaces/shop/kv/a')).json().value).toBe(1);
    // A client that got no response may send the request again.
    expect((await opened.call('POST', '/namespaces/shop/restore')).statusCode).toBe(200);
    await opened.call('DELETE', '/namespaces/shop?confirm=shop');
    const byId = (id: string) =>
      opened.call('POST', '/namespaces/shop/restore', { headers: JSON_HEADERS, payload: JSON.stringify({ id }) });
    expect((await byId('shop.9')).statusCode).toBe(404);
    expect((await byId('shop.1')).statusCode).toBe(200);
    expect((await opened.call('DELETE', '/namespaces/shop?confirm=shop&id=shop.1')).statusCode).toBe(400);
    const purged = await opened.call('DELETE', '/namespaces/shop?confirm=shop&purge=true');
    expect([purged.statusCode, purged.headers['meridian-restorable-until']]).toEqual([204, undefined]);
    expect((await byId('shop.1')).statusCode).toBe(404);
  });

  it('cannot be restored while another one has the name', async () => {
    await put('/namespaces/shop', {});
    await opened.call('DELETE', '/namespaces/shop?confirm=shop');
    await put('/namespaces/shop', {});
    const rejected = await opened.call('POST', '/namespaces/shop/restore');
    expect([rejected.statusCode, rejected.json().code]).toEqual([409, 'NAMESPACE_CONFLICT']);
  });

  it('can have the mode strong', async () => {
    const response = await put('/namespaces/a', { mode: 'strong' });
    expect([response.statusCode, response.json().mode]).toEqual([201, 'strong']);
    expect((await opened.call('GET', '/namespaces/a')).json().mode).toBe('strong');
  });

  it('report an invalid name', async () => {
    expect((await put('/namespaces/%00', {})).json().code).toBe('INVALID_NAMESPACE');
  });

  it('are not created with invalid settings or names', async () => {
    await opened.reset({ regions: THREE_REGIONS });
    for (const [body, code] of [
      [{ placement: { atlantis: 1 } }, /INVALID_NAMESPACE/],
      [{ placement: { us: 2 } }, /INVALID_NAMESPACE/],
      [{ placement: {} }, /INVALID_NAMESPACE/],
      [{ defaultTtl: 0 }, /INVALID_/],
      [{ colour: 'red' }, /INVALID_BODY/],
    ] as const)
      expect((await put('/namespaces/refused', body)).json().code).toMatch(code);
    for (const name of ['_hidden', 'UPPER', 'dot.dot', 'x'.repeat(64)])
      expect((await put(`/namespaces/${name}`, {})).statusCode).toBe(400);
    expect((await opened.call('GET', '/namespaces/refused')).json().code).toBe('NAMESPACE_NOT_FOUND');
  });

  it('return 404 for every request if they do not exist', async () => {
    await opened.reset({ regions: THREE_REGIONS });
    for (const [method, path, body] of [
      ['GET', '/unknown', undefined],
      ['DELETE', '/unknown?confirm=unknown', undefined],
      ['GET', '/unknown/kv/a', undefined],
      ['GET', '/unknown/kv/', undefined],
      ['PUT', '/unknown/kv/a', { value: 1 }],
      ['DELETE', '/unknown/kv/a', undefined],
      ['POST', '/unknown/kv/', { key: 'a', value: 1 }],
      ['POST', '/unknown/kv/batch', { operations: [{ op: 'get', key: 'a' }] }],
      ['GET', '/unknown/ledger?key=a', undefined],
    ] as const) {
      const sent = body && { headers: JSON_HEADERS, payload: JSON.stringify(body) };
      const response = await opened.call(method, `/namespaces${path}`, sent);
      expect([method, path, response.statusCode, response.json().code]).toEqual([
        method,
        path,
        404,
        'NAMESPACE_NOT_FOUND',
      ]);
    }
  });
});

describe('/namespaces/{ns}/ledger', () => {
  it('lists and restores hidden values', async () => {
    await put('/namespaces/last', { conflict: 'lww' });
    const path = '/namespaces/last/kv/a';
    const unseen = {
      'meridian-context': String((await opened.call('GET', path)).headers['meridian-context']),
      'meridian-overlap': 'keep',
    };
    const loser = (await opened.put(path, { value: { n: 1 } }, unseen)).json();
    const winner = (await opened.put(path, { value: { n: 2 } }, unseen)).json();
    const { items } = (await opened.call('GET', '/namespaces/last/ledger/?key=a')).json();
    expect(items).toEqual([
      {
        id: expect.stringMatching(new RegExp(`^${NEAREST_HOLDER}\\.\\w+:\\d+$`)),
        key: 'a',
        value: { n: 1 },
        time: loser.time,
        region: 'us-east',
        expiresAt: null,
        hiddenAt: winner.time,
      },
    ]);
    const restored = await opened.call('POST', '/namespaces/last/ledger/restore', {
      headers: JSON_HEADERS,
      payload: JSON.stringify({ key: 'a', id: items[0].id }),
    });
    expect(restored.statusCode).toBe(200);
    const context = restored.headers['meridian-context'];
    expect((await opened.call('GET', path)).json()).toMatchObject({ value: { n: 1 }, context });
  });

  it('names no region for a value whose store has left the layout', async () => {
    const value = { body: Buffer.from('1'), contentType: 'text/plain', timeMs: 0, region: null, expiresAtMs: null };
    opened.service.ledger.list = async () => ({ items: [{ id: 'x', key: 'a', value, hiddenAtMs: 0 }], session: '' });
    expect((await opened.call('GET', '/namespaces/default/ledger?key=a')).json().items).toMatchObject([
      { region: null },
    ]);
  });

  it('rejects unknown and missing ids', async () => {
    const restore = async (body: string) =>
      (await opened.call('POST', '/namespaces/default/ledger/restore', { headers: JSON_HEADERS, payload: body })).json()
        .code;
    expect(await restore('{"key":"a","id":"x"}')).toBe('LEDGER_ENTRY_NOT_FOUND');
    expect(await restore('{"key":"a"}')).toBe('INVALID_BODY');
    expect(await restore('{"key":"..","id":"x"}')).toBe('INVALID_KEY');
    expect((await opened.call('GET', '/namespaces/default/ledger')).json().code).toBe('INVALID_PARAMETER');
    expect((await opened.call('GET', '/namespaces/default/ledger?key=')).json().code).toBe('INVALID_KEY');
    expect((await opened.call('GET', '/namespaces/none/ledger?key=a')).json().code).toBe('NAMESPACE_NOT_FOUND');
  });
});
