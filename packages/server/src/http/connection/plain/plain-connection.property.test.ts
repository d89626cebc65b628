// @module-tag ci

import * as fc from 'fast-check';
import { afterEach, expect, it } from 'vitest';
import { pause } from '../turns.testing.ts';
import { type AnyResponse, type Result, type Started, startPlainFirst } from './plain-first-server.testing.ts';
import { PlainRequest } from './plain-request.ts';

const EACH_MS = { interval: 1 };

let started: Started;
afterEach(() => started.stop());

const echo: Result = ({ method, url }, response, body) => {
  const text = `[${method} ${url} ${body}]`;
  response.writeHead(200, ['Content-Length', String(text.length)]);
  response.end(text);
};

const plain = fc.constantFrom(
  (url: string) => `GET ${url} HTTP/1.1\r\nHost: a\r\n\r\n`,
  (url: string) => `PUT ${url} HTTP/1.1\r\nHost: a\r\nContent-Length: 4\r\n\r\n\r\n\r\n`,
  (url: string) => `PUT ${url} HTTP/1.1\r\nHost: a\r\nContent-Length: 0\r\n\r\n`,
);
const odd = fc.constantFrom(
  (url: string) => `PATCH ${url} HTTP/1.1\r\nHost: a\r\nContent-Length: 2\r\n\r\nab`,
  (url: string) => `PUT ${url} HTTP/1.1\r\nHost: a\r\nTransfer-Encoding: chunked\r\n\r\n2\r\nab\r\n0\r\n\r\n`,
);
const requests = fc.array(fc.oneof({ weight: 4, arbitrary: plain }, { weight: 1, arbitrary: odd }), {
  minLength: 1,
  maxLength: 6,
});

it('responds to each request once and in order, however its bytes are split', async () => {
  const ways = new Set<boolean>();
  started = await startPlainFirst((request, response, body) => {
    ways.add(request instanceof PlainRequest);
    const respond = () => echo(request, response, body);
    // Some responses are slow, so that the next request arrives before them.
    if (request.url?.endsWith('1')) setTimeout(respond, 2);
    else respond();
  });
  await fc.assert(
    fc.property(requests, fc.array(fc.nat(400), { maxLength: 4 }), async (made, cuts) => {
      const sent = made.map((make, at) => make(`/${at}`)).join('');
      const expected = made.map((make, at) => {
        const text = make(`/${at}`);
        const [method] = text.split(' ');
        const body = text.includes('chunked') ? 'ab' : text.slice(text.indexOf('\r\n\r\n') + 4);
        return `[${method} /${at} ${body}]`;
      });
      const socket = started.connect();
      let got = '';
      socket.on('data', (part: string) => {
        got += part;
      });
      const at = [0, ...cuts.filter((cut) => cut < sent.length).sort((one, other) => one - other), sent.length];
      for (let part = 1; part < at.length; part++) {
        socket.write(sent.slice(at[part - 1], at[part]), 'latin1');
        await pause(1);
      }
      await expect.poll(() => got.match(/\[[^\]]*\]/g)?.length, EACH_MS).toBe(made.length);
      expect(got.match(/\[[^\]]*\]/g)).toEqual(expected);
      socket.destroy();
    }),
    { numRuns: 150 },
  );
  expect(ways.size).toBe(2);
});

it('closes after the last response, and does not begin a waiting write if the client has closed its side', async () => {
  const begun: string[] = [];
  let under: AnyResponse | undefined;
  started = await startPlainFirst((request, response, body) => {
    begun.push(`${request.method} ${request.url}`);
    if (request.url === '/0') under = response;
    else echo(request, response, body);
  });
  const left = async (second: string): Promise<void> => {
    const socket = started.connect();
    socket.resume().write('GET /0 HTTP/1.1\r\nHost: a\r\n\r\n');
    await expect.poll(() => under, EACH_MS).toBeDefined();
    socket.end(second);
    await pause(20);
    const closed = new Promise((resolve) => socket.once('close', resolve));
    (under as AnyResponse).writeHead(200, ['Content-Length', '0']);
    (under as AnyResponse).end();
    under = undefined;
    await closed;
  };
  await left('GET /1 HTTP/1.1\r\nHost: a\r\n\r\n');
  await left('DELETE /2 HTTP/1.1\r\nHost: a\r\n\r\n');
  await left('');
  expect(begun).toEqual(['GET /0', 'GET /1', 'GET /0', 'GET /0']);
});

it('responds to waiting reads, even if the client has closed its side', async () => {
  let finish: (() => void) | undefined;
  started = await startPlainFirst((request, response, body) => {
    if (request.url === '/0') finish = () => echo(request, response, body);
    else echo(request, response, body);
  });
  const get = (url: string) => `GET ${url} HTTP/1.1\r\nHost: a\r\n\r\n`;
  for (const behind of [get('/1'), get('/1') + get('/2'), get('/1').replace('Host', 'Expect: x\r\nHost')]) {
    const socket = started.connect();
    let got = '';
    const ended = new Promise((resolve) => socket.once('end', resolve));
    socket.on('data', (part: string) => {
      got += part;
    });
    socket.write('PUT /0 HTTP/1.1\r\nHost: a\r\nContent-Length: 0\r\n\r\n');
    await expect.poll(() => finish, EACH_MS).toBeDefined();
    socket.end(behind);
    await pause(20);
    finish?.();
    finish = undefined;
    await ended;
    const count = behind.split('GET ').length;
    expect(got.match(/HTTP\/1\.1 (?:200|417)/g)).toHaveLength(count);
  }
});

it('begins no waiting request after the connection is closed', async () => {
  const begun: string[] = [];
  let finish: (() => void) | undefined;
  started = await startPlainFirst((request, response, body) => {
    begun.push(`${request.method} ${request.url}`);
    finish = () => echo(request, response, body);
  });
  const socket = started.connect();
  socket.write('GET /0 HTTP/1.1\r\nHost: a\r\n\r\n');
  await expect.poll(() => finish, EACH_MS).toBeDefined();
  socket.write('DELETE /1 HTTP/1.1\r\nHost: a\r\n\r\n');
  await pause(10);
  socket.resetAndDestroy();
  await pause(20);
  finish?.();
  await pause(10);
  expect(begun).toEqual(['GET /0']);
});

it('closes after a large response if the client closed its side while receiving it', async () => {
  const large = 'x'.repeat(8_000_000);
  started = await startPlainFirst((_request, response) => {
    response.writeHead(200, ['Content-Length', String(large.length)]);
    response.end(large);
  });
  const socket = started.connect();
  socket.write('GET /0 HTTP/1.1\r\nHost: a\r\n\r\n');
  await new Promise((resolve) => socket.once('data', resolve));
  socket.pause().end();
  await pause(20);
  await new Promise((resolve) => socket.resume().once('end', resolve));
});

it('closes if the first request does not arrive in time', async () => {
  started = await startPlainFirst(echo, { headersTimeoutMs: 50, idleTimeoutMs: 60_000 });
  await new Promise((resolve) => started.connect().resume().once('end', resolve));
});

it('stays open a little longer than announced', async () => {
  started = await startPlainFirst(echo, { idleTimeoutMs: 100 });
  const socket = started.connect().resume();
  const ended = new Promise((resolve) => socket.once('end', resolve));
  socket.write('GET /0 HTTP/1.1\r\nHost: a\r\n\r\n');
  const beganAtMs = performance.now();
  await ended;
  expect(performance.now() - beganAtMs).toBeGreaterThan(900);
});

it('closes if the client receives nothing of a response, but not if it is slow', async () => {
  const large = 'x'.repeat(20_000_000);
  started = await startPlainFirst(
    (_request, response) => {
      response.writeHead(200, ['Content-Length', String(large.length)]);
      response.end(large);
    },
    { stallTimeoutMs: 1_100 },
  );
  const open = (): Promise<number> =>
    new Promise((resolve) => started.server.getConnections((_error, count) => resolve(count)));
  const socket = started.connect().pause();
  socket.on('error', () => undefined);
  socket.write('GET /0 HTTP/1.1\r\nHost: a\r\n\r\n');
  const slowly = setInterval(() => socket.read(), 50);
  await pause(2_000);
  expect(await open()).toBe(1);
  clearInterval(slowly);
  await expect.poll(open).toBe(0);
});

it('is closed by the server when it is idle, but not before its response', async () => {
  let under: AnyResponse | undefined;
  started = await startPlainFirst((_request, response) => {
    under = response;
  });
  const socket = started.connect();
  let isClosed = false;
  socket.resume().on('close', () => {
    isClosed = true;
  });
  socket.on('end', () => socket.end());
  socket.write('GET /0 HTTP/1.1\r\nHost: a\r\n\r\n');
  await expect.poll(() => under, EACH_MS).toBeDefined();
  started.server.closeIdleConnections();
  await pause(20);
  expect(isClosed).toBe(false);
  (under as AnyResponse).writeHead(200, ['Content-Length', '0']);
  (under as AnyResponse).end();
  started.server.closeIdleConnections();
  await expect.poll(() => isClosed, EACH_MS).toBe(true);
});

it('stops reading from a client that does not receive its responses', async () => {
  let begun = 0;
  const large = 'x'.repeat(1_000_000);
  started = await startPlainFirst((_request, response) => {
    begun++;
    response.writeHead(200, ['Content-Length', String(large.length)]);
    response.end(large);
  });
  const socket = started.connect().pause();
  for (let count = 0; count < 200; count++) {
    socket.write('GET /0 HTTP/1.1\r\nHost: a\r\n\r\n');
    await pause(1);
  }
  expect(begun).toBeGreaterThan(0);
  expect(begun).toBeLessThan(50);
});
