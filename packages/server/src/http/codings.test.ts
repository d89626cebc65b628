// @module-tag ci

import { randomBytes } from 'node:crypto';
import { gunzipSync, gzipSync, zstdCompressSync, zstdDecompressSync } from 'node:zlib';
import { beforeEach, describe, expect, it } from 'vitest';
import { chooseResponseCoding } from './codings.ts';
import { openHttp } from './http.testing.ts';

const LONG = { text: 'one of many words '.repeat(500) };
const BOMB_BYTES = 64 * 1024 * 1024;

describe('the coding of a response', () => {
  it.each([
    ['gzip, deflate, br, zstd', 'zstd'],
    ['gzip', 'gzip'],
    ['zstd;q=0, *', 'gzip'],
    ['zstd;q=0.000, gzip;q=0', undefined],
    ['zstd;q=0.5, gzip', 'gzip'],
    ['gzip ; Q=0.8, zstd;q=0.799', 'gzip'],
    ['gzip;q=0.5, zstd;q=0.5', 'zstd'],
    ['x-gzip;q=0.001', 'gzip'],
    ['gzip;q=0.5, identity', undefined],
    ['zstd;q=0.1, gzip;q=0.2, *;q=0.3', undefined],
    ['*;q=0', undefined],
    ['br', undefined],
    ['', undefined],
    [undefined, undefined],
  ])('for "%s" is %s', (accept, coding) => {
    expect(chooseResponseCoding(accept, 'Content-Type: text/plain\r\n', 100_000)).toBe(coding);
  });

  it('is none for what is short or compressed already', () => {
    expect(chooseResponseCoding('gzip, zstd', 'Content-Type: text/plain\r\n', 100)).toBeUndefined();
    expect(chooseResponseCoding('gzip', 'Content-Type: text/plain\r\n', 4_000)).toBeUndefined();
    expect(
      chooseResponseCoding('gzip, zstd', 'X-Request-Id: a\r\nContent-Type: image/png\r\n', 100_000),
    ).toBeUndefined();
  });
});

describe('compressed bodies', () => {
  let http: Awaited<ReturnType<typeof openHttp>>;

  beforeEach(async () => {
    http = await openHttp();
    await http.put('/kv/long', { value: LONG });
  });

  it('have the tag of their form, which guards later requests', async () => {
    const plain = await http.call('GET', '/kv/long');
    const packed = await http.call('GET', '/kv/long', { headers: { 'accept-encoding': 'zstd' } });
    expect(packed.headers).toMatchObject({ 'content-encoding': 'zstd', vary: 'Accept, Accept-Encoding' });
    expect(plain.headers.vary).toBe('Accept, Accept-Encoding');
    expect(packed.headers.etag).toBe(`"${plain.headers.etag?.slice(1, -1)}-zstd"`);
    expect(JSON.parse(String(zstdDecompressSync(packed.rawPayload)))).toMatchObject({ key: 'long', value: LONG });
    const again = { headers: { 'accept-encoding': 'zstd', 'if-none-match': String(packed.headers.etag) } };
    expect((await http.call('GET', '/kv/long', again)).statusCode).toBe(304);
  });

  it('are sent even for a short value if the client rejects plain ones', async () => {
    await http.put('/kv/short', { value: 1 });
    for (const accept of ['gzip, identity;q=0', 'gzip;q=0.1, *;q=0']) {
      const { rawPayload } = await http.call('GET', '/kv/short?raw', { headers: { 'accept-encoding': accept } });
      expect(String(gunzipSync(rawPayload))).toBe('1');
    }
  });

  it('give a 304 the tag of the 200, whichever tag the client has', async () => {
    await http.put('/kv/short', { value: 1 });
    await http.put('/kv/packed', { value: 'x'.repeat(100_000) });
    const noise = { headers: { 'content-type': 'application/octet-stream' }, payload: randomBytes(20_000) };
    await http.call('PUT', '/kv/noise', noise);
    const endings = new Set<string | undefined>();
    for (const path of ['short', 'long', 'packed', 'noise'].flatMap((key) => [`/kv/${key}`, `/kv/${key}?raw`])) {
      const get = (headers: Record<string, string>) => http.call('GET', path, { headers });
      const accepts = ['identity', 'gzip', 'zstd, gzip', 'zstd;q=0.5, gzip'];
      const full = await Promise.all(accepts.map((accept) => get({ 'accept-encoding': accept })));
      const tags = full.map(({ headers }) => String(headers.etag));
      for (const [at, accept] of accepts.entries()) {
        endings.add(full[at]?.headers['content-encoding'] as string | undefined);
        for (const held of new Set([...tags, '*'])) {
          const { statusCode, headers, payload } = await get({ 'accept-encoding': accept, 'if-none-match': held });
          const sent = [statusCode, headers.etag, headers['content-encoding'], payload];
          expect(sent, `${path}, ${accept}, ${held}`).toEqual([304, tags[at], undefined, '']);
        }
      }
    }
    expect(endings).toEqual(new Set([undefined, 'gzip', 'zstd']));
  });

  it('are sent for lists, and for raw values', async () => {
    const headers = { 'accept-encoding': 'gzip' };
    await http.put('/kv/longer', { value: 'x'.repeat(40_000) });
    const list = await http.call('GET', '/kv/', { headers });
    expect(list.headers).toMatchObject({ 'content-encoding': 'gzip', vary: 'Accept-Encoding' });
    expect(JSON.parse(String(gunzipSync(list.rawPayload))).items).toHaveLength(2);
    const raw = await http.call('GET', '/kv/longer?raw', { headers });
    expect(String(gunzipSync(raw.rawPayload))).toBe(JSON.stringify('x'.repeat(40_000)));
  });

  it.each([
    ['gzip', gzipSync],
    ['x-gzip', gzipSync],
    ['zstd', zstdCompressSync],
  ])('can be sent with %s', async (coding, compress) => {
    const headers = { 'content-encoding': coding, 'content-type': 'application/json' };
    const body = compress(JSON.stringify({ value: LONG }));
    expect((await http.call('PUT', '/kv/sent', { headers, payload: body })).statusCode).toBe(201);
    expect((await http.call('GET', '/kv/sent')).json()).toMatchObject({ value: LONG });
  });

  it('are rejected while they expand, if they are corrupt, or if nobody knows the coding', async () => {
    const send = (coding: string, payload: Buffer) =>
      http.call('PUT', '/kv/sent', { headers: { 'content-encoding': coding, 'content-type': 'text/plain' }, payload });
    const compressed = { gzip: gzipSync(LONG.text), zstd: zstdCompressSync(LONG.text) };
    const large = { gzip: gzipSync(Buffer.alloc(BOMB_BYTES)), zstd: zstdCompressSync(Buffer.alloc(BOMB_BYTES)) };
    for (const coding of ['gzip', 'zstd'] as const) {
      // Whoever unpacks all of it finds that the end is missing.
      const bomb = large[coding].subarray(0, -8);
      expect(bomb.length).toBeLessThan(BOMB_BYTES / 1_000);
      expect((await send(coding, bomb)).json()).toMatchObject({ status: 413, code: 'VALUE_TOO_LARGE' });
      const whole = compressed[coding];
      for (const corrupt of [Buffer.from('plain'), whole.subarray(0, -8), Buffer.concat([whole, Buffer.from('more')])])
        expect((await send(coding, corrupt)).json()).toMatchObject({ status: 400, code: 'INVALID_BODY' });
    }
    const other = await send('br', Buffer.from('x'));
    expect(other.json()).toMatchObject({ status: 415, code: 'UNSUPPORTED_MEDIA_TYPE' });
    expect(other.headers['accept-encoding']).toBe('zstd, gzip');
  });
});
