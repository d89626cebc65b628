import { createHash } from 'node:crypto';
import { gunzipSync } from 'node:zlib';
import { beforeAll, describe, expect, it } from 'vitest';
import { type Opened, openHttp } from '../http.testing.ts';

const BROWSER = { accept: 'text/html,*/*;q=0.8', 'accept-encoding': 'gzip, deflate' };
const GZIPPED_BYTES_MAX = 100 * 1_024;

let opened: Opened;
beforeAll(async () => {
  opened = await openHttp();
});

describe('/console/', () => {
  it('is a small page that may run its own script only, and be framed by nobody', async () => {
    const response = await opened.call('GET', '/console/', { headers: BROWSER });
    expect(response.rawPayload.length).toBeLessThan(GZIPPED_BYTES_MAX);
    const html = gunzipSync(response.rawPayload).toString('utf8');
    const [, script = ''] = /<script type="module">(.*?)<\/script>/s.exec(html) ?? [];
    const policy = String(response.headers['content-security-policy']);
    expect(policy).toMatch(/^default-src 'none'; /);
    expect(policy).toContain(`script-src 'sha256-${createHash('sha256').update(script).digest('base64')}';`);
    expect(policy).toContain("frame-ancestors 'none'");
    expect(html).not.toMatch(/ (?:src|href)="(?!data:)/);
  });

  it('is not sent again while it is the same', async () => {
    const { headers, payload } = await opened.call('GET', '/console/');
    expect(payload).toMatch(/^<!doctype html>/);
    const again = await opened.call('GET', '/console', { headers: { 'if-none-match': String(headers.etag) } });
    expect([again.statusCode, again.payload]).toEqual([304, '']);
  });

  it('has another tag when it is compressed, also in a 304', async () => {
    const get = (headers: Record<string, string>) => opened.call('GET', '/console/', { headers });
    const plain = (await get({ 'accept-encoding': 'gzip;q=0' })).headers;
    expect(plain['content-encoding']).toBeUndefined();
    const etag = `${plain.etag?.slice(0, -1)}-gzip"`;
    expect((await get(BROWSER)).headers.etag).toBe(etag);
    expect(await get({ ...BROWSER, 'if-none-match': etag })).toMatchObject({ statusCode: 304, headers: { etag } });
  });
});

describe('/', () => {
  it('leads browsers to the console', async () => {
    const response = await opened.call('GET', '/', { headers: BROWSER });
    expect([response.statusCode, response.headers.location]).toEqual([302, '/console/']);
  });

  it('gives other clients the paths of the console and the documentation', async () => {
    const response = await opened.call('GET', '/');
    const paths = { console: '/console/', docs: '/docs/', openapi: '/openapi.json' };
    expect([response.statusCode, response.headers.vary, response.json()]).toEqual([200, 'Accept', paths]);
  });

  it('leads to the description of the API if the console is off', async () => {
    const without = await openHttp({ hasConsole: false });
    expect((await without.call('GET', '/', { headers: BROWSER })).headers.location).toBe('/docs/');
    expect((await without.call('GET', '/')).json()).not.toHaveProperty('console');
    expect((await without.call('GET', '/console/')).json().code).toBe('NO_SUCH_PATH');
  });
});
