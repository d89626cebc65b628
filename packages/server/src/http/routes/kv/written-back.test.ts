import { beforeAll, beforeEach, describe, expect, it } from 'vitest';
import { JSON_HEADERS, type Opened, openHttp } from '../../http.testing.ts';

let opened: Opened;
beforeAll(async () => {
  opened = await openHttp();
});
beforeEach(() => opened.reset());

const get = async (path = '/kv/a') => (await opened.call('GET', path)).json();
const post = (url: string, body: unknown) =>
  opened.call('POST', url, { headers: JSON_HEADERS, payload: JSON.stringify(body) });
const batch = async (operation: unknown) => (await post('/kv/batch', { operations: [operation] })).json().results[0];
const keep = (type: string, payload: string | Buffer) =>
  opened.call('PUT', '/kv/a', { headers: { 'content-type': type }, payload });

const BESIDE = { 'meridian-overlap': 'keep' };

describe('a response', () => {
  it.each([
    ['application/json', '{"value":{"n":12345678901234567890}}'],
    ['text/plain; charset=utf-8', 'hello\n'],
    ['image/png', Buffer.from([0, 255, 10])],
  ])('can be written back unchanged, from a read, a list and a batch: %s', async (type, body) => {
    await keep(type, body);
    const before = await opened.call('GET', '/kv/a?raw');
    const listed = (await opened.call('GET', '/kv/')).payload;
    const envelopes = [
      (await opened.call('GET', '/kv/a')).payload,
      listed.slice('{"items":['.length, -2),
      (await post('/kv/batch', { operations: [{ op: 'get', key: 'a' }] })).payload.slice('{"results":['.length, -2),
    ];
    for (const envelope of envelopes) {
      // Like the first one, no write has seen the others.
      const current = envelope.replace(/"context":"[^"]+"/, `"context":"${(await get()).context}"`);
      const response = await opened.call('PUT', '/kv/a', { headers: JSON_HEADERS, payload: current });
      expect(response.statusCode, response.payload).toBe(200);
      const after = await opened.call('GET', '/kv/a?raw');
      expect(after.rawPayload.equals(before.rawPayload)).toBe(true);
      expect(after.headers['content-type']).toBe(before.headers['content-type']);
    }
  });

  it('replaces only what was read, according to its context or that of the header', async () => {
    await opened.put('/kv/a', { value: 1 });
    const read = await get();
    await opened.put('/kv/a', { value: 2 });
    await opened.put('/kv/a', { ...read, value: 'changed' }, BESIDE);
    const conflict = await get();
    expect(conflict.siblings.map(({ value }: { value: unknown }) => value)).toEqual(['changed', 2]);
    // Its reader may have looked at `value` only.
    await opened.put('/kv/a', { ...conflict, value: 'again' });
    const kept = await get();
    expect(kept.siblings.map(({ value }: { value: unknown }) => value)).toEqual(['again', 2]);
    expect(await batch({ op: 'put', ...kept, value: 'once more' })).toMatchObject({ status: 200 });
    expect((await get()).siblings).toHaveLength(2);
    // One sibling that is written back replaces only itself.
    await opened.put('/kv/a', { ...(await get()).siblings[1], value: 3 });
    expect((await get()).siblings.map(({ value }: { value: unknown }) => value)).toEqual([3, 'once more']);
    const { siblings: merged, ...rest } = await get();
    await opened.put('/kv/a', { ...rest, value: merged.length });
    expect(await get()).toMatchObject({ value: 2, conflict: false });
    await opened.put('/kv/a', { ...read, value: 3 }, { 'meridian-context': (await get()).context });
    expect(await get()).toMatchObject({ value: 3, conflict: false });
    expect((await opened.put('/kv/a', { value: 1, context: 'forged' })).json().code).toBe('INVALID_CONTEXT');
  });

  it('has a context of the winner alone if it shows no other value', async () => {
    await keep('text/plain', 'one');
    await opened.put('/kv/a', { value: 2, context: '' }, BESIDE);
    const raw = await opened.call('GET', '/kv/a?raw');
    const { siblings } = await get();
    expect(raw.headers['meridian-context']).toBe(siblings[0].valueContext);
    await opened.put('/kv/a', { value: 3 }, { 'meridian-context': raw.headers['meridian-context'] as string });
    expect((await get()).siblings.map(({ value }: { value: unknown }) => value)).toEqual([3, 'one']);
  });

  it.each(['application/json', 'application/x-www-form-urlencoded'])(
    'can be the body of a DELETE, which keeps what its client has not named: %s',
    async (type) => {
      const remove = (body: unknown) =>
        opened.call('DELETE', '/kv/a', { headers: { 'content-type': type, ...BESIDE }, payload: JSON.stringify(body) });
      await keep('text/plain', 'one');
      const { context } = await get();
      await opened.put('/kv/a', { value: 2, context: '' }, BESIDE);
      await opened.put('/kv/a', { value: 3, context: '' }, BESIDE);
      expect((await remove({ context })).statusCode).toBe(204);
      expect((await remove((await get()).siblings[0])).statusCode).toBe(204);
      expect(await get()).toMatchObject({ value: 2, conflict: false });
    },
  );

  it.each(['', 'null', '[1]', '{"reason":{"old":true}}'])('is not needed by a DELETE: %j', async (payload) => {
    await keep('text/plain', 'one');
    expect((await opened.call('DELETE', '/kv/a', { headers: JSON_HEADERS, payload })).statusCode).toBe(204);
  });

  it.each(['{"context":"cut off', 'context=abc'])('cannot be read from %j, so a DELETE fails', async (payload) => {
    await keep('text/plain', 'one');
    const response = await opened.call('DELETE', '/kv/a', { headers: JSON_HEADERS, payload });
    expect([response.json().code, (await get()).value]).toEqual(['INVALID_BODY', 'one']);
  });

  it('can be written back in a batch', async () => {
    await keep('text/plain', 'one');
    const read = await batch({ op: 'get', key: 'a' });
    expect(await batch({ op: 'put', ...read, value: 'two' })).toMatchObject({ status: 200 });
    expect(await get()).toMatchObject({ value: 'two', contentType: 'text/plain', conflict: false });
  });

  it('can be created again with POST, which ignores its context', async () => {
    await keep('text/plain', 'one');
    const read = await get();
    await opened.call('DELETE', '/kv/a');
    expect((await post('/kv/', read)).statusCode).toBe(201);
    expect((await post('/kv/', { ...read, key: 'copy', context: 'of another cluster' })).statusCode).toBe(201);
    expect(await get('/kv/copy')).toMatchObject({ value: 'one', contentType: 'text/plain' });
  });

  it('can be the response to a write, with a new value', async () => {
    const written = (await opened.put('/kv/a', { value: 1 })).json();
    expect((await opened.put('/kv/a', { ...written, value: 2 })).statusCode).toBe(200);
  });

  it('of a strong namespace has a version, which rises with each write', async () => {
    await opened.put('/namespaces/locks', { mode: 'strong' });
    const path = '/namespaces/locks/kv/a';
    const inBatch = async (operation: object) =>
      (await post('/namespaces/locks/kv/batch', { operations: [{ key: 'a', ...operation }] })).json().results[0];
    const written = (await opened.put(path, { value: 1 })).json();
    expect(written.version).toBeGreaterThan(0);
    const { version } = written;
    expect(await get(path)).toMatchObject({ version });
    expect((await get('/namespaces/locks/kv/')).items).toMatchObject([{ version }]);
    expect(await inBatch({ op: 'get' })).toMatchObject({ version });
    expect((await opened.put(path, { ...written, value: 2 })).json()).toMatchObject({ version: version + 1 });
    expect(await inBatch({ ...(await inBatch({ op: 'get' })), op: 'put' })).toMatchObject({ version: version + 2 });
    expect(await inBatch({ op: 'delete' })).toMatchObject({ version: version + 3 });
    await opened.put('/kv/a', { value: 1 });
    expect(await get()).not.toHaveProperty('version');
  });

  it.each([
    ['is deleted', 0, undefined],
    ['is deleted and created again', 0, 'bob'],
    ['is deleted, and its tombstone removed', 600_000, undefined],
  ])('is not written back after its key %s', async (_what, waitMs, next) => {
    await opened.put('/namespaces/logins', { keepDeletedSeconds: 0 });
    const path = '/namespaces/logins/kv/a';
    await opened.put(path, { value: 'ada' });
    const read = await get(path);
    await opened.call('DELETE', path);
    await opened.node.onCluster(({ time }) => time.sleep(waitMs));
    if (next) await opened.put(path, { value: next });
    const response = await opened.put(path, { ...read, value: 'ada again' });
    expect(response.json()).toMatchObject({ status: 412, code: 'CONDITION_FAILED', reason: 'deleted' });
    expect(await get(path)).toMatchObject(next ? { value: next, conflict: false } : { code: 'KEY_NOT_FOUND' });
  });

  it('is not written to another key by mistake', async () => {
    await opened.put('/kv/a', { value: 1 });
    const response = await opened.put('/kv/b', await get());
    expect(response.json()).toMatchObject({
      status: 400,
      code: 'INVALID_BODY',
      detail: expect.stringContaining('"key"'),
    });
  });

  it.each(['etag', 'valeu', 'ttlSeconds'])('has no field %s', async (field) => {
    const response = await opened.put('/kv/a', { value: 1, [field]: 1 });
    expect(response.json()).toMatchObject({ code: 'INVALID_BODY', field });
  });
});

describe('the TTL of a value', () => {
  const SPACE = '/namespaces/brief';
  beforeEach(() => opened.put(SPACE, { defaultTtl: 60 }));
  const path = `${SPACE}/kv/a`;

  it('keeps its end when the value is written back without a ttl', async () => {
    await opened.put(path, { value: 1, ttl: 1000 });
    const read = await get(path);
    expect((await opened.put(path, { ...read, value: 2 })).json().expiresAt).toBe(read.expiresAt);
    const { expiresAt } = (await opened.put(path, { ...(await get(path)), ttl: 5000 })).json();
    expect(Date.parse(expiresAt) - Date.parse(read.expiresAt)).toBeGreaterThan(3_000_000);
    expect((await opened.put(path, { ...(await get(path)), ttl: null })).json().expiresAt).toBeNull();
  });

  it('is unlimited with null, even if the namespace has a default', async () => {
    const raw = { headers: { 'content-type': 'text/plain' }, payload: 'x' };
    const responses = [
      await opened.put(path, { value: 1, ttl: null }),
      await opened.put(path, { value: 1, expiresAt: null }),
      await opened.put(`${path}?ttl=null`, { value: 1 }),
      await opened.call('PUT', `${path}?ttl=null`, raw),
      await post(`${SPACE}/kv/`, { key: 'b', value: 1, ttl: null }),
    ];
    for (const response of responses) expect(response.json().expiresAt, response.payload).toBeNull();
    const operations = [{ op: 'put', key: 'a', value: 1, ttl: null }];
    expect((await post(`${SPACE}/kv/batch`, { operations })).json().results[0].expiresAt).toBeNull();
    expect((await opened.put(path, { value: 1 })).json().expiresAt).not.toBeNull();
  });

  it.each(['', '0', '-1', 'never', '1.5', '0x10', ' 1'])('cannot be %j in a query', async (ttl) => {
    const response = await opened.put(`${path}?ttl=${encodeURIComponent(ttl)}`, { value: 1 });
    expect([response.json().code, response.json().parameter]).toEqual(['INVALID_PARAMETER', 'ttl']);
  });

  it('must be the same in the query and the envelope', async () => {
    expect((await opened.put(`${path}?ttl=5`, { value: 1, ttl: null })).json().code).toBe('INVALID_PARAMETER');
    expect((await opened.put(`${path}?ttl=5`, { value: 1, expiresAt: null })).json().expiresAt).not.toBeNull();
  });

  it.each([
    'soon',
    '',
    '2026-11-23',
    '2026-11-23T05:47:04',
    '2026-13-23T05:47:04Z',
    '2026-11-23T05:47:04+24:00',
    '2027-02-29T00:00:00Z',
    '2027-02-30T00:00:00+01:00',
    '2027-04-31T00:00:00Z',
    '+010889-08-02T05:31:50.656Z',
    '+275760-09-13T00:00:00Z',
  ])('does not end at %j', async (expiresAt) => {
    expect((await opened.put(path, { value: 1, expiresAt })).json().code).toBe('INVALID_BODY');
  });

  it.each([
    ['2028-02-29T23:59:59.999-01:00', '2028-03-01T00:59:59.999Z'],
    ['2027-01-31T24:00:00Z', '2027-02-01T00:00:00.000Z'],
    ['9999-12-31t23:59z', '9999-12-31T23:59:00.000Z'],
    ['+010889-08-02T05:31:50.655Z', '+010889-08-02T05:31:50.655Z'],
  ])('ends at the time that was sent: %s', async (expiresAt, same) => {
    expect((await opened.put(path, { value: 1, expiresAt })).json().expiresAt).toBe(same);
  });
});

describe('a body of JSON', () => {
  it('may begin with a byte order mark', async () => {
    const send = (method: string, url: string, body: unknown) =>
      opened.call(method, url, { headers: JSON_HEADERS, payload: `\ufeff${JSON.stringify(body)}` });
    expect((await send('PUT', '/kv/a', { value: 'x' })).statusCode).toBe(201);
    expect((await opened.call('GET', '/kv/a?raw')).payload).toBe('"x"');
    expect((await send('POST', '/kv/', { key: 'b', value: 1 })).statusCode).toBe(201);
    expect((await send('POST', '/kv/batch', { operations: [] })).statusCode).toBe(200);
    expect((await send('PUT', '/namespaces/shop', {})).statusCode).toBe(201);
    const value = Buffer.from('\ufeff[1]').toString('base64');
    await opened.put('/kv/a', { value, encoding: 'base64', contentType: 'application/json' });
    expect((await get()).value).toEqual([1]);
  });
});
