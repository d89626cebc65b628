import type { Namespace } from '@meridian/core/cluster/placement/namespace';
import { expect, it, vi } from 'vitest';
import { systemClock } from '../../adapters/system/system-clock.ts';
import { CHANNEL_LIMITS } from '../runtime/limits.ts';
import { Subscriptions } from './subscriptions.ts';

const OPTIONS = { requestId: '', level: 'eventual', timeoutMs: 1_000 } as const;
const LIMITED = expect.objectContaining({ code: 'RATE_LIMITED' });
const QUARTER = CHANNEL_LIMITS.subscriptionsMax / 4;

/** Opens a connection with so many subscriptions. Returns the function that is called if it loses them. */
function subscribe(subscriptions: Subscriptions, name: string, count: number) {
  const sink = { reidentify: () => ({ checkAhead() {} }), deliver: () => true, fail: vi.fn() };
  for (let at = 0; at < count; at++)
    subscriptions.add({ id: name, name } as Namespace, { kind: 'channel', name: `${at}` }, sink, OPTIONS);
  return sink.fail;
}

it('takes subscriptions of a full node from the namespace with most, until each has its share', { tags: 'ci' }, () => {
  const node = new Subscriptions(systemClock);
  const busy = [QUARTER, QUARTER, QUARTER, QUARTER - 2, 2].map((count) => subscribe(node, 'busy', count));
  expect(() => subscribe(node, 'busy', 1)).toThrow(LIMITED);

  const quiet = [subscribe(node, 'quiet', 1)];
  expect(busy.map(({ mock }) => mock.calls)).toEqual([[], [], [[LIMITED]], [], []]);

  quiet.push(subscribe(node, 'quiet', QUARTER), subscribe(node, 'quiet', QUARTER - 1));
  for (const name of ['busy', 'quiet']) expect(() => subscribe(node, name, 1)).toThrow(LIMITED);
  expect([...busy, ...quiet].map(({ mock }) => mock.calls.length)).toEqual([0, 1, 1, 0, 0, 0, 0, 0]);
  expect(node.stats.subscriptions).toBe(CHANNEL_LIMITS.subscriptionsMax);
});

it('limits the subscriptions of one connection', () => {
  const node = new Subscriptions(systemClock);
  const sink = { reidentify: () => ({ checkAhead() {} }), deliver: () => true, fail() {} };
  const add = (name: number) =>
    node.add({ id: 'shop.1' } as Namespace, { kind: 'channel', name: `${name}` }, sink, OPTIONS);
  const [first] = Array.from({ length: CHANNEL_LIMITS.subscriptionsPerConnectionMax }, (_none, at) => add(at));
  expect(() => add(-1)).toThrow(LIMITED);
  first?.close();
  expect(() => add(-1)).not.toThrow();
});
