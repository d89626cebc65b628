import { gzipSync } from 'node:zlib';
import { expect } from 'vitest';
import { get, JSON_BODY, patch, post, put, send } from '../requests.ts';

const TIME = expect.stringMatching(/^\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d\.\d{3}Z$/) as string;
const TEXT = expect.stringMatching(/./) as string;
const LIST = expect.any(Array) as unknown[];
/** Valid until the year 2100, from the issuer in `closed-cluster.yaml`. */
const JWT =
  'eyJhbGciOiJFUzI1NiIsImtpZCI6ImsxIiwidHlwIjoiSldUIn0.eyJpc3MiOiJodHRwczovL2xvZ2luLmV4YW1wbGUvIiwiYXVkIjoic2hvcCIsInN1YiI6ImFkYSIsInJvbGVzIjpbInN0YWZmIl0sImV4cCI6NDEwMjQ0NDgwMH0.1ISCANo5rSqQWddBfaDMbhfXpc7GxO4UtbD61W9qz6FLSYS2aEejLf3QoRTkqkZXYpMqj2l_yeCKRL4wqPdnQw';

const bearer = (token: unknown) => ({ Authorization: `Bearer ${token as string}` });
const withWriteId = (id: string) => ({ Accept: `application/json;write-id=${id}` });

/** Requests as the manual shows them, or as the release's client sends them. `closed-cluster.yaml` has the access rules that they need. */
export const HTTP_PROGRAM: Readonly<Record<string, (url: string) => Promise<void>>> = {
  'writes, reads and deletes a value': async (url) => {
    const created = await put(`${url}/kv/cart:7`, { value: { items: 3 } });
    expect(created).toMatchObject({
      status: 201,
      body: { key: 'cart:7', context: TEXT, time: TIME, region: 'us-east', expiresAt: null },
    });
    expect(created.headers.get('etag')).toMatch(/^"[^"]+"$/);
    expect(created.headers.get('meridian-context')).toBe(created.body.context);
    expect(created.headers.get('meridian-session')).toMatch(/./);
    expect(created.headers.get('meridian-region')).toBe('us-east');
    expect((await put(`${url}/kv/cart:7`, { value: { items: 4 } })).status).toBe(200);
    const read = await get(`${url}/kv/cart:7`, { 'X-Request-Id': 'order-17' });
    expect(read).toMatchObject({
      status: 200,
      body: { key: 'cart:7', value: { items: 4 }, context: TEXT, region: 'us-east', conflict: false, expiresAt: null },
    });
    expect(read.headers.get('x-request-id')).toBe('order-17');
    expect(read.headers.get('cache-control')).toBe('no-store');
    const tag = read.headers.get('etag') as string;
    expect((await get(`${url}/kv/cart:7`, { 'If-None-Match': tag })).status).toBe(304);
    expect((await get(`${url}/kv/cart:7`, { 'If-Match': '"another"' })).body.code).toBe('CONDITION_FAILED');
    expect((await send('HEAD', `${url}/kv/cart:7`)).headers.get('etag')).toBe(tag);
    expect((await send('DELETE', `${url}/kv/cart:7`)).status).toBe(204);
    const gone = await get(`${url}/kv/cart:7`);
    expect(gone.headers.get('content-type')).toMatch(/^application\/problem\+json/);
    expect(gone.headers.get('meridian-context')).toMatch(/./);
    expect(gone).toMatchObject({
      status: 404,
      body: { type: 'urn:meridian:error:KEY_NOT_FOUND', code: 'KEY_NOT_FOUND', status: 404, detail: TEXT },
    });
    expect((await send('DELETE', `${url}/kv/cart:7`)).body.code).toBe('KEY_NOT_FOUND');
  },

  'keeps bytes with their type': async (url) => {
    const png = new Uint8Array([0, 255, 254, 65]);
    expect((await send('PUT', `${url}/kv/photo?ttl=600`, { 'Content-Type': 'image/png' }, png)).status).toBe(201);
    expect((await get(`${url}/kv/photo`)).body).toMatchObject({
      value: 'AP/+QQ==',
      encoding: 'base64',
      contentType: 'image/png',
      expiresAt: TIME,
    });
    for (const [query, accept] of [
      ['?raw', '*/*'],
      ['?raw=1', '*/*'],
      ['', 'application/octet-stream'],
      ['', 'image/png'],
    ] as const) {
      const answer = await fetch(`${url}/kv/photo${query}`, { headers: { Accept: accept } });
      expect(answer.headers.get('content-type')).toBe('image/png');
      expect(await answer.bytes()).toEqual(png);
    }
    const envelope = { value: 'AP/+QQ==', encoding: 'base64', contentType: 'image/png' };
    expect((await put(`${url}/kv/photo`, envelope)).status).toBe(200);
    await send('PUT', `${url}/kv/note`, { 'Content-Type': 'text/plain' }, 'hello');
    expect((await get(`${url}/kv/note?raw`)).text).toBe('hello');
    await put(`${url}/kv/exact`, { value: null });
    await send('PUT', `${url}/kv/exact`, JSON_BODY, '{"value":{"n":12345678901234567890,"x":1.0}}');
    expect((await get(`${url}/kv/exact?raw`)).text).toBe('{"n":12345678901234567890,"x":1.0}');
  },

  'creates a value once, under a key of any text': async (url) => {
    const key = 'a/b ü+%';
    const created = await post(`${url}/kv/`, { key, value: 1, ttl: 60 });
    expect(created).toMatchObject({ status: 201, body: { key, expiresAt: TIME } });
    expect(created.headers.get('location')).toBe(`/kv/${encodeURIComponent(key)}`);
    expect((await get(url + created.headers.get('location'))).body).toMatchObject({ key, value: 1 });
    expect(await post(`${url}/kv`, { key, value: 2 })).toMatchObject({ status: 409, body: { code: 'KEY_EXISTS' } });
  },

  'sees concurrent values, and resolves them': async (url) => {
    await put(`${url}/kv/list`, { value: 'milk' });
    await put(`${url}/kv/list`, { value: 'bread' }, { 'Meridian-Context': '' });
    const { body } = await get(`${url}/kv/list`);
    expect(body).toMatchObject({ value: 'bread', conflict: true, siblings: [{ value: 'bread' }, { value: 'milk' }] });
    await put(`${url}/kv/list`, { value: 'both' }, { 'Meridian-Context': body.context as string });
    expect((await get(`${url}/kv/list`)).body).toMatchObject({ value: 'both', conflict: false });
  },

  'lists keys, page after page': async (url) => {
    for (const at of [1, 2, 3, 4]) await put(`${url}/kv/page:${at}`, { value: at });
    const first = await get(`${url}/kv/?prefix=page:&limit=3`);
    expect(first.body.items).toMatchObject([1, 2, 3].map((at) => ({ key: `page:${at}`, value: at, context: TEXT })));
    const last = await get(`${url}/kv/?prefix=page:&limit=3&cursor=${first.body.cursor as string}`);
    expect(last.body.items).toMatchObject([{ key: 'page:4', value: 4 }]);
    expect(last.body).not.toHaveProperty('cursor');
    const range = await get(`${url}/kv?start=page:2&end=page:4&values=false`);
    expect(range.body.items).toMatchObject([{ key: 'page:2' }, { key: 'page:3' }]);
    expect((range.body.items as object[])[0]).not.toHaveProperty('value');
  },

  'sends many operations at once': async (url) => {
    const operations = [
      { op: 'put', key: 'batch', value: [1], ttl: 60 },
      { op: 'get', key: 'batch' },
      { op: 'delete', key: 'batch' },
      { op: 'get', key: 'batch' },
    ];
    expect(await post(`${url}/kv/batch`, { operations })).toMatchObject({
      status: 200,
      body: {
        results: [
          { status: 201, key: 'batch' },
          { status: 200, key: 'batch', value: [1] },
          { status: 204 },
          { status: 404, code: 'KEY_NOT_FOUND' },
        ],
      },
    });
  },

  'guards a value in a strong namespace': async (url) => {
    const made = await put(`${url}/namespaces/doors`, { mode: 'strong' });
    expect(made).toMatchObject({ status: 201, body: { name: 'doors', mode: 'strong', placement: 'all' } });
    expect((await put(`${url}/namespaces/doors`, { ledger: { keepSeconds: 60 } })).status).toBe(200);
    expect((await put(`${url}/namespaces/doors`, { mode: 'eventual' })).body.code).toBe('NAMESPACE_CONFLICT');
    const door = `${url}/namespaces/doors/kv/front`;
    const taken = await put(door, { value: 'ada' }, { 'If-None-Match': '*' });
    expect(taken.status).toBe(201);
    const refused = await put(door, { value: 'bob' }, { 'If-None-Match': '*' });
    expect(refused).toMatchObject({ status: 412, body: { code: 'CONDITION_FAILED' } });
    const mine = { 'If-Match': taken.headers.get('etag') as string, 'Idempotency-Key': 'step-1' };
    const passed = await put(door, { value: 'bob' }, mine);
    expect(passed.status).toBe(200);
    const again = await put(door, { value: 'bob' }, mine);
    expect([again.status, again.headers.get('etag')]).toEqual([200, passed.headers.get('etag')]);
    expect((await put(door, { value: 'eve' }, mine)).body.code).toBe('IDEMPOTENCY_KEY_REUSED');
    expect((await send('DELETE', door, { 'If-Match': taken.headers.get('etag') as string })).status).toBe(412);
    const tagOfBytes = (await get(`${door}?raw`)).headers.get('etag') as string;
    expect((await send('DELETE', door, { 'If-Match': tagOfBytes })).status).toBe(204);
    const eventual = await put(`${url}/kv/any`, { value: 1 }, { 'If-Match': '*' });
    expect(eventual).toMatchObject({ status: 409, body: { code: 'CONDITION_NEEDS_STRONG_NAMESPACE' } });
  },

  'drops a namespace': async (url) => {
    expect((await send('DELETE', `${url}/namespaces/doors`)).body.code).toBe('INVALID_PARAMETER');
    expect((await send('DELETE', `${url}/namespaces/doors?confirm=doors`)).status).toBe(204);
    expect((await get(`${url}/namespaces/doors`)).body.code).toBe('NAMESPACE_NOT_FOUND');
  },

  'brings a hidden value back': async (url) => {
    await put(`${url}/namespaces/people`, { conflict: 'lww', defaultTtl: 3600 });
    await put(`${url}/namespaces/people/kv/ada`, { value: 'first' });
    await put(`${url}/namespaces/people/kv/ada`, { value: 'second' }, { 'Meridian-Context': '' });
    const ledger = await get(`${url}/namespaces/people/ledger?key=ada`);
    expect(ledger.body.items).toMatchObject([{ id: TEXT, key: 'ada', value: 'first', time: TIME, hiddenAt: TIME }]);
    const [{ id }] = ledger.body.items as [{ id: string }];
    expect((await post(`${url}/namespaces/people/ledger/restore`, { key: 'ada', id })).status).toBe(200);
    expect((await get(`${url}/namespaces/people/kv/ada`)).body).toMatchObject({ value: 'first', expiresAt: TIME });
  },

  'asks for a guarantee, and how it was kept': async (url) => {
    const wanted = { 'Meridian-Receipt': '1' };
    const written = await put(`${url}/kv/sure?consistency=quorum`, { value: 1 }, wanted);
    const receipt = JSON.parse(written.headers.get('meridian-receipt') as string) as object;
    expect(receipt).toMatchObject({ region: 'us-east', level: 'quorum', replicasAsked: 2, replicasAnswered: 2 });
    for (const name of ['node', 'store', 'rounds', 'hops', 'tookMs', 'stalenessMs'])
      expect(receipt).toHaveProperty(name);
    const session = written.headers.get('meridian-session') as string;
    const read = await get(`${url}/kv/sure?consistency=session`, { 'Meridian-Session': session });
    expect(read.body.value).toBe(1);
    expect((await get(`${url}/kv/sure?consistency=strong`)).body.value).toBe(1);
  },

  'tells errors by their codes': async (url) => {
    const value = { value: 1 };
    const answers = await Promise.all([
      get(`${url}/nowhere`),
      put(`${url}/health/`, value),
      send('PUT', `${url}/kv/x`, JSON_BODY, '{'),
      put(`${url}/kv/x`, { ...value, more: 1 }),
      get(`${url}/kv/x?consistency=perfect`),
      get(`${url}/kv/x?unknown=1`),
      put(`${url}/kv/x`, value, { 'Meridian-Context': 'forged' }),
      get(`${url}/kv/x`, { 'Meridian-Session': 'forged' }),
      get(`${url}/kv/?cursor=forged`),
      get(`${url}/kv/${'x'.repeat(1_025)}`),
      get(`${url}/namespaces/none/kv/x`),
      put(`${url}/namespaces/No%20Name`, {}),
      send('POST', `${url}/kv/`, { 'Content-Type': 'text/plain' }, 'x'),
      post(`${url}/namespaces/default/ledger/restore`, { key: 'x', id: 'none' }),
    ]);
    expect(answers.map(({ status, body }) => `${status} ${body.code as string}`)).toEqual([
      '404 NO_SUCH_PATH',
      '405 METHOD_NOT_ALLOWED',
      '400 INVALID_BODY',
      '400 INVALID_BODY',
      '400 INVALID_PARAMETER',
      '400 INVALID_PARAMETER',
      '400 INVALID_CONTEXT',
      '400 INVALID_SESSION',
      '400 INVALID_CURSOR',
      '400 INVALID_KEY',
      '404 NAMESPACE_NOT_FOUND',
      '400 INVALID_NAMESPACE',
      '415 UNSUPPORTED_MEDIA_TYPE',
      '404 LEDGER_ENTRY_NOT_FOUND',
    ]);
    expect(answers[1]?.headers.get('allow')).toMatch(/\bGET\b/);
  },

  'watches the cluster': async (url) => {
    expect((await get(`${url}/health`)).body).toMatchObject({ status: TEXT, node: 'us-1', region: 'us-east' });
    expect((await get(`${url}/health/live`)).status).toBe(200);
    expect((await get(`${url}/health/ready`)).status).toBe(200);
    expect((await get(`${url}/metrics`)).headers.get('content-type')).toMatch(/^text\/plain/);
    expect((await get(`${url}/admin/metrics`)).text).toContain('"meridian_operations_total"');
    const { regions } = (await get(`${url}/admin/regions`)).body;
    expect(regions).toMatchObject([{ name: 'us-east', nodes: [{ name: 'us-1' }] }, { name: 'eu-central' }]);
    expect((await get(`${url}/admin/ring?key=x`)).body).toMatchObject({ key: 'x', namespace: 'default' });
    expect((await get(`${url}/openapi.json`)).body.openapi).toMatch(/^3\./);
    expect((await get(`${url}/docs`)).status).toBe(200);
  },

  'copies changes': async (url) => {
    await put(`${url}/kv/copied`, { value: 1 });
    const { body } = await get(`${url}/replicate/changes?since=0&limit=1000&namespace=default`);
    expect(body).toMatchObject({ store: TEXT, upTo: expect.any(Number) as number, isComplete: true });
    const records = (body.changes as { record: { key: string } }[])
      .map(({ record }) => record)
      .filter(({ key }) => key === 'copied');
    expect((await post(`${url}/replicate`, { records })).body).toEqual({ applied: 0, ignored: 1, concurrent: 0 });
    expect((await post(`${url}/replicate/sync`, { region: 'eu-central' })).body).toMatchObject({
      partitionsCompared: expect.any(Number) as number,
      recordsSent: expect.any(Number) as number,
    });
  },

  'keeps text, and takes back what it returned': async (url) => {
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
    const dropped = await send('DELETE', `${drafts}?confirm=drafts`);
    expect([dropped.status, dropped.headers.get('meridian-restorable-until')]).toEqual([204, TEXT]);
    const { body } = await get(`${url}/namespaces?dropped=true`);
    const restorable = (body.dropped as { name: string; id: string }[]).find(({ name }) => name === 'drafts');
    const { id, ...times } = restorable as { name: string; id: string };
    expect(times).toEqual({ name: 'drafts', droppedAt: TEXT, restorableUntil: TEXT });
    expect((await post(`${drafts}/restore`, { id })).body).toMatchObject({ name: 'drafts', mode: 'eventual' });
    expect((await get(`${drafts}/kv/letter`)).body.value).toBe('Dear');
    expect((await send('DELETE', `${drafts}?confirm=drafts&purge=true`)).status).toBe(204);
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

  'changes values in place': async (url) => {
    expect(await patch(`${url}/kv/views`, { increment: 2, ttl: 3_600 })).toMatchObject({
      status: 201,
      body: { value: 2, expiresAt: TEXT },
    });
    expect(await patch(`${url}/kv/views`, { increment: -5 })).toMatchObject({ status: 200, body: { value: -3 } });
    expect((await patch(`${url}/kv/views`, { ttl: null })).status).toBe(200);
    expect((await get(`${url}/kv/views`)).body).toMatchObject({ value: -3, expiresAt: null, conflict: false });

    const order = `${url}/kv/open-order`;
    expect((await patch(order, { ttl: 60 })).body.code).toBe('KEY_NOT_FOUND');
    await put(order, { value: { items: 1, note: 'fragile' } });
    expect((await patch(order, { merge: { paid: true } })).status).toBe(200);
    await send('PATCH', order, { 'Content-Type': 'application/merge-patch+json' }, '{"note":null}');
    expect((await get(order)).body.value).toEqual({ items: 1, paid: true });
    expect(await patch(order, { increment: 1 })).toMatchObject({ status: 409, body: { code: 'WRONG_TYPE' } });

    const operations = [
      { op: 'increment', key: 'views' },
      { op: 'touch', key: 'views', ttl: 60 },
      { op: 'merge', key: 'open-order', merge: { items: 2 } },
    ];
    expect((await post(`${url}/kv/batch`, { operations })).body.results).toMatchObject([
      { status: 200, value: -2 },
      { status: 200 },
      { status: 200 },
    ]);
  },

  'counts within bounds, and only once': async (url) => {
    await put(`${url}/namespaces/tickets`, { mode: 'strong' });
    const left = `${url}/namespaces/tickets/kv/left`;
    expect((await put(left, { value: 1 })).body.version).toBe(1);
    for (let tries = 0; tries < 2; tries++) {
      const sold = await patch(left, { increment: -1, min: 0 }, { 'Idempotency-Key': 'sale-1' });
      expect(sold.body).toMatchObject({ value: 0, version: 2 });
    }
    expect((await patch(left, { increment: -1, min: 0 })).body.code).toBe('CONDITION_FAILED');
    expect((await patch(`${url}/kv/left`, { increment: 1, max: 1 })).body.code).toBe(
      'CONDITION_NEEDS_STRONG_NAMESPACE',
    );
  },

  'reads without waiting for other regions': async (url) => {
    const switches = `${url}/namespaces/switches`;
    expect((await put(switches, { mode: 'strong', localReads: ['us-east'] })).body.localReads).toEqual(['us-east']);
    await put(`${switches}/kv/dark`, { value: true });
    const receipt = async () =>
      JSON.parse((await get(`${switches}/kv/dark`, { 'Meridian-Receipt': '1' })).headers.get('meridian-receipt') ?? '');
    await expect.poll(receipt).toMatchObject({ isByLease: true, rounds: 0 });

    await put(`${url}/kv/recent`, { value: 1 });
    expect((await get(`${url}/kv/recent?max-staleness=5s`)).body.value).toBe(1);
    expect((await get(`${url}/kv/recent`, { 'Meridian-Max-Staleness': '5s' })).body.value).toBe(1);
  },

  'lists backwards, and deletes by prefix': async (url) => {
    for (const day of [1, 2, 3]) await put(`${url}/kv/day:${day}`, { value: day });
    const { body } = await get(`${url}/kv/?prefix=day:&reverse=true&limit=2`);
    expect(body).toMatchObject({ items: [{ key: 'day:3' }, { key: 'day:2' }], cursor: TEXT });
    const remove = async (query: string) => (await send('DELETE', `${url}/kv/?prefix=day:${query}`)).body;
    expect(await remove('&dryRun=true')).toMatchObject({ deleted: 3 });
    expect(await remove('&limit=1')).toMatchObject({ deleted: 1, more: true });
    expect(await remove('')).toMatchObject({ deleted: 2, more: false });
  },

  'sends and takes compressed bodies': async (url) => {
    const value = 'lorem ipsum '.repeat(5_000);
    const headers = { ...JSON_BODY, 'Content-Encoding': 'gzip' };
    expect((await send('PUT', `${url}/kv/essay`, headers, gzipSync(JSON.stringify({ value })))).status).toBe(201);
    for (const coding of ['zstd', 'gzip', 'identity'])
      expect((await get(`${url}/kv/essay`, { 'Accept-Encoding': coding })).body.value).toBe(value);
  },

  'reads the reports for operators': async (url) => {
    expect((await get(`${url}/health/cluster`)).status).toBe(200);
    expect((await get(`${url}/admin/requests`)).body).toMatchObject({ requests: LIST });
    expect((await get(`${url}/admin/grants`)).body).toMatchObject({ grants: LIST });
    expect((await get(`${url}/admin/backups`)).body).toMatchObject({ stores: LIST });
    expect((await get(`${url}/console/`)).headers.get('content-type')).toMatch(/^text\/html/);
  },

  'creates a key by a merge, and counts in its fields': async (url) => {
    const tab = `${url}/kv/tab`;
    expect((await patch(tab, { merge: { table: 4 }, create: true, ttl: 3_600 })).status).toBe(201);
    expect((await patch(tab, { increment: { drinks: { tea: 2 }, total: 7.5 } })).status).toBe(200);
    expect((await get(tab)).body.value).toEqual({ table: 4, drinks: { tea: 2 }, total: 7.5 });
  },

  'applies a transaction wholly, and only once': async (url) => {
    const shop = `${url}/namespaces/lamps`;
    await put(shop, { mode: 'strong' });
    await put(`${shop}/kv/stock`, { value: 1 });
    const order = (name: string) => {
      const operations = [
        { op: 'put', key: name, value: { item: 'lamp' }, ifNoneMatch: '*' },
        { op: 'increment', key: 'stock', increment: -1, min: 0 },
      ];
      return post(`${shop}/transaction`, { operations }, { 'Idempotency-Key': name });
    };
    const results = [{ status: 201 }, { status: 200, value: 0 }];
    expect(await order('first')).toMatchObject({ status: 200, body: { results } });
    expect(await order('first')).toMatchObject({ status: 200, body: { results, repeated: true } });
    expect(await order('second')).toMatchObject({
      status: 412,
      body: { code: 'CONDITION_FAILED', failed: { index: 1, key: 'stock', reason: 'out-of-bounds' } },
    });
    expect((await get(`${shop}/kv/second`)).status).toBe(404);
  },

  'waits for a value, and for its change': async (url) => {
    const result = `${url}/kv/awaited`;
    const [first] = await Promise.all([get(`${result}?wait=30s`), put(result, { value: 1 })]);
    expect(first.body.value).toBe(1);
    const known = { 'If-None-Match': first.headers.get('etag') as string };
    const [second] = await Promise.all([get(`${result}?wait=30s`, known), put(result, { value: 2 })]);
    expect(second.body.value).toBe(2);
  },

  'reads server-sent events': async (url) => {
    await put(`${url}/kv/news:1`, { value: 'hello' });
    const { headers, body } = await fetch(`${url}/watch?prefix=news:`);
    expect(headers.get('content-type')).toContain('text/event-stream');
    let text = '';
    for await (const chunk of body as ReadableStream<Uint8Array>) {
      text += Buffer.from(chunk).toString();
      if (text.includes('event: ready\n')) break;
    }
    expect(text.match(/(?<=^event: )(?:reset|put|ready)$/gm)).toEqual(['reset', 'put', 'ready']);
    const events = text.match(/(?<=^data: ).*(?=\n)/gm)?.map((data) => JSON.parse(data) as unknown);
    expect(events).toContainEqual(expect.objectContaining({ key: 'news:1', value: 'hello' }));
  },

  'has a write refused that would make a sibling in its region': async (url) => {
    const seat = `${url}/kv/overlapped`;
    await put(seat, { value: 'free' });
    const headers = { 'Meridian-Context': (await get(seat)).body.context as string, 'Meridian-Overlap': 'refuse' };
    expect((await put(seat, { value: 'ada' }, headers)).status).toBe(200);
    expect(await put(seat, { value: 'bob' }, headers)).toMatchObject({
      status: 412,
      body: { code: 'CONDITION_FAILED' },
    });
  },

  'deletes only what the context in its body has seen': async (url) => {
    const memo = `${url}/kv/partly-deleted`;
    await put(memo, { value: 'seen' });
    const { context } = (await get(memo)).body;
    await put(memo, { value: 'unseen' });
    expect((await send('DELETE', memo, JSON_BODY, JSON.stringify({ context }))).status).toBeLessThan(300);
    expect((await get(memo)).body.value).toBe('unseen');
  },

  'has a merge refused if the key has changed since its read': async (url) => {
    const seat = `${url}/kv/checked-merge`;
    await put(seat, { value: { holder: 'nobody' } });
    const context = (await get(seat)).body.context as string;
    const headers = { ...JSON_BODY, 'Meridian-Context': context, 'Meridian-Overlap': 'refuse-all' };
    const take = (holder: string) => send('PATCH', seat, headers, JSON.stringify({ merge: { holder } }));
    expect((await take('ada')).status).toBe(200);
    expect(await take('bob')).toMatchObject({ status: 412, body: { code: 'CONDITION_FAILED' } });
  },

  'lists only the keys with conflicts': async (url) => {
    for (const key of ['vote:agreed', 'vote:disputed']) await put(`${url}/kv/${key}`, { value: 'yes' });
    await put(`${url}/kv/vote:disputed`, { value: 'no' }, { 'Meridian-Context': '' });
    expect((await get(`${url}/kv/?prefix=vote:&conflicts=true`)).body.items).toMatchObject([{ key: 'vote:disputed' }]);
  },

  'sets a field to null, and removes another': async (url) => {
    const contact = `${url}/kv/null-field`;
    await put(contact, { value: { name: 'Ada', phone: '123', fax: '456' } });
    const change = JSON.stringify({ merge: { phone: null, fax: '-' }, removeWith: '-' });
    expect((await send('PATCH', contact, JSON_BODY, change)).status).toBe(200);
    expect((await get(contact)).body.value).toEqual({ name: 'Ada', phone: null });
  },

  'has a request with a misspelt header rejected': async (url) => {
    expect((await put(`${url}/kv/misspelt`, { value: 1 }, { 'Meridian-Contxt': '' })).status).toBe(400);
    expect((await get(`${url}/kv/misspelt`)).status).toBe(404);
  },

  'reads the state of a node': async (url) => {
    expect((await get(`${url}/health`)).body.state).toBe('serving');
  },

  'sends the method and the key in the query': async (url) => {
    const key = `${url}/kv/-?key=proxied//key`;
    await post(`${key}&method=PUT`, { value: 1 });
    await post(`${key}&method=PATCH`, { increment: 2 });
    expect((await get(`${url}/kv/proxied%2F%2Fkey`)).body.value).toBe(3);
    await send('POST', `${key}&method=DELETE`);
    expect((await get(key)).status).toBe(404);
  },

  'creates a namespace only if it does not exist': async (url) => {
    const create = () => put(`${url}/namespaces/created-once`, {}, { 'If-None-Match': '*' });
    expect((await create()).status).toBe(201);
    expect((await create()).status).toBe(412);
  },

  'reads optimistically, and confirms the value with a conditional write': async (url) => {
    await put(`${url}/namespaces/guessed`, { mode: 'strong' });
    const key = `${url}/namespaces/guessed/kv/stock`;
    await put(key, { value: 5 });
    const { headers, body } = await get(key, { 'Meridian-Guess': '1' });
    expect([headers.get('meridian-guess'), body.value]).toEqual([expect.stringMatching(/^[01]$/), 5]);
    expect((await put(key, { value: 4 }, { 'If-Match': headers.get('etag') as string })).status).toBe(200);
  },

  'finds the documentation at the root': async (url) => {
    expect(await get(`${url}/`)).toMatchObject({ status: 200, text: expect.stringContaining('/docs') });
  },

  'retries a strong write with a ticket, as the client does': async (url) => {
    await put(`${url}/namespaces/ticketed`, { mode: 'strong' });
    const key = `${url}/namespaces/ticketed/kv/visits`;
    await put(key, { value: 1 });
    const ticket = (await get(key, withWriteId('0'))).headers.get('meridian-ticket');
    expect(ticket).toMatch(/^\d{1,13}\.\w{1,32}$/);
    for (const id of [`ticketed.0.1.7.${ticket}`, `ticketed.0.1.7.${ticket}.r`])
      expect((await post(`${key}?method=PATCH`, { increment: 2 }, withWriteId(id))).body.value).toBe(3);
    expect((await get(key)).body.value).toBe(3);
  },

  'sends an eventual write to the same node twice': async (url) => {
    const increment = () =>
      post(`${url}/kv/duplicated?method=PATCH`, { increment: 2 }, withWriteId('duplicated.0.1.7'));
    await increment();
    expect((await increment()).body.value).toBe(2);
  },

  'asks for the result of a write, which applies nothing': async (url) => {
    const increment = (prefix: string) =>
      post(`${url}${prefix}/kv/looked-up?method=PATCH`, { increment: 2 }, withWriteId('lookedup.0.1.7'));
    await increment('');
    const result = await increment('/result-of');
    expect([result.body.value, result.headers.get('meridian-replayed')]).toEqual([2, '1']);
    const unknown = await post(
      `${url}/result-of/kv/looked-up?method=PATCH`,
      { increment: 3 },
      withWriteId('neversent.0.1.7'),
    );
    expect([unknown.status, unknown.headers.get('meridian-replayed')]).toEqual([504, null]);
    expect((await get(`${url}/kv/looked-up`)).body.value).toBe(2);
  },

  'learns what a node offers in a namespace, as the client does': async (url) => {
    const { headers } = await get(`${url}/kv/never-written`, withWriteId('0'));
    expect(headers.get('meridian-batching')?.split(', ')).toEqual(expect.arrayContaining(['1', 'stream']));
    expect(headers.get('meridian-conflict')).toBe('siblings');
  },

  'probes whether a node has its data, and counts its records': async (url) => {
    expect((await get(`${url}/health/ready?data`)).status).toBe(200);
    expect((await get(`${url}/health/`)).body).toMatchObject({ store: { records: expect.any(Number) } });
  },

  'has a put with `refuse` rejected after a merge in its region': async (url) => {
    const seat = `${url}/kv/merged-meanwhile`;
    const context = (await put(seat, { value: { holder: 'nobody' } })).body.context as string;
    await patch(seat, { merge: { row: 7 } });
    const headers = { 'Meridian-Context': context, 'Meridian-Overlap': 'refuse' };
    expect((await put(seat, { value: { holder: 'ada' } }, headers)).status).toBe(412);
  },

  'looks for keys that one store has and another lacks': async (url) => {
    expect((await get(`${url}/admin/disputes`)).body).toMatchObject({ disputes: [] });
    expect((await post(`${url}/admin/drop-restored/preview`, { store: 'eu-1' })).body).toMatchObject({ samples: LIST });
  },

  'keeps a namespace within its residency': async (url) => {
    const customers = `${url}/namespaces/customers`;
    const { body } = await put(customers, { residency: ['eu-central'] });
    expect(body).toMatchObject({ residency: ['eu-central'], placement: { 'eu-central': 1 } });
    expect(await put(customers, { placement: 'all' })).toMatchObject({
      status: 409,
      body: { code: 'OUTSIDE_RESIDENCY' },
    });
  },

  'does not revive a deleted key by writing back a read': async (url) => {
    const key = `${url}/kv/written-back`;
    await put(key, { value: 1 });
    const context = (await get(key)).body.context as string;
    await send('DELETE', key);
    expect((await put(key, { value: 2 }, { 'Meridian-Context': context })).body.code).toBe('CONDITION_FAILED');
  },
};
