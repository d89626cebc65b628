import { afterEach, beforeEach, expect, it, vi } from 'vitest';
import type { HttpRequest } from '../http/messages.ts';
import { HttpConnection } from './connection.ts';
import { Endpoints } from './endpoints.ts';

const TIMEOUT_MS = 10_000;
const WRITE: HttpRequest = { method: 'PUT', path: '/namespaces/shop/kv/cart', identify: () => 'id', repeated: 'again' };

beforeEach(() => void vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout', 'performance'] }));
afterEach(() => void vi.useRealTimers());

/** Returns after how long a write at the decider fails, and which nodes have got it. */
async function writeWhileIgnored(decider: string, isIgnored: (node: string, method: string) => boolean) {
  let isTroubled = false;
  const receivers: string[] = [];
  const nodes = ['first', 'second'].map(
    (name) =>
      new HttpConnection(name, TIMEOUT_MS, async (_url, { method = 'GET', signal } = {}) => {
        if (isTroubled && method !== 'GET') receivers.push(name);
        if (isTroubled && isIgnored(name, method))
          await new Promise((_resolve, reject) => signal?.addEventListener('abort', () => reject(signal.reason)));
        const held = (name === decider ? '1' : '0').repeat(1_024);
        return Response.json({ id: 'shop.1', region: 'us', held }, { headers: { 'meridian-forwarded': '1' } });
      }),
  );
  const endpoints = new Endpoints(nodes, TIMEOUT_MS);
  await endpoints.send(WRITE);
  await vi.advanceTimersByTimeAsync(10);
  isTroubled = true;
  const beganAtMs = performance.now();
  const failing = endpoints.send(WRITE).catch(({ wasSent }) => ({ wasSent, ms: performance.now() - beganAtMs }));
  await vi.advanceTimersByTimeAsync(2 * TIMEOUT_MS);
  return { ...(await failing), receivers };
}

it.each(['first', 'second'])('ends a write in doubt after 2.5 s if the %s node decides and freezes', async (node) => {
  expect(await writeWhileIgnored(node, (name) => name === node)).toEqual({
    wasSent: true,
    ms: 2_500,
    receivers: [node],
  });
});

it.each<[string, (node: string, method: string) => boolean]>([
  ['the node responds to other requests', (_node, method) => method !== 'GET'],
  ['no node responds', () => true],
])('waits for the whole timeout if %s', async (_what, isIgnored) => {
  expect(await writeWhileIgnored('second', isIgnored)).toEqual({ wasSent: true, ms: 12_000, receivers: ['second'] });
});
