import { expect } from 'vitest';
import { get, JSON_BODY, post, put, send } from '../requests.ts';

const TIME = expect.stringMatching(/^\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d\.\d{3}Z$/) as string;
const TOKEN = expect.stringMatching(/./) as string;

export const HTTP_PROGRAM: Readonly<Record<string, (url: string) => Promise<void>>> = {
  'writes, reads and deletes a value': async (url) => {
    const created = await put(`${url}/kv/cart:7`, { value: { items: 3 } });
    expect(created).toMatchObject({
      status: 201,
      body: { key: 'cart:7', context: TOKEN, time: TIME, region: 'us-east', expiresAt: null },
    });
    expect(created.headers.get('etag')).toMatch(/^"[^"]+"$/);
    expect(created.headers.get('meridian-context')).toBe(created.body.context);
    expect(created.headers.get('meridian-session')).toMatch(/./);
    expect(created.headers.get('meridian-region')).toBe('us-east');
    expect((await put(`${url}/kv/cart:7`, { value: { items: 4 } })).status).toBe(200);
    const read = await get(`${url}/kv/cart:7`, { 'X-Request-Id': 'order-17' });
    expect(read).toMatchObject({
      status: 200,
      body: { key: 'cart:7', value: { items: 4 }, context: TOKEN, region: 'us-east', conflict: false, expiresAt: null },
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
      body: { type: 'urn:meridian:error:KEY_NOT_FOUND', code: 'KEY_NOT_FOUND', status: 404, detail: TOKEN },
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
    expect(first.body.items).toMatchObject([1, 2, 3].map((at) => ({ key: `page:${at}`, value: at, context: TOKEN })));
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
    expect((await send('DELETE', `${url}/namespaces/doors`)).status).toBe(204);
    expect((await get(`${url}/namespaces/doors`)).body.code).toBe('NAMESPACE_NOT_FOUND');
  },

  'brings a hidden value back': async (url) => {
    await put(`${url}/namespaces/people`, { conflict: 'lww', defaultTtl: 3600 });
    await put(`${url}/namespaces/people/kv/ada`, { value: 'first' });
    await put(`${url}/namespaces/people/kv/ada`, { value: 'second' }, { 'Meridian-Context': '' });
    const ledger = await get(`${url}/namespaces/people/ledger?key=ada`);
    expect(ledger.body.items).toMatchObject([{ id: TOKEN, key: 'ada', value: 'first', time: TIME, hiddenAt: TIME }]);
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
    expect((await get(`${url}/health`)).body).toMatchObject({ status: TOKEN, node: 'us-1', region: 'us-east' });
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
    expect(body).toMatchObject({ store: TOKEN, upTo: expect.any(Number) as number, isComplete: true });
    const records = (body.changes as { record: { key: string } }[])
      .map(({ record }) => record)
      .filter(({ key }) => key === 'copied');
    expect((await post(`${url}/replicate`, { records })).body).toEqual({ applied: 0, ignored: 1, concurrent: 0 });
    expect((await post(`${url}/replicate/sync`, { region: 'eu-central' })).body).toMatchObject({
      partitionsCompared: expect.any(Number) as number,
      recordsSent: expect.any(Number) as number,
    });
  },
};
