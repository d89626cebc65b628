import { once } from 'node:events';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { afterEach, expect, it, onTestFinished, vi } from 'vitest';
import { dispatch } from './dispatch.ts';
import { Pool } from './pool.ts';

afterEach(() => void vi.useRealTimers());

/** A pool with one idle connection. `send` resolves with the client's port, which identifies the connection. */
async function usedPool() {
  const server = createServer(({ socket }, response) => response.end(String(socket.remotePort)));
  await once(server.listen(0, '127.0.0.1'), 'listening');
  onTestFinished(() => server.close().closeAllConnections());
  const pool = new Pool(`http://127.0.0.1:${(server.address() as AddressInfo).port}`, undefined);
  const send = async (): Promise<string> => {
    const request = { method: 'GET', target: '/', headers: {}, body: undefined, isStream: false, onHead() {} } as const;
    const { bytes } = await dispatch(pool, '', request).response;
    // undici reuses a connection only in a later turn of the event loop.
    await new Promise(setImmediate);
    return String(bytes);
  };
  return { pool, send, firstPort: await send() };
}

it.each([
  ['replaces its connections if none has responded since', false],
  ['keeps its connections if another has responded since', true],
])('a pool that loses a request %s', async (_what, hasResponded) => {
  const { pool, send, firstPort } = await usedPool();
  const { activityCounter } = pool;
  if (hasResponded) pool.onResponse();
  pool.onConnectionFailed(activityCounter);
  expect((await send()) === firstPort).toBe(hasResponded);
});

it('requests that are lost together replace the connections only once', async () => {
  const { pool, send } = await usedPool();
  const { activityCounter } = pool;
  pool.onConnectionFailed(activityCounter);
  const secondPort = await send();
  pool.onConnectionFailed(activityCounter);
  expect(await send()).toBe(secondPort);
});

it('requests are held only after a pause, and keep their order over a second one', async () => {
  const { pool } = await usedPool();
  const order: number[] = [];
  // undici rejects a request without a path at once.
  const send = (at: number) =>
    pool.dispatch({ method: 'GET', path: '' }, { onResponseError: () => void order.push(at) });
  vi.useFakeTimers({ toFake: ['Date'] });
  for (const [at, pauseMs] of [0, 2_000, 2_000].entries()) {
    vi.setSystemTime(Date.now() + pauseMs);
    send(at);
  }
  expect(order).toEqual([0]);
  await new Promise(setImmediate);
  send(3);
  await new Promise(setImmediate);
  await new Promise(setImmediate);
  expect(order).toEqual([0, 1, 2, 3]);
});
