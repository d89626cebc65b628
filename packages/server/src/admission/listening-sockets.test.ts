import { once } from 'node:events';
import { connect, createServer } from 'node:net';
import { expect, it, onTestFinished } from 'vitest';
import { requireLinux } from '../../../../test/support/requirements.ts';
import { ListeningSockets } from './listening-sockets.ts';

async function listening(port: number) {
  const server = createServer((socket) => socket.destroy());
  const sockets = new ListeningSockets(server);
  onTestFinished(async () => void (await sockets.close()));
  const bound = await sockets.open('127.0.0.1', port, (options) => once(server.listen(options), 'listening'));
  return { server, sockets, port: bound.port };
}

it('accepts many connections in a turn of the event loop', async () => {
  requireLinux('several sockets that share the connections of a port');
  const { server, port } = await listening(0);
  let [accepted, turns] = [0, 0];
  server.on('connection', () => accepted++);
  for (let count = 0; count < 200; count++) connect(port, '127.0.0.1').on('error', () => {});
  for (; accepted < 200; turns++) await new Promise(setImmediate);
  expect(turns).toBeLessThan(50);
});

it('does not share its port with another node', async () => {
  const { port } = await listening(0);
  await expect(listening(port)).rejects.toMatchObject({ code: 'EADDRINUSE' });
});

it('refuses all connections once it is closed', async () => {
  const { sockets, port } = await listening(0);
  await sockets.close();
  const errors = await Promise.all(Array.from({ length: 50 }, () => once(connect(port, '127.0.0.1'), 'error')));
  expect(new Set(errors.map(([error]) => error.code))).toEqual(new Set(['ECONNREFUSED']));
});
