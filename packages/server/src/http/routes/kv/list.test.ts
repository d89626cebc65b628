import { beforeAll, beforeEach, describe, expect, it } from 'vitest';
import { type Opened, openHttp } from '../../http.testing.ts';

let opened: Opened;
beforeAll(async () => {
  opened = await openHttp();
});
beforeEach(async () => {
  await opened.reset();
  for (const key of ['a', 'b/1', 'b/2', 'c', 'ü', '\uffff', '😀'])
    await opened.put(`/kv/${encodeURIComponent(key)}`, { value: { at: key } });
});

const page = async (query: string) => (await opened.call('GET', `/kv/?${query}`)).json();
const keysOf = (body: { items: { key: string }[] }) => body.items.map((item) => item.key);

describe('GET /kv/', () => {
  it.each([true, false])('adds sizes, with values=%s', async (values) => {
    expect((await page(`sizes=true&values=${values}`)).items[0]).toMatchObject({ key: 'a', bytes: 10 });
  });

  it('lists envelopes in key order', async () => {
    const response = await opened.call('GET', '/kv');
    expect(keysOf(response.json())).toEqual(['a', 'b/1', 'b/2', 'c', 'ü', '\uffff', '😀']);
    expect(response.json().cursor).toBeUndefined();
    expect(response.json().items[0]).toEqual({
      key: 'a',
      value: { at: 'a' },
      context: (await opened.call('GET', '/kv/a')).json().context,
      time: expect.any(String),
      region: 'us-east',
      conflict: false,
      expiresAt: null,
    });
    expect(response.headers).toMatchObject({
      'meridian-session': String(
        (await opened.call('GET', `/kv/${encodeURIComponent('😀')}`)).headers['meridian-session'],
      ),
      'meridian-region': 'us-east',
      'cache-control': 'no-store',
    });
  });

  it('accepts prefix, start and end, also with a plus for a space', async () => {
    expect(keysOf(await page('prefix=b%2F'))).toEqual(['b/1', 'b/2']);
    expect(keysOf(await page('prefix=b/&start=b/2'))).toEqual(['b/2']);
    expect(keysOf(await page('start=b&end=c'))).toEqual(['b/1', 'b/2']);
    expect(keysOf(await page('start=b&end='))).toEqual(keysOf(await page('start=b')));
    expect(keysOf(await page('start=&end='))).toEqual(keysOf(await page('')));
    expect(keysOf(await page('prefix=%C3%BC'))).toEqual(['ü']);
    await opened.put('/kv/x%20y', { value: 1 });
    expect(keysOf(await page('prefix=x+y'))).toEqual(['x y']);
  });

  it('returns a cursor for each page but the last', async () => {
    const seen: string[] = [];
    let cursor = '';
    do {
      const body = await page(`limit=2${cursor}`);
      seen.push(...keysOf(body));
      cursor = body.cursor === undefined ? '' : `&cursor=${body.cursor}`;
    } while (cursor !== '');
    expect(seen).toEqual(['a', 'b/1', 'b/2', 'c', 'ü', '\uffff', '😀']);
  });

  it('lists the last keys first if the request asks for it', async () => {
    const first = await page('reverse=true&limit=5');
    expect(keysOf(first)).toEqual(['😀', '\uffff', 'ü', 'c', 'b/2']);
    expect(keysOf(await page(`reverse=true&limit=5&cursor=${first.cursor}`))).toEqual(['b/1', 'a']);
    expect(keysOf(await page('reverse=true&prefix=b/'))).toEqual(['b/2', 'b/1']);
    expect(keysOf(await page('reverse=false&limit=1'))).toEqual(['a']);
  });

  it('leaves out the values if the request asks for it', async () => {
    await opened.call('PUT', '/kv/a', { headers: { 'content-type': 'image/png' }, payload: 'x' });
    const [item] = (await page('values=false&limit=1')).items;
    expect(item).toEqual({
      key: 'a',
      contentType: 'image/png',
      context: expect.any(String),
      time: expect.any(String),
      region: 'us-east',
      conflict: false,
      expiresAt: null,
    });
  });

  it('shows siblings', async () => {
    const { context } = (await opened.call('GET', '/kv/a')).json();
    await opened.put('/kv/a', { value: 2 }, { 'meridian-context': context });
    await opened.put('/kv/a', { value: 3 }, { 'meridian-context': context, 'meridian-overlap': 'keep' });
    const [item] = (await page('limit=1')).items;
    expect(item).toMatchObject({ value: 3, conflict: true, siblings: [{ value: 3 }, { value: 2 }] });
  });

  it('returns a receipt if the request asks for one', async () => {
    const { headers } = await opened.call('GET', '/kv/', { headers: { 'meridian-receipt': '1' } });
    expect(JSON.parse(headers['meridian-receipt'] as string).level).toBe('eventual');
  });

  it.each([
    ['limit=0', 'INVALID_PARAMETER'],
    ['limit=1001', 'INVALID_PARAMETER'],
    ['limit=ten', 'INVALID_PARAMETER'],
    ['limit=', 'INVALID_PARAMETER'],
    ['limit=1&limit=2', 'INVALID_PARAMETER'],
    ['values=yes', 'INVALID_PARAMETER'],
    ['reverse=yes', 'INVALID_PARAMETER'],
    ['prefix=%FF', 'INVALID_PARAMETER'],
    [`prefix=${'x'.repeat(1025)}`, 'INVALID_PARAMETER'],
    ['cursor=forged', 'INVALID_CURSOR'],
    ['cursor=', 'INVALID_CURSOR'],
  ])('rejects %s', async (query, code) => {
    const response = await opened.call('GET', `/kv/?${query}`);
    expect([response.statusCode, response.json().code]).toEqual([400, code]);
  });

  it('lists only its namespace', async () => {
    expect((await opened.call('GET', '/namespaces/default/kv/?limit=1')).json().items).toHaveLength(1);
    expect((await opened.call('GET', '/namespaces/none/kv')).json().code).toBe('NAMESPACE_NOT_FOUND');
  });
});
