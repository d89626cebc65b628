import { afterEach, beforeEach, expect, it, vi } from 'vitest';
import type { HttpRequest } from '../http/messages.ts';
import { HttpConnection } from './connection.ts';
import { Endpoints } from './endpoints.ts';
import { Holders } from './holders.ts';
import { partitionOf } from './partition.ts';

const READ: HttpRequest = {
  method: 'GET',
  path: '/namespaces/shop/kv/%7Bann%7Dcart',
  headers: { authorization: 'Bearer t' },
};
const HELD = `${'0'.repeat(partitionOf('shop.1', 'ann') as number)}1`;

beforeEach(() => void vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout', 'performance'] }));
afterEach(() => void vi.useRealTimers());

function started() {
  const asked: string[] = [];
  const responses = {
    preferred: { region: 'us', held: '' },
    distant: { region: 'eu', held: HELD },
    broken: { region: 'us' },
    holder: { region: 'us', held: HELD },
  };
  const nodes = Object.entries(responses).map(
    ([name, response]) =>
      new HttpConnection(name, 1_000, async (url, init) => {
        asked.push(`${url as string} ${new Headers(init?.headers).get('authorization')}`);
        return Response.json({ id: 'shop.1', partitionBy: 'tag', ...response });
      }),
  );
  const holders = new Holders();
  const respond = async (headers: Record<string, string> = { 'meridian-forwarded': '1' }): Promise<void> => {
    holders.onAnswer(nodes, READ, { status: 200, headers: new Headers(headers), bytes: new Uint8Array() });
    await vi.advanceTimersByTimeAsync(0);
  };
  const firstFor = (request: HttpRequest) => holders.inOrder(nodes, request)[0]?.endpoint.slice('http://'.length);
  return { holders, holder: nodes[3] as HttpConnection, asked, answer: respond, firstFor };
}

it('asks the nodes what they hold only after a request was forwarded, and not again at once', async () => {
  const { asked, answer: response } = started();
  await response({});
  expect(asked).toEqual([]);
  await response();
  vi.advanceTimersByTime(1_999);
  await response();
  expect([asked.length, asked[0]]).toEqual([4, 'http://preferred/namespaces/shop/partitions Bearer t']);
  vi.advanceTimersByTime(1);
  await response();
  expect(asked).toHaveLength(8);
});

it.each<[HttpRequest, string]>([
  [READ, 'holder'],
  [{ method: 'POST', path: '/namespaces/shop/kv/', keyPath: READ.path }, 'holder'],
  [{ method: 'POST', path: READ.path }, 'preferred'],
  [{ method: 'GET', path: '/namespaces/shop/kv/bob' }, 'preferred'],
  [{ method: 'GET', path: '/kv/ann' }, 'preferred'],
])('sends %j first to the %s node of its region', async (request, first) => {
  const { answer: response, firstFor } = started();
  await response();
  expect(firstFor(request)).toBe(first);
});

it('passes over a holder that has been silent, or has failed', async () => {
  const { holders, holder, answer: response, firstFor } = started();
  await response();
  vi.advanceTimersByTime(2_000);
  expect(firstFor(READ)).toBe('preferred');
  holders.onHeard(holder);
  expect(firstFor(READ)).toBe('holder');
  holders.forget(holder);
  expect(firstFor(READ)).toBe('preferred');
});

it('keeps a client with a holder for as long as the holder responds, and not after it has failed', async () => {
  let [readers, status] = ['', 200];
  const nodeOf = (name: string, held: string) =>
    new HttpConnection(name, 1_000, async (url) => {
      const isRead = (url as string).includes('/kv/');
      if (isRead) readers += name;
      const headers = readers === 'p' ? { 'meridian-forwarded': '1' } : {};
      return Response.json(
        { id: 'shop.1', partitionBy: 'tag', region: 'us', held },
        { status: held ? status : 200, headers },
      );
    });
  const endpoints = new Endpoints([nodeOf('p', ''), nodeOf('h', HELD)], 1_000);
  for (status of [200, 200, 200, 200, 503, 200]) {
    await endpoints.send(READ);
    await vi.advanceTimersByTimeAsync(900);
  }
  // Each letter is a read that the preferred node or the holder has got.
  expect(readers).toBe('phhhhpp');
});
