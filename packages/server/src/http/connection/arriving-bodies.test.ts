import { connect, type Socket } from 'node:net';
import { afterEach, beforeEach, expect, it } from 'vitest';
import { type Opened, openHttp } from '../http.testing.ts';

const VALUE_BYTES = 1024 * 1024;

let opened: Opened;
let port: number;
const sockets: Socket[] = [];

beforeEach(async () => {
  // A client may use half of it: enough for two incomplete values, but not for three.
  opened = await openHttp({ limits: { requestBodiesBytesMax: 5 * VALUE_BYTES }, trustedProxies: ['127.0.0.1'] });
  port = (await opened.http.listen('127.0.0.1', 0)).port;
});
afterEach(async () => {
  for (const socket of sockets.splice(0)) socket.destroy();
  await opened.http.stop(0);
});

/** Sends a write without the last byte of its value. Returns the response. */
function sendUnfinished(key: string, from = '10.0.0.1'): { readonly socket: Socket; readonly answer: () => string } {
  const socket = connect(port, '127.0.0.1');
  sockets.push(socket);
  let response = '';
  socket.setEncoding('latin1').on('data', (text: string) => {
    response += text.slice(0, 12);
  });
  socket.on('error', () => undefined);
  const headers = `Host: a\r\nX-Forwarded-For: ${from}\r\nContent-Type: a/b\r\nContent-Length: ${VALUE_BYTES}\r\n`;
  socket.write(`PUT /kv/${key} HTTP/1.1\r\n${headers}\r\n`);
  socket.write(Buffer.alloc(VALUE_BYTES - 1));
  return { socket, answer: () => response };
}

it('incomplete bodies beyond the limit are rejected, but small requests still work', async () => {
  const unfinished = ['a', 'b', 'c'].map((key) => sendUnfinished(key));
  const rejected = () => unfinished.filter(({ answer: response }) => response() === 'HTTP/1.1 429');
  await expect.poll(() => rejected().length).toBe(1);
  expect((await opened.put('/kv/small', { value: 1 })).statusCode).toBe(201);
  for (const one of unfinished) if (!rejected().includes(one)) one.socket.write('x');
  await expect
    .poll(() => unfinished.map(({ answer: response }) => response()).toSorted())
    .toEqual(['HTTP/1.1 201', 'HTTP/1.1 201', 'HTTP/1.1 429']);
});

it('incomplete bodies of one client leave room for others', async () => {
  const unfinished = ['a', 'b', 'c', 'd'].map((key) => sendUnfinished(key));
  await expect.poll(() => unfinished.filter(({ answer: response }) => response() === 'HTTP/1.1 429').length).toBe(2);
  const other = sendUnfinished('e', '10.0.0.2');
  other.socket.write('x');
  await expect.poll(other.answer).toBe('HTTP/1.1 201');
});

it('incomplete bodies do not count after their connections are closed', async () => {
  const unfinished = ['a', 'b', 'c'].map((key) => sendUnfinished(key));
  await expect.poll(() => unfinished.some(({ answer: response }) => response() === 'HTTP/1.1 429')).toBe(true);
  for (const { socket } of unfinished) socket.destroy();
  const responses = async () => {
    const next = sendUnfinished('d');
    next.socket.write('x');
    await expect.poll(next.answer).not.toBe('');
    return next.answer();
  };
  await expect.poll(responses).toBe('HTTP/1.1 201');
});
