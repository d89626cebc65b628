import { beforeAll, beforeEach, describe, expect, it } from 'vitest';
import { JSON_HEADERS, type Opened, openHttp } from '../http.testing.ts';

let opened: Opened;
beforeAll(async () => {
  opened = await openHttp();
});
beforeEach(() => opened.reset());

const post = (url: string, body?: object) =>
  opened.call('POST', url, body ? { headers: JSON_HEADERS, payload: JSON.stringify(body) } : {});
const base64 = (text: string): string => Buffer.from(text).toString('base64');
const VALUE = { body: base64('1'), contentType: 'application/json' };

describe('/admin/backups', () => {
  it('starts a backup, and says how far the stores are', async () => {
    expect((await opened.call('GET', '/admin/backups')).json()).toMatchObject({ stores: [{ state: 'none' }] });
    const started = await post('/admin/backups', { target: 'file:///backups' });
    // The cluster file has no targets, so no namespace is backed up regularly.
    const state = {
      stores: [{ store: 'us-east-1', target: 'file:///backups', state: 'done' }],
      missing: [],
      uncovered: ['default'],
    };
    expect([started.statusCode, started.json()]).toEqual([202, expect.objectContaining({ missing: [] })]);
    await opened.node.onCluster((cluster) => cluster.settle());
    expect((await opened.call('GET', '/admin/backups')).json()).toMatchObject(state);
  });

  it.each(['1500', 'soon'])('passes a number on if the timeout is %s, although no schema checks it', async (sent) => {
    await opened.call('GET', '/admin/backups', { headers: { 'meridian-timeout': sent } });
    expect(opened.node.argumentsOf('backups.status')).toMatchObject([[{ timeoutMs: Number(sent) || 5_000 }]]);
  });

  it.each([undefined, {}, { target: '' }, { target: 7 }, { target: 'file:///a', secretKey: 'AGE-SECRET-KEY-1' }])(
    'rejects %j',
    async (body) => {
      const { statusCode, payload } = await post('/admin/backups', body);
      expect([400, 415]).toContain(statusCode);
      expect(payload).not.toContain('AGE-SECRET-KEY-1');
      expect(opened.node.namesOfCalls).toEqual([]);
    },
  );
});

describe('/admin/restore', () => {
  it('rejects a generation so high that nodes could not list the earlier ones', async () => {
    expect((await post('/admin/restore/shop', { formerGeneration: 1_000_001 })).statusCode).toBe(400);
  });

  it('prepares a namespace, and takes in values', async () => {
    const prepared = await post('/admin/restore/shop', { mode: 'strong', formerGeneration: 1 });
    expect([prepared.statusCode, prepared.json()]).toEqual([201, { id: 'shop.2' }]);
    const values = [VALUE, { body: base64('text'), contentType: 'text/plain', expiresAtMs: 7 }];
    const written = await post('/admin/restore', { into: 'shop.2', records: [{ key: 'a/b', values }] });
    expect([written.statusCode, written.json()]).toEqual([200, { written: 1, kept: 0, expired: 0 }]);
    expect(opened.node.argumentsOf('backupRestore.write')).toMatchObject([
      ['shop.2', [{ key: 'a/b', values: [{}, { expiresAtMs: 7 }] }], { replace: false }, {}],
    ]);
  });

  it.each([
    [{ records: [] }, 'INVALID_BODY'],
    [{ into: 'shop', records: [{ key: '', values: [VALUE] }] }, 'INVALID_KEY'],
    [{ into: 'shop', records: [{ key: 'k'.repeat(2_000), values: [VALUE] }] }, 'INVALID_KEY'],
    [{ into: 'shop', records: [{ key: 'k', values: [{ ...VALUE, body: '%' }] }] }, 'INVALID_BODY'],
    [{ into: 'shop', records: [{ key: 'k', values: [{ ...VALUE, body: base64('{') }] }] }, 'INVALID_BODY'],
    [{ into: 'shop', records: [{ key: 'k', values: [{ ...VALUE, expiresAtMs: -1 }] }] }, 'INVALID_BODY'],
    [{ into: 'shop', records: [{ key: 'k', values: [{ ...VALUE, contentType: 'a\nb' }] }] }, 'INVALID_BODY'],
  ])('rejects %j', async (body, code) => {
    const rejected = await post('/admin/restore', body);
    expect([rejected.statusCode, rejected.json().code]).toEqual([400, code]);
    expect(opened.node.namesOfCalls).toEqual([]);
  });
});
