// @module-tag ci

import { once } from 'node:events';
import { afterAll, afterEach, describe, expect, it } from 'vitest';
import { pause } from './connection/turns.testing.ts';
import { type Opened, type Opening, openHttp } from './http.testing.ts';
import type { HttpLimits } from './limits.ts';
import { closeClients, problem, RawClient, READERS } from './raw-client.testing.ts';

let opened: Opened;
let port: number;

async function listen(limits: Partial<HttpLimits> = {}, more: Opening = {}): Promise<void> {
  opened = await openHttp({ ...more, limits });
  port = (await opened.http.listen('127.0.0.1', 0)).port;
}

/** A server is slow to create, so the tests that only look at a response share one. */
let shared: { readonly opened: Opened; readonly port: number } | undefined;

async function listenShared(): Promise<void> {
  if (!shared) {
    await listen();
    shared = { opened, port };
  }
  ({ opened, port } = shared);
}

afterEach(async () => {
  closeClients();
  if (opened !== shared?.opened) await opened.http.stop(0);
});
afterAll(() => shared?.opened.http.stop(0));

const client = (allowHalfOpen = false) => new RawClient(port, allowHalfOpen);

describe('input that is not an HTTP request', () => {
  it.each([
    'nonsense\r\n\r\n',
    'FETCH /kv/a HTTP/1.1\r\nHost: a\r\n\r\n',
    'GET /kv/a HTTP/1.1\r\nHost: a\r\nBad Header: x\r\n\r\n',
    'GET /kv/a HTTP/1.1\r\nHost: a\r\nContent-Length: x\r\n\r\n',
    'PUT /kv/a HTTP/1.1\r\nHost: a\r\nContent-Length: 3\r\nTransfer-Encoding: chunked\r\n\r\nabc',
    'PUT /kv/a HTTP/1.1\r\nHost: a\r\nTransfer-Encoding: chunked\r\n\r\nzz\r\n',
    'PUT /kv/a HTTP/1.1\r\nHost: a\r\nTransfer-Encoding: gzip, chunked\r\n\r\n3\r\nabc\r\n0\r\n\r\n',
    'PUT /kv/a HTTP/1.1\r\nHost: a\r\nTransfer-Encoding: chunked, chunked\r\n\r\n3\r\nabc\r\n0\r\n\r\n',
    'GET /kv/a HTTP/1.1\r\nHost: a\r\nHost: b\r\n\r\n',
    'GET /kv/a HTTP/1.1\r\nHost: a\r\nHost: a\r\n\r\n',
    'GET /kv/a HTTP/1.1\r\nHost:\r\nHost: a\r\n\r\n',
    'GET /kv/a HTTP/1.1\r\nHost: a\r\nHost:\r\n\r\n',
    'GET /kv/a HTTP/1.1\r\nHost: a b/?\r\n\r\n',
    '\u0016\u0003\u0001\u0002\u0000\u0001\u0000',
  ])('gets an error: %j', async (text) => {
    await listenShared();
    const wire = await client().send(text).until(problem(400, 'INVALID_REQUEST'));
    await wire.closed();
    expect(wire.text).toContain('Connection: close');
    expect(wire.text).toMatch(/^Date: \w{3}, \d\d \w{3} \d{4} \d\d:\d\d:\d\d GMT\r$/m);
    expect(wire.text).not.toMatch(/HPE_|Parse|node:|\/work|\.ts/);
  });

  it('learns how methods are written', async () => {
    await listenShared();
    await client().send('patch /kv/a HTTP/1.1\r\nHost: a\r\n\r\n').until('PATCH, not patch');
  });

  it('gets an error if the headers have more than 16 KiB', async () => {
    await listenShared();
    await client()
      .send(`GET /kv/a HTTP/1.1\r\nHost: a\r\nX: ${'x'.repeat(17_000)}\r\n\r\n`)
      .until(problem(431, 'HEADERS_TOO_LARGE'));
    await client()
      .send(`GET /kv/${'x'.repeat(17_000)} HTTP/1.1\r\nHost: a\r\n\r\n`)
      .until(problem(431, 'HEADERS_TOO_LARGE'));
  });

  it('gets an error that the client can read, although it is still sending the body', async () => {
    await listenShared();
    const wire = client().send(
      `PUT /kv/a HTTP/1.1\r\nHost: a\r\nX: ${'x'.repeat(17_000)}\r\nContent-Length: 20000000\r\n\r\n`,
    );
    for (let part = 0; part < 100; part++) {
      wire.send(Buffer.alloc(100_000));
      await new Promise(setImmediate);
    }
    await wire.until(problem(431, 'HEADERS_TOO_LARGE'));
    expect(wire.error).toBeUndefined();
  });

  it('gets an error for CONNECT', async () => {
    await listenShared();
    const wire = await client()
      .send('CONNECT a:443 HTTP/1.1\r\nHost: a:443\r\n\r\n')
      .until(problem(405, 'METHOD_NOT_ALLOWED'));
    await wire.closed();
    expect(wire.text).toMatch(/^Allow: *\r$/m);
  });

  it('gets an error without the header Host, except in HTTP/1.0', async () => {
    await listenShared();
    await client().send('GET /kv/a HTTP/1.1\r\n\r\n').until(problem(400, 'INVALID_REQUEST'));
    await client().send('GET /kv/a HTTP/1.0\r\n\r\n').until(problem(404, 'KEY_NOT_FOUND'));
  });
});

describe('keys that clients would remove from a path', () => {
  it.each(['.', '..', '%2e', '%2E%2e'])('are rejected: %s', async (key) => {
    await listenShared();
    await client()
      .send(Buffer.from(`GET /kv/${key} HTTP/1.1\r\nHost: a\r\n\r\n`))
      .until(problem(400, 'INVALID_KEY'));
  });

  it('are rejected if the path has bytes above ASCII', async () => {
    await listenShared();
    await client().send(Buffer.from('GET /kv/é HTTP/1.1\r\nHost: a\r\n\r\n')).until(problem(400, 'INVALID_REQUEST'));
  });

  it('work with an absolute URL', async () => {
    await listenShared();
    await client().send('GET http://a/kv/x HTTP/1.1\r\nHost: a\r\n\r\n').until(problem(404, 'KEY_NOT_FOUND'));
  });
});

describe('slow requests', () => {
  it('end with an error if the headers do not arrive', async () => {
    await listen({ headersTimeoutMs: 300, requestTimeoutMs: 600 });
    const wire = await client().send('GET /kv/a HTTP/1.1\r\nHost: a\r\n').until(problem(408, 'REQUEST_TIMEOUT'));
    await wire.closed();
  });

  it('end with an error if the body does not arrive', async () => {
    await listen({ headersTimeoutMs: 300, requestTimeoutMs: 600 });
    const wire = await client()
      .send('PUT /kv/a HTTP/1.1\r\nHost: a\r\nContent-Length: 5\r\n\r\nab')
      .until(problem(408, 'REQUEST_TIMEOUT'));
    await wire.closed();
    expect(opened.node.calls).toEqual([]);
  });

  it('lose their connection if they continue after the error', async () => {
    await listen({ headersTimeoutMs: 300, requestTimeoutMs: 600 });
    const wires = [
      'PUT /kv/a HTTP/1.1\r\nHost: a\r\nContent-Length: 5000\r\n\r\n',
      'CONNECT a:1 HTTP/1.1\r\nHost: a\r\n\r\n',
    ].map((text) => client(true).send(text));
    const drip = setInterval(() => {
      for (const wire of wires) wire.send('x');
    }, 20);
    await Promise.all(wires.map((wire) => wire.closed())).finally(() => clearInterval(drip));
    expect(wires.map((wire) => wire.text.slice(0, 12))).toEqual(['HTTP/1.1 408', 'HTTP/1.1 405']);
  });

  it.each(READERS)('do not include those that this node is slow to respond to: %s', async (_how, put) => {
    await listen({ idleTimeoutMs: 200, stallTimeoutMs: 200 });
    opened.node.gate = new Promise((resolve) => setTimeout(resolve, 900));
    const wire = await client()
      .send(put)
      .until(/^HTTP\/1\.1 201 /);
    await wire.closed();
  });
});

describe('large bodies', () => {
  const put = (headers: string) => `PUT /kv/a HTTP/1.1\r\nHost: a\r\nContent-Type: a/b\r\n${headers}\r\n\r\n`;
  const chunk = (bytes: number) => `${bytes.toString(16)}\r\n${'x'.repeat(bytes)}\r\n`;

  it('are rejected because of their Content-Length, before they are sent', async () => {
    await listen({ valueBytesMax: 1000 });
    const wire = await client().send(put('Content-Length: 1001')).until(problem(413, 'VALUE_TOO_LARGE'));
    expect(wire.text).toContain('"bytes":1001,"bytesMax":1000');
    await client()
      .send(put('Content-Length: 1000') + 'x'.repeat(1000))
      .until(/^HTTP\/1\.1 201 /);
  });

  it('are rejected when they exceed the limit, if they have no Content-Length', async () => {
    await listen({ valueBytesMax: 1000 });
    const wire = await client()
      .send(put('Transfer-Encoding: chunked') + chunk(600) + chunk(600))
      .until(problem(413, 'VALUE_TOO_LARGE'));
    expect(wire.text).toContain('"bytesMax":1000');
    expect(opened.node.calls).toEqual([]);
    await client()
      .send(`${put('Transfer-Encoding: chunked') + chunk(500) + chunk(500)}0\r\n\r\n`)
      .until(/^HTTP\/1\.1 201 /);
  });

  it('do not disturb the next request, because the rest is discarded', async () => {
    await listen({ valueBytesMax: 1000 });
    const wire = await client().send(put('Content-Length: 5000')).until(problem(413, 'VALUE_TOO_LARGE'));
    wire.send(`${'x'.repeat(5000)}GET /health/live HTTP/1.1\r\nHost: a\r\n\r\n`);
    await wire.until(/"status":"ok"/);
  });

  it.each(['HTTP/1.1\r\nHost: a\r\nConnection: close', 'HTTP/1.0'])(
    'are taken off the connection before it closes, so that the response is read: %j',
    async (version) => {
      await listen({ valueBytesMax: 1000 });
      const head = `PUT /kv/a ${version}\r\nContent-Type: a/b\r\nContent-Length: 20000000\r\n\r\n`;
      const wire = await client(true).send(head).until(problem(413, 'VALUE_TOO_LARGE'));
      const left = 'x'.repeat(1_000_000);
      for (let at = 0; at < 20; at++) {
        const failure = await new Promise((resolve) => wire.socket.write(left, resolve));
        expect(failure ?? undefined).toBeUndefined();
      }
      wire.socket.end();
      await wire.closed();
      expect(wire.text.match(/HTTP\/1\.1 \d+/g)).toEqual(['HTTP/1.1 413']);
    },
  );

  it('get no second response if the rest does not arrive in time', async () => {
    await listen({ valueBytesMax: 1000, headersTimeoutMs: 300, requestTimeoutMs: 600 });
    const wire = await client().send(put('Content-Length: 5000')).until(problem(413, 'VALUE_TOO_LARGE'));
    await wire.send('x').closed();
    expect(wire.text.match(/HTTP\/1\.1 \d+/g)).toEqual(['HTTP/1.1 413']);
  });

  it('close the connection if they are rejected and never end, and no later request begins', async () => {
    await listen({ valueBytesMax: 1000, headersTimeoutMs: 300, requestTimeoutMs: 600 });
    const wire = await client(true)
      .send(put('Connection: close\r\nContent-Length: 5000'))
      .until(problem(413, 'VALUE_TOO_LARGE'));
    const drip = setInterval(() => wire.send('x'), 20);
    await wire.closed().finally(() => clearInterval(drip));
    const next = await client(true)
      .send(put('Connection: close\r\nContent-Length: 5000'))
      .until(problem(413, 'VALUE_TOO_LARGE'));
    next.send('x'.repeat(5000) + put('Content-Length: 0')).socket.end();
    await next.closed();
    expect(opened.node.calls).toEqual([]);
  });

  it('are rejected without 100 Continue if the client asks first', async () => {
    await listen({ valueBytesMax: 1000 });
    const rejected = await client()
      .send(put('Content-Length: 5000\r\nExpect: 100-continue'))
      .until(problem(413, 'VALUE_TOO_LARGE'));
    await rejected.closed();
    expect(rejected.text).not.toContain('100 Continue');
    const taken = await client()
      .send(put('Content-Length: 3\r\nExpect: 100-continue'))
      .until(/^HTTP\/1\.1 100 Continue\r\n\r\n$/);
    await taken.send('abc').until(/HTTP\/1\.1 201 Created[\s\S]*keep-alive/);
  });

  it('have other limits in envelopes and batches', async () => {
    await listen({ valueBytesMax: 1000, batchBytesMax: 3000 });
    const json = (value: string) => JSON.stringify({ value });
    const send = (body: string) =>
      opened.call('PUT', '/kv/a', { headers: { 'content-type': 'application/json' }, payload: body });
    expect((await send(json('x'.repeat(998)))).statusCode).toBe(201);
    expect((await send(json('x'.repeat(999)))).json()).toMatchObject({
      code: 'VALUE_TOO_LARGE',
      bytes: 1001,
      bytesMax: 1000,
    });
    expect((await send(`{"value":1${' '.repeat(100_000)}}`)).json().code).toBe('VALUE_TOO_LARGE');
    expect(
      (await send(JSON.stringify({ value: Buffer.alloc(1000).toString('base64'), encoding: 'base64' }))).statusCode,
    ).toBe(200);
    const batch = {
      operations: [1, 2, 3].map((at) => ({ op: 'put', key: `k${at}`, value: 'x'.repeat(at === 2 ? 1500 : 100) })),
    };
    const batched = await opened.call('POST', '/kv/batch', {
      headers: { 'content-type': 'application/json' },
      payload: JSON.stringify(batch),
    });
    expect(batched.json().results.map((result: { status: number }) => result.status)).toEqual([201, 413, 201]);
    const large = await opened.call('POST', '/kv/batch', {
      headers: { 'content-type': 'application/json' },
      payload: ' '.repeat(3001),
    });
    expect(large.statusCode).toBe(413);
  });

  it('do not disturb other requests if they end early', async () => {
    await listen();
    const wire = client().send(`${put('Content-Length: 100')}abc`);
    await once(wire.socket, 'connect');
    await pause(30);
    wire.socket.destroy();
    await client().send('GET /health/live HTTP/1.1\r\nHost: a\r\n\r\n').until('200 OK');
    expect(opened.node.calls).toEqual([]);
    expect(opened.logged.filter((line) => line.level === 'error')).toEqual([]);
  });
});

describe('a client that leaves', () => {
  it.each([
    ['closes the connection', (wire: RawClient) => wire.socket.destroy()],
    ['ends', (wire: RawClient) => wire.socket.end()],
  ])('%s: its deletion by prefix stops after the page that is under way', async (_how, leave) => {
    await listen();
    const keys = Array.from({ length: 1_001 }, (_none, at) => `cart:${at}`);
    const value = { body: Buffer.from('1'), contentType: 'application/json' };
    const options = { requestId: 'fill', level: 'eventual', timeoutMs: 1_000 } as const;
    await Promise.all(keys.map((key) => opened.service.keyValues.put('default', key, value, undefined, options)));
    let open = () => {};
    opened.node.gate = new Promise((resolve) => {
      open = resolve;
    });
    opened.node.calls.length = 0;
    const wire = client().send('DELETE /kv/?prefix=cart: HTTP/1.1\r\nHost: a\r\n\r\n');
    await expect.poll(() => opened.node.calls.length).toBe(1);
    leave(wire);
    await pause(50);
    open();
    const keysLeft = async () =>
      (await opened.service.listing.list('default', { prefix: '', limit: 2 }, options)).items.length;
    await expect.poll(keysLeft).toBeLessThan(2);
    await pause(50);
    expect(await keysLeft()).toBe(1);
    expect(opened.node.calls.filter(({ call }) => call === 'deletePage')).toHaveLength(1);
  });
});

describe('expectations', () => {
  it('other than 100-continue are rejected', async () => {
    await listen();
    await client()
      .send('GET /kv/a HTTP/1.1\r\nHost: a\r\nExpect: magic\r\n\r\n')
      .until(problem(417, 'EXPECTATION_FAILED'));
  });
});

describe('the documentation pages', () => {
  it.each(['/docs/json', '/%64ocs/json', '/%64ocs/static/index.html'])('are sent completely: %s', async (path) => {
    await listen();
    const response = await fetch(`http://127.0.0.1:${port}${path}`);
    expect(response.status).toBe(200);
    expect((await response.text()).length).toBeGreaterThan(100);
  });
});

describe('connections', () => {
  /** The connections of these requests stay in use for the whole test. */
  async function keepBusy(count: number): Promise<readonly RawClient[]> {
    opened.node.gate = new Promise(() => {});
    const wires = Array.from({ length: count }, (_none, at) => client().send(READERS[at % 2]?.[1] as string));
    await expect.poll(() => opened.node.calls.length).toBe(count);
    return wires;
  }

  it('are closed when they have been idle for too long, a little later than announced', async () => {
    await listen({ idleTimeoutMs: 1_000 });
    for (const [, put] of READERS) {
      const wire = await client()
        .send(put)
        .until(/^Keep-Alive: timeout=1\r$/m);
      const ackedPingSentAtMs = performance.now();
      await wire.closed();
      expect(performance.now() - ackedPingSentAtMs).toBeGreaterThan(1_500);
    }
  });

  it('are limited in total', async () => {
    await listen({ connectionsMax: 2 });
    await keepBusy(2);
    await client().closed();
  });

  it('are closed for new ones if they are idle', async () => {
    await listen({ connectionsMax: 2 });
    const idle = [];
    for (const [, put] of READERS)
      idle.push(
        await client()
          .send(put)
          .until(/^HTTP\/1\.1 20[01] /),
      );
    const isServed = async (): Promise<boolean> => {
      const wire = client().send('GET /health/live HTTP/1.1\r\nHost: a\r\n\r\n');
      await expect.poll(() => wire.isClosed || wire.text !== '').toBe(true);
      return wire.text !== '';
    };
    for (const wire of idle) {
      await expect.poll(isServed).toBe(true);
      await wire.closed();
    }
  });

  it('are limited for each address, and do not count after they are closed', async () => {
    await listen({ connectionsPerAddressMax: 1 });
    const [first] = await keepBusy(1);
    await client().closed();
    first?.socket.destroy();
    await expect
      .poll(async () => (await fetch(`http://127.0.0.1:${port}/health/live`).catch(() => undefined))?.status)
      .toBe(200);
  });

  it('respond to pipelined requests in order', async () => {
    await listen();
    const wire = client().send('GET /kv/a HTTP/1.1\r\nHost: a\r\n\r\nGET /health/live HTTP/1.1\r\nHost: a\r\n\r\n');
    await wire.until(/^HTTP\/1\.1 404 [\s\S]*HTTP\/1\.1 200 /);
  });

  it('never send the error of one request as the response to another', async () => {
    await listen();
    const wire = await client().send('DELETE /kv/a HTTP/1.1\r\nHost: a\r\n\r\nnonsense\r\n\r\n').closed();
    expect(wire.text).not.toContain('INVALID_REQUEST');
  });

  it('get their response if more bytes follow than Content-Length says, and are closed then', async () => {
    await listen();
    const put = 'PUT /kv/a HTTP/1.1\r\nHost: a\r\nContent-Type: a/b\r\nContent-Length: 3\r\n\r\nabcd';
    const wire = await client().send(put).send('efg\r\n\r\n').closed();
    expect(wire.text.match(/HTTP\/1\.1 \d+/g)).toEqual(['HTTP/1.1 201']);
    expect(wire.text).toContain('Connection: close');
    expect((await opened.call('GET', '/kv/a?raw')).payload).toBe('abc');
  });

  it('do not begin waiting requests if invalid input follows them', async () => {
    await listen();
    const put = (key: string) => `PUT /kv/${key} HTTP/1.1\r\nHost: a\r\nContent-Length: 1\r\n\r\nx`;
    const wire = await client()
      .send(`${put('a')}${put('b')}nonsense\r\n\r\n`)
      .closed();
    expect(wire.text.match(/HTTP\/1\.1 \d+/g)).toEqual(['HTTP/1.1 201']);
    expect(opened.node.calls.map(({ key }) => key)).toEqual(['a']);
  });
});

describe('clients that close their side after the request', () => {
  const get = 'GET /kv/a?raw HTTP/1.1\r\nHost: a\r\n\r\n';
  const put = 'PUT /kv/a HTTP/1.1\r\nHost: a\r\nContent-Length: 3\r\n\r\nabc';
  const statuses = (wire: RawClient) => wire.text.match(/(?<=HTTP\/1\.1 )\d+/g);

  /** After a pause, a busy machine included, such writes are not done. */
  const listenAwake = (limits: Partial<HttpLimits> = {}) => listen({ ...limits, pauseMsMin: Number.POSITIVE_INFINITY });

  /** Lets the waiting calls of the service continue. */
  function shut(): () => void {
    let open = () => {};
    opened.node.gate = new Promise((resolve) => {
      open = resolve;
    });
    return open;
  }

  it('get their response, even a slow one', async () => {
    await listenAwake();
    const open = shut();
    const wire = client(true).send(put);
    wire.socket.end();
    await expect.poll(() => opened.node.calls.length).toBe(1);
    await pause(50);
    open();
    await wire.closed();
    expect([statuses(wire), wire.error]).toEqual([['201'], undefined]);
  });

  it('get the responses to pipelined reads, but a write that has not begun is not done', async () => {
    await listenAwake();
    const open = shut();
    const wire = client(true).send(`${put}${get}${get}DELETE /kv/a HTTP/1.1\r\nHost: a\r\n\r\n${get}`);
    wire.socket.end();
    await expect.poll(() => opened.node.calls.length).toBe(1);
    await pause(50);
    open();
    await wire.closed();
    expect([statuses(wire), wire.error]).toEqual([['201', '200', '200'], undefined]);
    expect(opened.node.calls.map(({ call }) => call)).toEqual(['put', 'get', 'get']);
  });

  it('lose their connection if the response takes too long, because they may have given up', async () => {
    await listenAwake({ halfClosedTimeoutMs: 100 });
    shut();
    const wire = client(true).send(put);
    wire.socket.end();
    await wire.closed();
    expect([statuses(wire), opened.node.calls.length]).toEqual([null, 1]);
  });

  it('get an error if the request was incomplete', async () => {
    await listenAwake();
    const wire = client(true).send('PUT /kv/a HTTP/1.1\r\nHost: a\r\nContent-Length: 5\r\n\r\nabc');
    wire.socket.end();
    await wire.until(problem(400, 'INVALID_REQUEST'));
    await wire.closed();
  });

  it('lose their connection if the request was incomplete and asked for HTTP/2', async () => {
    await listenAwake();
    const wire = client(true).send(
      'PUT /kv/a HTTP/1.1\r\nHost: a\r\nConnection: Upgrade\r\nUpgrade: h2c\r\nContent-Length: 5\r\n\r\nabc',
    );
    wire.socket.end();
    await wire.closed();
    expect(opened.node.calls).toEqual([]);
  });
});

describe('writes that arrived while the process was paused', () => {
  /** Nothing runs in this process meanwhile, as after SIGSTOP. */
  const pauseProcess = () => Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 1_000);
  const large = `PUT /kv/a HTTP/1.1\r\nHost: a\r\nContent-Length: 300000\r\n\r\n${'x'.repeat(300_000)}`;

  it.each([...READERS, ['large', large]] as const)(
    'are not done if their client has given up: %s',
    async (_how, put) => {
      await listen();
      const [left, waiting] = [client(), client()];
      for (const wire of [left, waiting])
        await wire.send('GET /health/live HTTP/1.1\r\nHost: a\r\n\r\n').until('200 OK');
      left.send(put).socket.destroy();
      waiting.send(put.replace('/kv/a', '/kv/b'));
      pauseProcess();
      await waiting.until(/ 201 Created/);
      expect(opened.node.calls.map(({ key }) => key)).toEqual(['b']);
    },
  );
});

describe('after a request whose end is uncertain', () => {
  it.each([
    [
      'an offer of another protocol',
      'GET /health/live HTTP/1.1\r\nHost: a\r\nConnection: Upgrade\r\nUpgrade: h2c\r\n\r\n',
    ],
    [
      'HTTP/1.0 in chunks',
      'POST /kv/ HTTP/1.0\r\nConnection: keep-alive\r\nTransfer-Encoding: chunked\r\n\r\n0\r\n\r\n',
    ],
  ])('no further request is read: %s', async (_what, first) => {
    await listen();
    const hidden = 'DELETE /kv/victim HTTP/1.1\r\nHost: a\r\n\r\n';
    const wire = client().send(
      `${first}PUT /kv/note HTTP/1.1\r\nHost: a\r\nContent-Type: text/plain\r\nContent-Length: ${hidden.length}\r\n\r\n`,
    );
    await wire.until(/^HTTP\/1\.1 /);
    wire.send(hidden);
    await wire.closed();
    expect(wire.text).toContain('Connection: close');
    expect(opened.node.calls).toEqual([]);
  });
});
