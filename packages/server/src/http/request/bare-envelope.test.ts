import { beforeAll, beforeEach, describe, expect, it } from 'vitest';
import { JSON_HEADERS, type Opened, openHttp } from '../http.testing.ts';

let opened: Opened;
beforeAll(async () => {
  opened = await openHttp();
});
beforeEach(() => opened.reset());

const FORM = 'application/x-www-form-urlencoded';
const FETCH = 'text/plain;charset=UTF-8';
const STRING = 'text/plain; charset=utf-8';
const PARTS = 'multipart/form-data; boundary=-b';
const put = (type: string | undefined, payload: string) =>
  opened.call('PUT', '/kv/a', { headers: type === undefined ? {} : { 'content-type': type }, payload });

/** A form as `curl -F` and `FormData` send it. */
const form = (...fields: readonly (readonly [head: string, content: string])[]) =>
  `${fields.map(([head, content]) => `---b\r\nContent-Disposition: form-data; ${head}\r\n\r\n${content}\r\n`).join('')}---b--\r\n`;

describe('an envelope without the header for JSON', () => {
  it.each([
    [FORM, '{"value":1}'],
    [FORM, ' {"ttl": 60, "value": {"a": [1]}} '],
    [FORM, '\ufeff{"value":1}'],
    [`${FORM}; charset=utf-8`, '{"value":1}'],
    [FORM, '{"key":"a","value":1,"context":"c1","time":"x","region":"r","conflict":false,"expiresAt":null}'],
    [FORM, "'{value:1}'"],
    [FORM, '{value:1}'],
    [FORM, 'value=1&ttl=60'],
    [FETCH, '{"value":1}'],
    [STRING, '{"value":1}'],
    [undefined, '{"value":{"items":3},"ttl":60}'],
    [undefined, ' {"value":1}'],
    [PARTS, form(['name="value"', '1'], ['name="ttl"', '60'])],
    [PARTS, form(['name=value', '1'])],
    [
      PARTS,
      form(['name="note"', 'x'], ['name="file"; filename="a.json"\r\nContent-Type: application/json', '{"value":1}']),
    ],
  ])('is rejected with the name of the header: %s %s', async (type, body) => {
    const response = await put(type, body);
    expect([response.statusCode, response.json().code]).toEqual([415, 'UNSUPPORTED_MEDIA_TYPE']);
    expect(response.json().detail).toContain('"Content-Type: application/json"');
    expect(opened.node.calls).toEqual([]);
  });

  it.each([
    ['a form', FORM, 'value=1&unit=C'],
    ['a form with only a value', FORM, 'value=1'],
    ['a form with a repeated name', FORM, 'value=1&key=a&key=b'],
    ['a form with parts', PARTS, form(['name="value"', '1'], ['name="unit"', 'C'])],
    ['a form without parts', PARTS, '---b--\r\n'],
    ['bytes without a type', undefined, '\u0000{"value":1}'],
    ['text without a type', undefined, 'hello'],
    ['other JSON without a type', undefined, '{"value":21.5,"unit":"C"}'],
    ['nothing', undefined, ''],
    ['text', FORM, 'hello'],
    ['other JSON', FORM, '{"items":3}'],
    ['a value with more to it than an envelope has', FORM, '{"value":21.5,"unit":"C"}'],
    ['a value with a time, as measurements have', FORM, '{"value":21.5,"time":"2026-11-23T05:47:04Z"}'],
    ['JSON that is no object', FORM, '["value"]'],
    ['other JSON of a fetch', FETCH, '{"items":3}'],
    ['an envelope under a type that somebody named', 'text/plain', '{"value":1}'],
    ['an envelope that `meridian put` sends as text', 'text/plain;charset=utf-8', '{"value":1}'],
    ['an envelope as bytes', 'application/octet-stream', '{"value":1}'],
  ])('is not confused with %s', async (_what, type, body) => {
    expect((await put(type, body)).statusCode).toBe(201);
    expect((await opened.call('GET', '/kv/a?raw')).payload).toBe(body);
  });
});

describe('JSON without an envelope', () => {
  it.each(['{"items":3}', '5', '"hello"', '[1]', 'null'])(
    'is rejected, and the envelope is shown: %s',
    async (payload) => {
      const response = await opened.call('PUT', '/kv/a', { headers: JSON_HEADERS, payload });
      expect(response.json()).toMatchObject({
        code: 'INVALID_BODY',
        detail: expect.stringContaining('{"value": ...}'),
      });
    },
  );

  it('gets other errors than an empty body or another encoding', async () => {
    const detailOf = async (payload: Buffer) =>
      (await opened.call('PUT', '/kv/a', { headers: JSON_HEADERS, payload })).json().detail;
    expect(await detailOf(Buffer.alloc(0))).toContain('is empty');
    expect(await detailOf(Buffer.from('\ufeff{"value":1}', 'utf16le'))).toContain('UTF-8');
  });
});
