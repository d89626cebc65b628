import { beforeAll, beforeEach, describe, expect, it } from 'vitest';
import { REPLICAS, SHAPE } from '../../../../../../test/shapes/shapes.ts';
import { type Opened, openHttp } from '../../http.testing.ts';

let opened: Opened;
beforeAll(async () => {
  opened = await openHttp();
});
beforeEach(() => opened.reset());

const call = (method: string, url: string, headers: Record<string, string> = {}, payload?: string | Buffer) =>
  opened.call(method, url, { headers, ...(payload === undefined ? {} : { payload }) });
const bytesOf = async (url: string) => (await call('GET', url, { accept: 'application/octet-stream' })).rawPayload;

describe('GET /kv/{key}', () => {
  it('returns the envelope with its fields in order, and all headers', async () => {
    const written = await opened.put('/kv/cart:7', { value: { items: 3 } });
    const { context, time } = written.json();
    const response = await call('GET', '/kv/cart:7');
    expect(response.statusCode).toBe(200);
    expect(time).toMatch(/^2026-01-01T[^"]+Z$/);
    expect(response.payload).toBe(
      `{"key":"cart:7","value":{"items":3},"context":"${context}","time":"${time}","region":"us-east","conflict":false,"expiresAt":null}`,
    );
    expect(response.headers).toMatchObject({
      'content-type': 'application/json; charset=utf-8',
      etag: String(written.headers.etag),
      'meridian-context': context,
      'meridian-session': String(written.headers['meridian-session']),
      'meridian-region': 'us-east',
      'cache-control': 'no-store',
      'x-content-type-options': 'nosniff',
    });
    expect(response.headers['access-control-allow-origin']).toBeUndefined();
  });

  it('takes a bound on staleness from the query or a header, and only with a unit', async () => {
    await call('GET', '/kv/a?max-staleness=1.5s');
    await call('GET', '/kv/a', { 'meridian-max-staleness': '2m' });
    await call('GET', '/kv/a?max-staleness=1h', { 'meridian-max-staleness': '700ms' });
    expect(opened.node.calls.map(({ options }) => options.maxStalenessMs)).toEqual([1_500, 120_000, 700]);
    const rejected = await call('GET', '/kv/a?max-staleness=5');
    expect([rejected.statusCode, rejected.json().detail]).toEqual([400, expect.stringContaining('with its unit')]);
  });

  it('returns the context of a key without a value', async () => {
    await opened.put('/kv/a', { value: 1 });
    const { headers: deleted } = await call('DELETE', '/kv/a');
    const response = await call('GET', '/kv/a');
    expect([response.statusCode, response.json().code]).toEqual([404, 'KEY_NOT_FOUND']);
    expect(response.headers).toMatchObject({
      'content-type': 'application/problem+json',
      'meridian-context': String(deleted['meridian-context']),
      'meridian-session': String(deleted['meridian-session']),
    });
  });

  it('returns a receipt if the request asks for one', async () => {
    await opened.put('/kv/a', { value: 1 });
    const receipt = JSON.parse(
      (await call('GET', '/kv/a?consistency=quorum', { 'meridian-receipt': '1' })).headers[
        'meridian-receipt'
      ] as string,
    );
    expect(receipt).toMatchObject({
      region: 'us-east',
      store: expect.stringMatching(/^us-east-1\.\w+$/),
      level: 'quorum',
      replicasAsked: SHAPE === 'zone-down' ? 2 : REPLICAS,
    });
    expect((await call('GET', '/kv/a', { 'meridian-receipt': '0' })).headers['meridian-receipt']).toBeUndefined();
  });

  it('returns 304 if the value still has the tag', async () => {
    const earlier = String((await opened.put('/kv/a', { value: 0 })).headers.etag);
    const etag = String((await opened.put('/kv/a', { value: 1 })).headers.etag);
    for (const tag of [etag, `W/${etag}`, `"x", ${etag}`, '*']) {
      const response = await call('GET', '/kv/a', { 'if-none-match': tag });
      expect([response.statusCode, response.payload, response.headers.etag, response.headers.vary]).toEqual([
        304,
        '',
        etag,
        'Accept, Accept-Encoding',
      ]);
    }
    expect((await call('GET', '/kv/a', { 'if-none-match': earlier })).statusCode).toBe(200);
    expect((await call('GET', '/kv/a', { 'if-match': earlier })).json().code).toBe('CONDITION_FAILED');
    expect((await call('GET', '/kv/a', { 'if-match': etag })).statusCode).toBe(200);
  });

  it('sends the value if the tag belongs to the other form', async () => {
    await call('PUT', '/kv/a', { 'content-type': 'text/plain' }, 'hello');
    const paths = { envelope: '/kv/a', bytes: '/kv/a?raw' };
    const tags = { envelope: '', bytes: '' };
    for (const form of ['envelope', 'bytes'] as const)
      tags[form] = (await call('GET', paths[form])).headers.etag as string;
    const statusOf = async (path: string, headers: Record<string, string>) =>
      (await call('GET', path, headers)).statusCode;
    expect(await statusOf(paths.envelope, { 'if-none-match': tags.bytes })).toBe(200);
    expect(await statusOf(paths.bytes, { 'if-none-match': tags.envelope })).toBe(200);
    expect(await statusOf('/kv/a', { accept: 'text/plain', 'if-none-match': tags.envelope })).toBe(200);
    for (const form of ['envelope', 'bytes'] as const) {
      const response = await call('GET', paths[form], { 'if-none-match': tags[form] });
      expect([response.statusCode, response.headers.etag]).toEqual([304, tags[form]]);
      // `If-Match` accepts the tag of either form.
      for (const tag of [tags.envelope, tags.bytes]) expect(await statusOf(paths[form], { 'if-match': tag })).toBe(200);
    }
  });

  it('recognises its tags after a proxy has compressed the response', async () => {
    await opened.put('/kv/a', { value: 1 });
    for (const path of ['/kv/a', '/kv/a?raw']) {
      const tag = ((await call('GET', path)).headers.etag as string).slice(1, -1);
      for (const sent of [`W/"${tag}"`, `"${tag}-gzip"`, `"${tag}-br"`, `"${tag}--gzip"`, `W/"${tag}-zstd"`]) {
        expect((await call('GET', path, { 'if-none-match': sent })).statusCode, sent).toBe(304);
        expect((await call('GET', path, { 'if-match': sent })).statusCode, sent).toBe(200);
      }
    }
  });

  it('chooses the form by Accept', async () => {
    await opened.put('/kv/a', { value: 1 });
    const form = async (accept: string) => (await call('GET', '/kv/a', { accept })).payload.slice(0, 1);
    for (const accept of [
      '*/*',
      'application/json',
      'text/html,*/*;q=0.8',
      'application/*',
      'application/json, application/octet-stream',
    ])
      expect(await form(accept)).toBe('{');
    for (const accept of [
      'application/octet-stream',
      'application/octet-stream, application/json;q=0.5',
      'text/plain, application/octet-stream',
    ])
      expect(await form(accept)).toBe('1');
    expect((await call('GET', '/kv/a', { accept: 'image/png' })).statusCode).toBe(406);
    expect((await call('GET', '/kv/none', { accept: 'image/png' })).statusCode).toBe(404);
  });

  it('prevents browsers from running a raw value', async () => {
    await call('PUT', '/kv/a', { 'content-type': 'text/html' }, '<script>1</script>');
    const { headers } = await call('GET', '/kv/a?raw');
    expect(headers).toMatchObject({
      'content-type': 'text/html',
      'x-content-type-options': 'nosniff',
      'content-security-policy': "sandbox; default-src 'none'",
    });
  });

  it('responds to HEAD with only the headers', async () => {
    const etag = String((await opened.put('/kv/a', { value: 1 })).headers.etag);
    const [head, get] = [await call('HEAD', '/kv/a'), await call('GET', '/kv/a')];
    expect([head.statusCode, head.payload]).toEqual([200, '']);
    expect(head.headers['content-length']).toBe(get.headers['content-length']);
    expect(head.headers.etag).toBe(etag);
    expect((await call('HEAD', '/kv/none')).statusCode).toBe(404);
  });

  it('returns large values completely', async () => {
    const text = 'é'.repeat(100_000);
    await opened.put('/kv/a', { value: text });
    expect((await call('GET', '/kv/a')).json().value).toBe(text);
    const bytes = Buffer.alloc(300_000, 7);
    await call('PUT', '/kv/b', { 'content-type': 'a/b' }, bytes);
    expect((await bytesOf('/kv/b')).equals(bytes)).toBe(true);
  });
});
