import { MeridianError } from '@meridian/core/base/errors';
import { beforeAll, beforeEach, describe, expect, it } from 'vitest';
import { type Opened, openHttp } from '../../http.testing.ts';

let opened: Opened;
beforeAll(async () => {
  opened = await openHttp();
});
beforeEach(() => opened.reset());

const call = (method: string, url: string, headers: Record<string, string> = {}, payload?: string | Buffer) =>
  opened.call(method, url, { headers, ...(payload === undefined ? {} : { payload }) });

describe('DELETE /kv/{key}', () => {
  it('deletes a value, and reports a key without one', async () => {
    const written = await opened.put('/kv/a', { value: 1 });
    const response = await call('DELETE', '/kv/a');
    const context = (await call('GET', '/kv/a')).headers['meridian-context'];
    expect([undefined, written.headers['meridian-context']]).not.toContain(context);
    expect([response.statusCode, response.payload, response.headers['meridian-context']]).toEqual([204, '', context]);
    const again = await call('DELETE', '/kv/a');
    expect([again.statusCode, again.json().code, again.headers['meridian-context']]).toEqual([
      404,
      'KEY_NOT_FOUND',
      context,
    ]);
  });
});

describe('DELETE /kv/', () => {
  const keysLeft = async () =>
    (await call('GET', '/kv/?values=false')).json().items.map(({ key }: { key: string }) => key);

  beforeEach(async () => {
    for (const key of ['cart:1', 'cart:2', 'cart:3', 'user:1']) await opened.put(`/kv/${key}`, { value: 1 });
  });

  it('counts or deletes the keys with a prefix', async () => {
    expect((await call('DELETE', '/kv/?prefix=cart:&dryRun=true')).json()).toEqual({ deleted: 3, more: false });
    expect((await call('DELETE', '/kv/?prefix=cart:&limit=2')).json()).toEqual({ deleted: 2, more: true });
    expect(await keysLeft()).toEqual(['cart:3', 'user:1']);
    const last = await call('DELETE', '/kv/?prefix=cart:');
    expect([last.statusCode, last.json(), last.headers['meridian-region']]).toEqual([
      200,
      { deleted: 1, more: false },
      'us-east',
    ]);
    expect(await keysLeft()).toEqual(['user:1']);
    expect((await call('DELETE', '/kv/?prefix=cart:')).json()).toEqual({ deleted: 0, more: false });
  });

  it('deletes more than a page', async () => {
    const operations = Array.from({ length: 1_000 }, (_none, at) => ({ op: 'put', key: `cart:x${at}`, value: at }));
    await call('POST', '/kv/batch', { 'content-type': 'application/json' }, JSON.stringify({ operations }));
    expect((await call('DELETE', '/kv/?prefix=cart:')).json()).toEqual({ deleted: 1_003, more: false });
  });

  it.each(['', '?prefix=', '?prefix', '?prefix=a&limit=0', '?prefix=a&start=b'])(
    'deletes nothing for %j, as scripts send it by mistake',
    async (query) => {
      const response = await call('DELETE', `/kv/${query}`);
      expect([response.statusCode, response.json().code]).toEqual([400, 'INVALID_PARAMETER']);
      expect(await keysLeft()).toHaveLength(4);
    },
  );

  it('says how many keys were deleted before an error', async () => {
    const { listing } = opened.service;
    const deletePage = listing.deletePage.bind(listing);
    listing.deletePage = async (namespace, range, options) => ({
      ...(await deletePage(namespace, { ...range, limit: 2 }, options)),
      failure: new MeridianError('STORE_FULL', 'The disk is full.'),
    });
    const response = await call('DELETE', '/kv/?prefix=cart:');
    expect([response.statusCode, response.json()]).toEqual([
      507,
      expect.objectContaining({
        code: 'STORE_FULL',
        deleted: 2,
        detail: 'The disk is full. 2 keys were deleted before this error. Send the request again to delete the rest.',
      }),
    ]);
  });
});
