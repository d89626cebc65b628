import { beforeAll, beforeEach, describe, expect, it } from 'vitest';
import { JSON_HEADERS, type Opened, openHttp } from '../../http.testing.ts';

let opened: Opened;
beforeAll(async () => {
  opened = await openHttp();
});
beforeEach(() => opened.reset());

const call = (method: string, url: string, headers: Record<string, string> = {}, payload?: string | Buffer) =>
  opened.call(method, url, { headers, ...(payload === undefined ? {} : { payload }) });
const bytesOf = async (url: string) => (await call('GET', url, { accept: 'application/octet-stream' })).rawPayload;

describe('PUT /kv/{key}', () => {
  it('creates, then replaces', async () => {
    const first = await opened.put('/kv/a', { value: 1 });
    expect(first.statusCode).toBe(201);
    const response = await opened.put('/kv/a', { value: 2 });
    expect(response.statusCode).toBe(200);
    const read = await call('GET', '/kv/a');
    for (const name of ['etag', 'meridian-context', 'meridian-session']) {
      expect(response.headers[name], name).toBe(read.headers[name]);
      expect(response.headers[name], name).not.toBe(first.headers[name]);
    }
    expect(response.headers['meridian-region']).toBe('us-east');
    expect(response.headers['meridian-receipt']).toBeUndefined();
  });

  it.each([
    '{"__proto__":{"a":1},"b":2}',
    '123456789012345678901234567890.10',
    '"\\u00e9é"',
    '{"a":1,"a":2}',
    '[ 1 ,\n2 ]',
    'null',
    'false',
    '""',
  ])('returns the JSON value %s as it was sent', async (value) => {
    await call('PUT', '/kv/a', JSON_HEADERS, `{"value": ${value} }`);
    expect((await bytesOf('/kv/a')).toString()).toBe(value);
    expect((await call('GET', '/kv/a')).payload).toContain(`"value":${value},`);
  });

  it('stores the bytes of any other body with its type', async () => {
    const bytes = Buffer.from(Array.from({ length: 256 }, (_, at) => at));
    expect((await call('PUT', '/kv/a', { 'content-type': 'image/png' }, bytes)).statusCode).toBe(201);
    const raw = await call('GET', '/kv/a?raw');
    expect(raw.rawPayload.equals(bytes)).toBe(true);
    expect(raw.headers).toMatchObject({
      'content-type': 'image/png',
      'x-content-type-options': 'nosniff',
      'content-length': '256',
    });
    const envelope = await call('GET', '/kv/a');
    expect(envelope.json()).toMatchObject({
      value: bytes.toString('base64'),
      encoding: 'base64',
      contentType: 'image/png',
    });
  });

  it('stores a body without a type as bytes, and an empty one as an empty value', async () => {
    await call('PUT', '/kv/a', {}, Buffer.from('{"items":1}'));
    expect((await call('GET', '/kv/a?raw=1')).headers['content-type']).toBe('application/octet-stream');
    await call('PUT', '/kv/b');
    await call('PUT', '/kv/c', { 'content-type': 'text/plain' }, '');
    expect((await call('GET', '/kv/b')).json()).toMatchObject({
      value: '',
      encoding: 'base64',
      contentType: 'application/octet-stream',
    });
    expect((await call('GET', '/kv/c')).json()).toMatchObject({ value: '', contentType: 'text/plain' });
  });

  it('accepts the envelope of a value that is not JSON, as GET returns it', async () => {
    const envelope = {
      value: Buffer.from([0, 255, 10]).toString('base64'),
      encoding: 'base64',
      contentType: 'image/png',
      ttl: 60,
    };
    expect((await opened.put('/kv/a', envelope)).statusCode).toBe(201);
    expect([...(await bytesOf('/kv/a'))]).toEqual([0, 255, 10]);
    expect((await call('GET', '/kv/a?raw')).headers['content-type']).toBe('image/png');
    const accept = 'image/avif,image/*;q=0.8,*/*;q=0.5';
    expect((await call('GET', '/kv/a', { accept })).headers['content-type']).toBe('image/png');
  });

  it.each([
    { value: 'no base64!', encoding: 'base64' },
    { value: 'AAA', encoding: 'base64' },
    { value: 5, encoding: 'base64' },
    { value: 'AAAA', encoding: 'hex' },
    { value: 'AAAA', contentType: 'image/png' },
    { value: 'AAAA', encoding: 'base64', contentType: 'application/json' },
    { value: 'AAAA', encoding: 'base64', contentType: 'a\r\nb: c' },
    { value: 'AAAA', encoding: 'base64', contentType: 'png' },
    { value: 'AAAA', encoding: 'base64', contentType: ' ' },
  ])('rejects the envelope %j', async (envelope) => {
    expect((await opened.put('/kv/a', envelope)).json().code).toBe('INVALID_BODY');
  });

  it('accepts a ttl in the envelope and in the query', async () => {
    const before = opened.node.nowMs;
    const inSeconds = (response: { json(): { expiresAt: string } }) =>
      (Date.parse(response.json().expiresAt) - before) / 1000;
    expect(inSeconds(await opened.put('/kv/a', { value: 1, ttl: 100 }))).toBeCloseTo(100, -1);
    expect(inSeconds(await call('PUT', '/kv/b?ttl=50', { 'content-type': 'text/plain' }, 'x'))).toBeCloseTo(50, -1);
    expect((await opened.put('/kv/a?ttl=7', { value: 1, ttl: 100 })).json().code).toBe('INVALID_PARAMETER');
    const { expiresAt } = (await call('GET', '/kv/b')).json();
    expect(expiresAt).toMatch(/^\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d\.\d{3}Z$/);
  });

  it('rejects types that a read could not return', async () => {
    const send = (type: string) => call('PUT', '/kv/a', { 'content-type': type }, 'x');
    expect((await send(`text/${'x'.repeat(200)}`)).statusCode).toBe(415);
    expect((await send('text/plain; a="é"')).statusCode).toBe(415);
    const compressed = await call('PUT', '/kv/a', { 'content-type': 'text/plain', 'content-encoding': 'br' }, 'x');
    expect([compressed.statusCode, compressed.headers['accept-encoding']]).toEqual([415, 'zstd, gzip']);
  });

  it('replaces the values in the context, and keeps concurrent ones if it is asked to', async () => {
    await opened.put('/kv/cart', { value: 0 });
    const { context } = (await call('GET', '/kv/cart')).json();
    await opened.put('/kv/cart', { value: { items: 2 } }, { 'meridian-context': context });
    await opened.put('/kv/cart', { value: { items: 3 } }, { 'meridian-context': context, 'meridian-overlap': 'keep' });
    const shown = (await call('GET', '/kv/cart')).json();
    expect(shown).toMatchObject({ value: { items: 3 }, conflict: true });
    expect(shown.siblings.map((sibling: { value: unknown }) => sibling.value)).toEqual([{ items: 3 }, { items: 2 }]);
    expect(Object.keys(shown.siblings[0]).sort()).toEqual(['expiresAt', 'region', 'time', 'value', 'valueContext']);
    await opened.put('/kv/cart', { value: 5 }, { 'meridian-context': shown.context });
    const healed = (await call('GET', '/kv/cart')).json();
    expect(healed).toMatchObject({ value: 5, conflict: false });
    expect(healed.siblings).toBeUndefined();
  });

  it('reports invalid tokens', async () => {
    expect((await opened.put('/kv/a', { value: 1 }, { 'meridian-context': 'forged' })).json().code).toBe(
      'INVALID_CONTEXT',
    );
    expect((await opened.put('/kv/a', { value: 1 }, { 'meridian-session': 'forged' })).json().code).toBe(
      'INVALID_SESSION',
    );
  });

  it('accepts conditions and idempotency keys only in strong namespaces', async () => {
    for (const header of ['if-match', 'if-none-match', 'idempotency-key']) {
      const put = await opened.put('/kv/a', { value: 1 }, { [header]: '*' });
      expect([put.statusCode, put.json().code]).toEqual([409, 'CONDITION_NEEDS_STRONG_NAMESPACE']);
      expect(put.json().detail.includes('Create with POST'), header).toBe(header === 'if-none-match');
      expect((await call('DELETE', '/kv/a', { [header]: '"v1"' })).json().code).toBe(
        'CONDITION_NEEDS_STRONG_NAMESPACE',
      );
      expect((await call('DELETE', '/namespaces/none/kv/a', { [header]: '"v1"' })).json().code).toBe(
        'NAMESPACE_NOT_FOUND',
      );
    }
    expect((await call('GET', '/kv/a')).statusCode).toBe(404);
  });

  it('lets other requests be served while it reads a large value, and while that is sent', {
    tags: 'ci',
  }, async () => {
    const answered: string[] = [];
    const note = (name: string) => () => answered.push(name);
    const text = '"'.repeat(4 * 1024 * 1024);
    const envelope = Buffer.from(JSON.stringify({ value: text, contentType: 'text/plain' }));
    await Promise.all([
      call('PUT', '/kv/large', { 'content-type': 'application/json' }, envelope).then(note('large')),
      call('PUT', '/kv/small', { 'content-type': 'text/plain' }, 'a').then(note('small')),
    ]);
    await Promise.all([call('GET', '/kv/large').then(note('large')), call('GET', '/kv/small').then(note('small'))]);
    expect(answered).toEqual(['small', 'large', 'small', 'large']);
  });

  it('rejects part of a value', async () => {
    await call('PUT', '/kv/part', { 'content-type': 'text/plain' }, 'hello');
    const resumed = { 'content-type': 'text/plain', 'content-range': 'bytes 5-10/11' };
    const response = await call('PUT', '/kv/part', resumed, ' world');
    expect([response.statusCode, response.json().code]).toEqual([400, 'INVALID_REQUEST']);
    expect((await bytesOf('/kv/part')).toString()).toBe('hello');
  });
});

it('names the field that a program of another interface means', async () => {
  expect((await opened.put('/kv/a', { value: 1, ttlSeconds: 5 })).json().detail).toContain('It is called "ttl" here.');
  expect((await opened.call('GET', '/kv/?pageSize=5')).json().detail).toContain('It is called "limit" here.');
});
