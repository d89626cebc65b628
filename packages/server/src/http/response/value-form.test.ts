import { beforeAll, beforeEach, describe, expect, it } from 'vitest';
import { JSON_HEADERS, type Opened, openHttp } from '../http.testing.ts';

let opened: Opened;
beforeAll(async () => {
  opened = await openHttp();
});
beforeEach(() => opened.reset());

const keep = (type: string, body: string | Buffer) =>
  opened.call('PUT', '/kv/a', { headers: { 'content-type': type }, payload: body });
/** Stores a value with a JSON type. This needs an envelope with base64, because a JSON body is itself an envelope. */
const keepInEnvelope = (contentType: string, body: string) =>
  opened.put('/kv/a', { value: Buffer.from(body).toString('base64'), encoding: 'base64', contentType });
const shown = async () => {
  const { value, encoding, contentType } = (await opened.call('GET', '/kv/a')).json();
  return { value, encoding, contentType };
};

describe('the value in an envelope', () => {
  it.each([
    'text/plain',
    'text/plain;charset=utf-8',
    'text/plain; charset="UTF-8"',
    'TEXT/CSV; header=present',
    'text/html; charset=us-ascii',
    'application/geo+json',
    'application/x-ndjson',
    'application/x-www-form-urlencoded',
    'application/xml',
    'image/svg+xml',
  ])('is text if the type is text: %s', async (contentType) => {
    const text = 'h\u00e9llo "\u{1f600}"\\\r\n\t\u0000\u2028';
    await keep(contentType, text);
    expect(await shown()).toEqual({ value: text, encoding: undefined, contentType });
  });

  it.each([
    ['bytes that are not UTF-8', 'text/plain', Buffer.from([0x68, 0xe9])],
    ['text in another charset', 'text/plain; charset=iso-8859-1', Buffer.from('hello')],
    ['any other type', 'image/png', Buffer.from('hello')],
    ['bytes without a type', 'application/octet-stream', Buffer.from('hello')],
  ])('is base64 for %s', async (_what, contentType, body) => {
    await keep(contentType, body);
    expect(await shown()).toEqual({ value: body.toString('base64'), encoding: 'base64', contentType });
  });

  it('is JSON if the type is JSON with parameters, and base64 if the bytes are not JSON', async () => {
    const contentType = 'application/json; charset=utf-8';
    await keepInEnvelope(contentType, ' {"a":1.0}');
    expect(await shown()).toEqual({ value: { a: 1 }, encoding: undefined, contentType });
    await keepInEnvelope(contentType, 'hello');
    expect(await shown()).toMatchObject({ encoding: 'base64', contentType });
  });

  it('keeps the byte order mark of a text', async () => {
    await keep('text/csv', '\ufeffa;b');
    expect((await shown()).value).toBe('\ufeffa;b');
  });

  it('has the same form in lists, batches, siblings and ledgers', async () => {
    await keep('text/plain', 'one');
    const text = { value: 'one', contentType: 'text/plain' };
    const listed = (await opened.call('GET', '/kv/')).json().items[0];
    const read = (
      await opened.call('POST', '/kv/batch', {
        headers: JSON_HEADERS,
        payload: '{"operations":[{"op":"get","key":"a"}]}',
      })
    ).json().results[0];
    for (const item of [listed, read]) {
      expect(item).toMatchObject(text);
      expect(item).not.toHaveProperty('encoding');
    }
    /** Writes two values, of which neither has seen the other. */
    const writeBoth = async (path: string) => {
      const { headers: absent } = await opened.call('GET', path);
      const headers = {
        'content-type': 'text/plain',
        'meridian-context': String(absent['meridian-context']),
        'meridian-overlap': 'keep',
      };
      for (const payload of ['one', 'two']) await opened.call('PUT', path, { headers, payload });
    };
    await writeBoth('/kv/b');
    expect((await opened.call('GET', '/kv/b')).json().siblings).toMatchObject([
      { value: 'two', contentType: 'text/plain', time: expect.any(String), region: 'us-east' },
      { ...text, time: expect.any(String), region: 'us-east' },
    ]);
    await opened.put('/namespaces/last', { conflict: 'lww' });
    await writeBoth('/namespaces/last/kv/a');
    const { items } = (await opened.call('GET', '/namespaces/last/ledger?key=a')).json();
    expect(items[0]).toMatchObject(text);
    expect(items[0]).not.toHaveProperty('encoding');
  });

  it('may also be text in a write', async () => {
    expect((await opened.put('/kv/a', { value: 'h\u00e9llo', contentType: 'text/plain' })).statusCode).toBe(201);
    const raw = await opened.call('GET', '/kv/a?raw');
    expect([raw.headers['content-type'], raw.payload]).toEqual(['text/plain', 'h\u00e9llo']);
    await opened.put('/kv/a', { value: { a: 1 }, contentType: 'application/json; charset=utf-8' });
    expect((await opened.call('GET', '/kv/a?raw')).payload).toBe('{"a":1}');
  });

  it.each([
    [{ value: 5, contentType: 'text/plain' }, 'must be a string with its text'],
    [{ value: '\ud800', contentType: 'text/plain' }, 'must be a string with its text'],
    [{ value: 'x', contentType: 'text/plain; charset=latin1' }, 'must be sent as base64'],
    [{ value: 'AAAA', contentType: 'image/png' }, 'must be sent as base64'],
    [{ value: 'x', contentType: 'text' }, 'type/subtype'],
  ])('is rejected if it does not match the type: %j', async (envelope, reason) => {
    const response = await opened.put('/kv/a', envelope);
    expect(response.json()).toMatchObject({
      status: 400,
      code: 'INVALID_BODY',
      detail: expect.stringContaining(reason),
    });
  });

  it('can be large, even if all of it needs escapes', { tags: 'ci' }, async () => {
    const text = '"\n'.repeat(4 * 1024 * 1024);
    await keep('text/plain', text);
    const response = await opened.call('GET', '/kv/a');
    expect(response.json().value === text).toBe(true);
    const back = await opened.call('PUT', '/kv/a', { headers: JSON_HEADERS, payload: response.payload });
    expect(back.statusCode).toBe(200);
  });
});
