// @module-tag ci

import { once } from 'node:events';
import { connect } from 'node:net';
import { afterEach, describe, expect, it } from 'vitest';
import { type Opened, openHttp } from './http.testing.ts';
import type { HttpLimits } from './limits.ts';
import { closeClients, problem, RawClient, READERS } from './raw-client.testing.ts';

/** Much longer than a stop should take, also on a busy machine. Without a limit a failing test would wait forever. */
const STOP_MS_MAX = 60_000;

let opened: Opened;
let port: number;

async function listen(limits: Partial<HttpLimits> = {}): Promise<void> {
  opened = await openHttp({ limits });
  port = (await opened.http.listen('127.0.0.1', 0)).port;
}

afterEach(async () => {
  closeClients();
  await opened.http.stop(0);
});

const client = () => new RawClient(port);

it.each([true, false])('closes a connection after a 503 only if the node is cut off: %s', async (isCutOff) => {
  opened = await openHttp({ isCutOff: () => isCutOff });
  port = (await opened.http.listen('127.0.0.1', 0)).port;
  opened.service.status.isReady = () => false;
  const wire = await client().send('GET /health/ready?data=false HTTP/1.1\r\nHost: a\r\n\r\n').until('unavailable');
  expect(wire.text.includes('Connection: close')).toBe(isCutOff);
});

it('closes the connections of a departing node: after a response, and idle ones with a notice', async () => {
  let isDeparting = false;
  opened = await openHttp({ shedsConnections: () => isDeparting });
  port = (await opened.http.listen('127.0.0.1', 0)).port;
  const get = 'GET /kv/a HTTP/1.1\r\nHost: a\r\n';
  const busy = await client().send(`${get}\r\n`).until('404');
  const idle = await client().send(`${get}Meridian-Timeout: 1000\r\n\r\n`).until('404');
  isDeparting = true;
  expect((await idle.closed()).text).toContain('Meridian-Draining: closed');
  expect((await busy.send(`${get}\r\n`).closed()).text).toMatch(/ 404 [\s\S]* 404 [\s\S]*Connection: close/);
});

describe('drainClients', () => {
  const get = 'GET /kv/a?raw HTTP/1.1\r\nHost: a\r\n\r\n';
  const LONG_MS = 1_000_000;
  const connections = (wire: RawClient) => wire.text.match(/(?<=^Connection: )[a-z-]+/gm);

  /** Ends the waiting time at once. The server does not stop yet. */
  async function hurried(): Promise<void> {
    const hurry = new AbortController();
    const leaving = opened.http.drainClients(LONG_MS, hurry.signal);
    hurry.abort();
    await leaving;
  }

  it.each(READERS)('responds to all requests and keeps connections for the whole time: %s', async (_how, put) => {
    await listen();
    const [old, hurry] = [await client().send(put).until('201'), new AbortController()];
    const leaving = opened.http.drainClients(LONG_MS, hurry.signal);
    for (const wire of [old, client()]) {
      wire.text = '';
      await wire.send(put).until(/^HTTP\/1\.1 20[01] [\s\S]*\r\n\r\n/);
      expect(connections(wire)).toEqual(['keep-alive']);
    }
    hurry.abort();
    await leaving;
  });

  it.each(READERS)('closes no connection while it still accepts new ones: %s', async (_how, put) => {
    await listen({ drainLingerMs: LONG_MS });
    const wire = client();
    const leaving = opened.http.drainClients(200, new AbortController().signal);
    do {
      wire.text = '';
      await wire.send(put).until(/^HTTP\/1\.1 20[01] [\s\S]*\r\n\r\n/);
    } while (connections(wire)?.[0] === 'keep-alive');
    expect((await client().closed()).error).toMatchObject({ code: 'ECONNREFUSED' });
    await leaving;
  });

  it.each(READERS)('says in each response that the node is draining: %s', async (_how, put) => {
    let isDraining = false;
    opened = await openHttp({ isDraining: () => isDraining });
    port = (await opened.http.listen('127.0.0.1', 0)).port;
    expect((await client().send(put).until('\r\n\r\n')).text).not.toContain('Meridian-Draining');
    isDraining = true;
    await opened.http.app.inject({ method: 'PUT', url: '/kv/large', body: Buffer.alloc(500_000, 'a') });
    for (const request of [put, get.replace('/a', '/missing'), get.replace('/a', '/large')])
      expect((await client().send(request).until('\r\n\r\n')).text).toContain('Meridian-Draining: 1\r\n');
  });

  it.each(READERS)(
    '%s tells the TypeScript client that it closes an idle connection, and then executes nothing',
    async (_reader, request) => {
      await listen({ drainLingerMs: 1 });
      const put = request.replace('Host: a', 'Host: a\r\nMeridian-Timeout: 1000');
      const other = await client()
        .send(request)
        .until(/201 [\s\S]*\}$/);
      const socket = connect({ port, host: '127.0.0.1', allowHalfOpen: true }).setEncoding('latin1');
      socket.write(put);
      await once(socket, 'data');
      const [notice, callCount] = [once(socket, 'data'), opened.node.calls.length];
      await opened.http.drainClients(1, new AbortController().signal);
      // This request crosses the notice.
      socket.write(put);
      expect((await notice)[0]).toMatch(/^HTTP\/1\.1 408 .*\r\nMeridian-Draining: closed\r\n/);
      await opened.http.stop(LONG_MS);
      socket.destroy();
      expect(opened.node.calls).toHaveLength(callCount);
      expect((await other.closed()).text).not.toContain('408 ');
    },
  );

  it.each(READERS)('does not close a connection with another request: %s', async (_how, put) => {
    await listen();
    const other = await client().send(get).until('404');
    let open = () => {};
    opened.node.gate = new Promise((resolve) => {
      open = resolve;
    });
    const wire = client().send(put);
    await expect.poll(() => opened.node.calls.length).toBe(2);
    await hurried();
    wire.send(get);
    // When this request gets its response, everything that was sent before it has been read.
    await other.send('GET /health/live HTTP/1.1\r\nHost: a\r\n\r\n').until('200 OK');
    open();
    await wire.closed();
    expect(connections(wire)).toEqual(['keep-alive', 'close']);
    expect(wire.text.endsWith('abc')).toBe(true);
  });

  it.each(READERS)('serves existing connections when it refuses new ones: %s', async (_how, put) => {
    await listen({ drainLingerMs: LONG_MS });
    const wires = [await client().send(put).until('201'), await client().send(put).until('200')];
    const hurry = new AbortController();
    const leaving = opened.http.drainClients(1, hurry.signal);
    await expect.poll(() => opened.http.app.server.listening).toBe(false);
    expect((await client().closed()).error).toMatchObject({ code: 'ECONNREFUSED' });
    const [used, idle] = wires as [RawClient, RawClient];
    used.text = '';
    await used.send(put).until(/^HTTP\/1\.1 200 /);
    expect([connections(used), idle.isClosed]).toEqual([['close'], false]);
    hurry.abort();
    await leaving;
    await opened.http.stop(LONG_MS);
    await idle.closed();
  });

  it('does not wait if the time is 0 or the server does not listen', async () => {
    await listen();
    await opened.http.drainClients(0, new AbortController().signal);
    await opened.http.stop(0);
    await opened.http.drainClients(LONG_MS, new AbortController().signal);
  });
});

describe('stop', () => {
  const get = 'GET /kv/a HTTP/1.1\r\nHost: a\r\n\r\n';

  it('finishes current requests, rejects new requests and connections, then closes', async () => {
    await listen();
    let open = () => {};
    const [busy, idle] = [client(), client()];
    await idle.send(get).until(problem(404, 'KEY_NOT_FOUND'));
    opened.node.gate = new Promise((resolve) => {
      open = resolve;
    });
    busy.send(get);
    await expect.poll(() => opened.node.calls.length).toBe(2);
    let isStopped = false;
    const stopping = opened.http.stop(5000).then(() => {
      isStopped = true;
    });
    idle.text = '';
    await idle.send(get).until(problem(503, 'SHUTTING_DOWN'));
    expect(idle.text).toContain('Connection: close');
    await idle.closed();
    await client().closed();
    expect([isStopped, busy.text]).toEqual([false, '']);
    open();
    await busy.until(problem(404, 'KEY_NOT_FOUND'));
    expect(busy.text).toContain('Connection: close');
    await stopping;
    expect(busy.isClosed).toBe(true);
  });

  it('closes connections that do not finish in time, and can be called twice', async () => {
    await listen();
    opened.node.gate = new Promise(() => {});
    const busy = client().send(get);
    await expect.poll(() => opened.node.calls.length).toBe(1);
    const startMs = performance.now();
    await Promise.all([opened.http.stop(200), opened.http.stop(200)]);
    expect(performance.now() - startMs).toBeLessThan(STOP_MS_MAX);
    await busy.closed();
    expect(busy.text).toBe('');
  });

  it('closes idle connections without waiting for their clients', async () => {
    await listen();
    const idle = await client().send(get).until('404');
    await opened.http.stop(5000);
    await idle.closed();
  });
});
