// @module-tag ci

import { connect, type Socket } from 'node:net';
import { afterEach, describe, expect, it } from 'vitest';
import { type Opened, openHttp } from '../http.testing.ts';
import { type HttpLimits, READ_AHEAD_MAX } from '../limits.ts';
import { pause } from './turns.testing.ts';

let opened: Opened;
let port: number;
const sockets: Socket[] = [];

async function listen(limits: Partial<HttpLimits> = {}): Promise<void> {
  opened = await openHttp({ limits });
  port = (await opened.http.listen('127.0.0.1', 0)).port;
}

afterEach(async () => {
  for (const socket of sockets.splice(0)) socket.destroy();
  await opened.http.stop(0);
});

const HOST = 'HTTP/1.1\r\nHost: a\r\n';
const get = (key: string) => `GET /kv/${key}?raw ${HOST}\r\n`;
const remove = (key: string, more = '') => `DELETE /kv/${key} ${HOST}${more}\r\n`;
/** A few of these exceed the input that this node reads ahead. */
const LARGE_REMOVE = remove('none', `Padding: ${'x'.repeat(1000)}\r\n`);
const put = (key: string, value: string, more = '') =>
  `PUT /kv/${key} ${HOST}Content-Type: a/b\r\n${more}Content-Length: ${value.length}\r\n\r\n${value}`;

interface Wire {
  readonly socket: Socket;
  readonly text: () => string;
  readonly statuses: () => number[];
}

function send(text: string): Wire {
  const socket = connect(port, '127.0.0.1');
  sockets.push(socket);
  let received = '';
  const statuses: number[] = [];
  let readTo = 0;
  socket.setEncoding('latin1');
  socket.on('data', (chunk: string) => {
    received += chunk;
  });
  socket.on('error', () => {});
  socket.write(text);
  return {
    socket,
    text: () => received,
    // Continues after the last match, because some tests get thousands of responses.
    statuses: () => {
      const found = [...received.slice(readTo).matchAll(/HTTP\/1\.1 (\d+) /g)];
      const last = found.at(-1);
      if (last) readTo += last.index + last[0].length;
      statuses.push(...found.map(([, status]) => Number(status)));
      return statuses;
    },
  };
}

const begun = () => opened.node.calls.map(({ call, key }) => `${call} ${key}`);

/** Makes calls of the service wait until the gate opens. */
function shut(): () => void {
  let open = () => {};
  opened.node.gate = new Promise((resolve) => {
    open = resolve;
  });
  return () => {
    opened.node.gate = undefined;
    open();
  };
}

describe('pipelined requests', () => {
  it('take effect in order', async () => {
    await listen();
    const wire = send(put('k', 'one') + put('k', 'two') + get('k') + remove('k') + get('k'));
    await expect.poll(wire.statuses).toEqual([201, 200, 200, 204, 404]);
    expect(wire.text()).toContain('\r\n\r\ntwoHTTP/1.1 204');
    expect(begun()).toEqual(['put k', 'put k', 'get k', 'delete k', 'get k']);
  });

  it('begin when the previous request has its response', async () => {
    await listen();
    const open = shut();
    const wire = send(put('a', '1') + get('a') + put('b', '1'));
    await expect.poll(begun).toEqual(['put a']);
    await pause(50);
    expect(begun()).toEqual(['put a']);
    open();
    await expect.poll(wire.statuses).toEqual([201, 200, 201]);
  });

  it('run at the same time if they only read', async () => {
    await listen();
    const open = shut();
    const wire = send(get('a') + get('b') + put('c', '1') + get('d') + get('e') + get('f') + put('g', '1'));
    await expect.poll(begun).toEqual(['get a', 'get b']);
    await pause(50);
    expect(begun()).toEqual(['get a', 'get b']);
    open();
    await expect.poll(begun).toContain('put c');
    await expect.poll(wire.statuses).toEqual([404, 404, 201, 404, 404, 404, 201]);
    expect(begun()).toEqual(['get a', 'get b', 'put c', 'get d', 'get e', 'get f', 'put g']);
  });

  it('run only a few at a time, because each may read a large value', async () => {
    await listen();
    const open = shut();
    const wire = send(get('a').repeat(40));
    await expect.poll(() => begun().length).toBe(1 + READ_AHEAD_MAX);
    await pause(50);
    expect(begun()).toHaveLength(1 + READ_AHEAD_MAX);
    open();
    await expect.poll(() => wire.statuses().length).toBe(40);
    expect(begun()).toHaveLength(40);
  });

  it('read at the same time again after a write', async () => {
    await listen();
    const open = shut();
    const wire = send(put('a', '1') + get('b') + get('c') + put('d', '1') + get('e'));
    await expect.poll(begun).toEqual(['put a']);
    open();
    const openAgain = shut();
    await expect.poll(begun).toEqual(['put a', 'get b', 'get c']);
    await pause(50);
    expect(begun()).toHaveLength(3);
    openAgain();
    await expect.poll(wire.statuses).toEqual([201, 404, 404, 201, 404]);
  });

  it('do not hold up other connections', async () => {
    await listen();
    const open = shut();
    send(put('a', '1') + put('a', '2'));
    await expect.poll(begun).toEqual(['put a']);
    send(put('b', '1'));
    await expect.poll(begun).toEqual(['put a', 'put b']);
    open();
  });

  it('do not begin after the client has closed the connection', async () => {
    await listen();
    const open = shut();
    const wire = send(put('a', '1') + put('b', '2') + put('c', '3'));
    await expect.poll(begun).toEqual(['put a']);
    wire.socket.destroy();
    await pause(50);
    open();
    await pause(50);
    expect(begun()).toEqual(['put a']);
    expect(opened.logged.filter((line) => line.level === 'error')).toEqual([]);
  });

  it('do not begin after the client has closed the connection, even if this node had stopped reading', async () => {
    await listen();
    const open = shut();
    const wire = send(put('a', '1') + LARGE_REMOVE.repeat(1000));
    await expect.poll(begun).toEqual(['put a']);
    await pause(50);
    wire.socket.destroy();
    await pause(50);
    open();
    await pause(300);
    expect(begun().length).toBeLessThan(50);
  });

  it('are read from the socket while earlier ones are being served, even thousands of them', async () => {
    await listen();
    const open = shut();
    const wire = send(LARGE_REMOVE.repeat(15_000));
    await expect.poll(begun).toHaveLength(1);
    await pause(300);
    expect(wire.socket.writableLength).toBeGreaterThan(0);
    open();
    await expect.poll(() => begun().length).toBeGreaterThan(1000);
  });

  it('all get a response, with and without bodies', async () => {
    await listen();
    const large = 'x'.repeat(100_000);
    const round = (at: number) =>
      put(`k${at}`, at % 50 === 0 ? large : String(at)) + get(`k${at}`) + get('none') + remove(`k${at}`);
    const wire = send(Array.from({ length: 300 }, (_, at) => round(at)).join(''));
    const wanted = Array.from({ length: 300 }, () => [201, 200, 404, 204]).flat();
    await expect.poll(() => wire.statuses().length).toBe(wanted.length);
    expect(wire.statuses()).toEqual(wanted);
  });

  it('may wait for 100 Continue', async () => {
    await listen();
    const open = shut();
    const wire = send(
      `${put('a', '1')}PUT /kv/b ${HOST}Content-Type: a/b\r\nExpect: 100-continue\r\nContent-Length: 3\r\n\r\n`,
    );
    await expect.poll(begun).toEqual(['put a']);
    await pause(50);
    expect(wire.text()).toBe('');
    open();
    await expect.poll(wire.statuses).toEqual([201, 100]);
    wire.socket.write(`abc${get('b')}`);
    await expect.poll(wire.statuses).toEqual([201, 100, 201, 200]);
  });

  it('do not time out because this node did not read them', async () => {
    await listen({ headersTimeoutMs: 300, requestTimeoutMs: 600 });
    const open = shut();
    const large = 'x'.repeat(1_000_000);
    const first = send(put('a', '1') + put('b', large) + get('b'));
    // Connections that are opened together can be accepted in any order.
    await expect.poll(begun).toEqual(['put a']);
    const second = send(put('a', '1') + LARGE_REMOVE.repeat(1000));
    await pause(2000);
    expect([first.text(), second.text()]).toEqual(['', '']);
    expect(begun()).toEqual(['put a', 'put a']);
    open();
    await expect.poll(() => first.statuses()).toEqual([201, 201, 200]);
    await expect.poll(() => second.statuses().length).toBe(1001);
  });

  it('get the full time for their body again when their turn comes, but no more', async () => {
    await listen({ headersTimeoutMs: 300, requestTimeoutMs: 600 });
    const open = shut();
    const wire = send(`${put('a', '1')}PUT /kv/b ${HOST}Content-Type: a/b\r\nContent-Length: 5000\r\n\r\n`);
    let isClosed = false;
    wire.socket.on('close', () => {
      isClosed = true;
    });
    const drip = setInterval(() => wire.socket.write('x'), 20);
    await pause(1500);
    expect(isClosed).toBe(false);
    open();
    await expect.poll(() => isClosed).toBe(true);
    clearInterval(drip);
    expect(wire.statuses()).toEqual([201, 408]);
    expect(begun()).toEqual(['put a']);
  });

  it('do not begin if the node is stopping', async () => {
    await listen();
    const open = shut();
    const wire = send(put('a', '1') + put('b', '2') + put('c', '3'));
    await expect.poll(begun).toEqual(['put a']);
    const stopping = opened.http.stop(5000);
    open();
    await stopping;
    expect([begun(), wire.statuses()]).toEqual([['put a'], [201]]);
    expect(wire.text()).toContain('Connection: close');
  });
});
