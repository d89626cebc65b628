import { beforeAll, beforeEach, describe, expect, it } from 'vitest';
import { NO_TOKENS } from '../../node/simulated-node.testing.ts';
import { JSON_HEADERS, type Opened, openHttp } from '../http.testing.ts';

let opened: Opened;
beforeAll(async () => {
  opened = await openHttp({ cluster: { accessRules: NO_TOKENS } });
});
beforeEach(() => opened.reset());

const send = (method: string, url: string, body: unknown) =>
  opened.call(method, url, { headers: JSON_HEADERS, payload: JSON.stringify(body) });

describe('/admin/tokens', () => {
  it('shows the secret of a token only when it is created', async () => {
    const created = await send('POST', '/admin/tokens', { name: 'shop', roles: ['writer'], ttl: 60 });
    const { id, expiresAt } = created.json();
    expect((Date.parse(expiresAt) - opened.node.nowMs) / 1000).toBeCloseTo(60, 0);
    const token = { id, name: 'shop', roles: ['writer'], expiresAt };
    expect([created.statusCode, created.json()]).toEqual([
      201,
      { ...token, token: expect.stringMatching(/^mrd_[\w-]+$/) },
    ]);
    expect(created.headers['cache-control']).toBe('no-store');
    expect((await opened.call('GET', '/admin/tokens')).json()).toEqual({ tokens: [token] });
    expect((await opened.call('DELETE', `/admin/tokens/${id}`)).statusCode).toBe(204);
    expect((await opened.call('DELETE', `/admin/tokens/${id}`)).json().code).toBe('TOKEN_NOT_FOUND');
  });

  it.each([{}, { name: 'A', roles: [] }, { name: 'a' }, { name: 'a', roles: [], ttl: 0 }, { name: 'a', roles: [''] }])(
    'rejects %j',
    async (body) => {
      expect((await send('POST', '/admin/tokens', body)).json().code).toBe('INVALID_BODY');
    },
  );
});

describe('/admin/roles', () => {
  const grants = [
    { verbs: ['read', 'list'], namespace: 'shop-*', prefix: 'cart/' },
    { verbs: ['admin'], namespace: '*' },
  ];

  it('creates, replaces, shows and deletes roles', async () => {
    const { roles: builtIn } = (await opened.call('GET', '/admin/roles')).json();
    const created = await send('PUT', '/admin/roles/shop', { grants });
    expect([created.statusCode, created.json()]).toEqual([201, { name: 'shop', grants }]);
    expect((await send('PUT', '/admin/roles/shop', { grants })).statusCode).toBe(200);
    expect((await opened.call('GET', '/admin/roles')).json()).toEqual({
      roles: [...builtIn, { name: 'shop', grants }],
    });
    expect((await opened.call('GET', '/admin/roles/shop')).json()).toEqual({ name: 'shop', grants });
    expect((await opened.call('DELETE', '/admin/roles/shop')).statusCode).toBe(204);
    expect((await opened.call('GET', '/admin/roles/shop')).json().code).toBe('ROLE_NOT_FOUND');
  });

  it.each([
    {},
    { grants: [{ verbs: [], namespace: 'a' }] },
    { grants: [{ verbs: ['write', 'own'], namespace: 'a' }] },
    { grants: [{ verbs: ['read'], namespace: 'a*b' }] },
    { grants: [{ verbs: ['read'], namespace: '' }] },
    { grants: [{ verbs: ['read'], namespace: 'a', prefix: 'ü'.repeat(513) }] },
    { grants: [{ verbs: ['read'], namespace: 'a', prefix: '\ud800' }] },
  ])('rejects %j', async (body) => {
    expect((await send('PUT', '/admin/roles/shop', body)).json().code).toBe('INVALID_BODY');
  });
});
