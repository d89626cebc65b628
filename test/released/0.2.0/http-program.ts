import { expect } from 'vitest';
import { get, JSON_BODY, post, put, send } from '../requests.ts';

/** What was new in this release. `closed-cluster.yaml` has the access rules that these requests need. */

const TEXT = expect.stringMatching(/./) as string;
const LIST = expect.any(Array) as unknown[];
/** Valid until the year 2100, from the issuer in `closed-cluster.yaml`. */
const JWT =
  'eyJhbGciOiJFUzI1NiIsImtpZCI6ImsxIiwidHlwIjoiSldUIn0.eyJpc3MiOiJodHRwczovL2xvZ2luLmV4YW1wbGUvIiwiYXVkIjoic2hvcCIsInN1YiI6ImFkYSIsInJvbGVzIjpbInN0YWZmIl0sImV4cCI6NDEwMjQ0NDgwMH0.1ISCANo5rSqQWddBfaDMbhfXpc7GxO4UtbD61W9qz6FLSYS2aEejLf3QoRTkqkZXYpMqj2l_yeCKRL4wqPdnQw';

const bearer = (token: unknown) => ({ Authorization: `Bearer ${token as string}` });

export const HTTP_PROGRAM: Readonly<Record<string, (url: string) => Promise<void>>> = {
  'keeps text, and takes back what it answered': async (url) => {
    const page = {
      value: '<p>one</p>',
      contentType: 'text/html; charset=utf-8',
      expiresAt: '2099-12-31T00:00:00.000Z',
    };
    expect((await put(`${url}/kv/pages/start`, page)).status).toBe(201);
    const { body } = await get(`${url}/kv/pages/start`);
    expect(body).toMatchObject({ ...page, key: 'pages/start' });
    expect((await put(`${url}/kv/pages/start`, { ...body, value: '<p>two</p>' })).status).toBe(200);
    expect((await get(`${url}/kv/pages/start?raw`)).text).toBe('<p>two</p>');
    expect((await get(`${url}/kv/pages/start`)).body).toMatchObject({ ...page, value: '<p>two</p>', conflict: false });
    expect((await get(`${url}/kv/pages/`)).body.code).toBe('INVALID_KEY');
  },

  'limits how much a namespace holds': async (url) => {
    const baskets = `${url}/namespaces/baskets`;
    expect((await put(baskets, { quotaBytes: 1_000 })).body.quotaBytes).toBe(1_000);
    expect((await put(baskets, (await get(baskets)).body)).status).toBe(200);
    expect(await put(`${baskets}/kv/large`, { value: 'x'.repeat(2_000) })).toMatchObject({
      status: 507,
      body: { code: 'QUOTA_EXCEEDED', namespace: 'baskets', quotaBytes: 1_000 },
    });
    expect((await put(baskets, { quotaBytes: null })).status).toBe(200);
    expect((await put(`${baskets}/kv/large`, { value: 'x'.repeat(2_000) })).status).toBe(201);
  },

  'restores a dropped namespace': async (url) => {
    const drafts = `${url}/namespaces/drafts`;
    await put(drafts, {});
    await put(`${drafts}/kv/letter`, { value: 'Dear' });
    const dropped = await send('DELETE', drafts);
    expect([dropped.status, dropped.headers.get('meridian-restorable-until')]).toEqual([204, TEXT]);
    const { body } = await get(`${url}/namespaces?dropped=true`);
    const restorable = (body.dropped as { name: string; id: string }[]).find(({ name }) => name === 'drafts');
    const { id, ...times } = restorable as { name: string; id: string };
    expect(times).toEqual({ name: 'drafts', droppedAt: TEXT, restorableUntil: TEXT });
    expect((await post(`${drafts}/restore`, { id })).body).toMatchObject({ name: 'drafts', mode: 'eventual' });
    expect((await get(`${drafts}/kv/letter`)).body.value).toBe('Dear');
    expect((await send('DELETE', `${drafts}?purge=true`)).status).toBe(204);
    expect((await post(`${drafts}/restore`, {})).body.code).toBe('NAMESPACE_NOT_FOUND');
  },

  'gives tokens the rights of their roles': async (url) => {
    const grants = [{ verbs: ['read', 'list'], namespace: 'default', prefix: 'open/' }];
    expect((await put(`${url}/admin/roles/visitor`, { grants })).body).toEqual({ name: 'visitor', grants });
    expect((await get(`${url}/admin/roles/visitor`)).body).toEqual({ name: 'visitor', grants });
    const made = await post(`${url}/admin/tokens`, { name: 'guest', roles: ['visitor'], ttl: 3_600 });
    expect(made).toMatchObject({ status: 201, body: { name: 'guest', roles: ['visitor'], expiresAt: TEXT } });
    const { id, token } = made.body;
    expect((await get(`${url}/admin/tokens`)).body.tokens).toContainEqual(expect.objectContaining({ id }));

    await put(`${url}/kv/open/door`, { value: 1 });
    expect((await get(`${url}/kv/open/door`, bearer(token))).body.value).toBe(1);
    expect((await get(`${url}/kv/?prefix=open/`, bearer(token))).status).toBe(200);
    expect(await put(`${url}/kv/open/door`, { value: 2 }, bearer(token))).toMatchObject({
      status: 403,
      body: { code: 'FORBIDDEN', verb: 'write', namespace: 'default', key: 'open/door' },
    });
    expect((await get(`${url}/kv/closed`, bearer(token))).body.code).toBe('FORBIDDEN');
    expect((await send('DELETE', `${url}/admin/roles/visitor`)).body.code).toBe('ACCESS_CONFLICT');

    expect((await send('DELETE', `${url}/admin/tokens/${id as string}`)).status).toBe(204);
    const late = await get(`${url}/kv/open/door`, bearer(token));
    expect(late).toMatchObject({ status: 401, body: { code: 'UNAUTHENTICATED' } });
    expect(late.headers.get('www-authenticate')).toMatch(/^Bearer/);
    expect((await send('DELETE', `${url}/admin/roles/visitor`)).status).toBe(204);
    expect((await get(`${url}/admin/roles/visitor`)).body.code).toBe('ROLE_NOT_FOUND');
    expect((await send('DELETE', `${url}/admin/tokens/none`)).body.code).toBe('TOKEN_NOT_FOUND');
  },

  'logs in with the JWT of another issuer': async (url) => {
    expect((await get(`${url}/kv/?limit=1`, bearer(JWT))).status).toBe(200);
    expect((await put(`${url}/kv/a`, { value: 1 }, bearer(JWT))).body.code).toBe('FORBIDDEN');
  },

  'is told when to come back': async (url) => {
    await put(`${url}/admin/roles/slow`, { grants: [{ verbs: ['read'], namespace: '*' }] });
    const { token } = (await post(`${url}/admin/tokens`, { name: 'slow', roles: ['slow'] })).body;
    const answers = [];
    for (let at = 0; at < 3; at++) answers.push(await get(`${url}/kv/none`, bearer(token)));
    expect(answers.map(({ status }) => status)).toEqual([404, 404, 429]);
    expect(answers[2]?.body.code).toBe('RATE_LIMITED');
    expect(Number(answers[2]?.headers.get('retry-after'))).toBeGreaterThan(0);
  },

  'serves pages of other origins': async (url) => {
    const headers = { Origin: 'https://shop.example', 'Access-Control-Request-Method': 'PUT' };
    const asked = await send('OPTIONS', `${url}/kv/a`, headers);
    expect(asked.headers.get('access-control-allow-origin')).toBe('https://shop.example');
    expect(asked.headers.get('access-control-allow-methods')).toMatch(/\bPUT\b/);
  },

  'finishes an upgrade': async (url) => {
    const finished = { version: TEXT, isFinished: true, waitingFor: [] };
    expect((await get(`${url}/admin/upgrade`)).body).toMatchObject(finished);
    expect((await post(`${url}/admin/upgrade`, { action: 'finish' })).body).toMatchObject(finished);
  },

  'plans a layout, and changes to it': async (url) => {
    const shown = await get(`${url}/admin/layout`);
    const layout = shown.body as { version: number; regions: { stores: { capacity: number }[] }[] };
    expect(layout).toMatchObject({ phase: 'stable', retired: [], differingNodes: [] });
    const regions = layout.regions.map(({ stores, ...region }) => ({
      ...region,
      stores: stores.map((store) => ({ ...store, capacity: 2 })),
    }));
    const plan = await post(`${url}/admin/rebalance`, { dryRun: true, layout: { regions } });
    expect(plan.body).toMatchObject({
      version: layout.version,
      moves: [],
      refill: { keys: 0, seconds: 0 },
      thinner: [],
    });
    expect((await post(`${url}/admin/layout`, { action: 'retire', store: 'eu-1' })).body.code).toBe('LAYOUT_CONFLICT');

    const stale = { ...JSON_BODY, 'If-Match': '"0"' };
    expect((await send('PUT', `${url}/admin/layout`, stale, JSON.stringify({ regions }))).status).toBe(412);
    const begun = await post(`${url}/admin/rebalance`, { dryRun: false, version: layout.version, layout: { regions } });
    expect(begun).toMatchObject({ status: 202, body: { steps: 6, isPaused: false, isCancelled: false } });
    for (const action of ['pause', 'resume', 'cancel'])
      expect((await post(`${url}/admin/rebalance`, { action })).body).toMatchObject({ steps: 6, waitingFor: LIST });
    await expect.poll(async () => (await get(`${url}/admin/rebalance`)).body.phase).toBe('stable');
  },
};
