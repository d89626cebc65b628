import { once } from 'node:events';
import { type AddressInfo, connect, createServer, type Socket } from 'node:net';
import { describe, expect, it, onTestFinished } from 'vitest';
import { TCP_LIMITS } from '../limits.ts';
import { emptyMetrics } from '../metrics.ts';
import { Relays } from './relays.ts';

async function listen(onSocket: (socket: Socket) => void) {
  const server = createServer((socket) => onSocket(socket.on('error', () => {}))).listen(0, '127.0.0.1');
  onTestFinished(() => void server.close());
  await once(server, 'listening');
  return { host: '127.0.0.1', port: (server.address() as AddressInfo).port };
}

/** A connection to an echo server, through a relay that has room for one. */
async function relayed(stallMs = 3_600_000) {
  const metrics = emptyMetrics();
  const relays = new Relays({ ...TCP_LIMITS, relayedMax: 1, stallMs }, metrics);
  const echo = await listen((socket) => socket.pipe(socket));
  return { relays, metrics, socket: connect(await listen((near) => relays.relay(near, echo))) };
}

describe('a relay', () => {
  it.each(['the connection breaks', 'it stops'])('passes bytes both ways, and has room again when %s', async (end) => {
    const { relays, metrics, socket } = await relayed();
    socket.write('hello');
    expect([String(await once(socket, 'data')), metrics.bytesRelayed, relays.hasRoom]).toEqual(['hello', 10, false]);
    if (end === 'it stops') relays.stop();
    else socket.resetAndDestroy();
    await expect.poll(() => relays.hasRoom).toBe(true);
  });

  it('ends a connection that stays silent', async () => {
    const { socket } = await relayed(1);
    await expect.poll(() => socket.closed).toBe(true);
  });
});
