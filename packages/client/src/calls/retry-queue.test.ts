import { afterEach, beforeEach, expect, it, vi } from 'vitest';
import { RetryQueue } from './retry-queue.ts';

beforeEach(() => void vi.useFakeTimers());
afterEach(() => void vi.useRealTimers());

const hanging = () => new Promise<never>(() => {});

it.each([
  ['one after the other', 100, [0, 100, 200, 0]],
  ['after a second for each that hangs', 60_000, [0, 1_000, 2_000, 0]],
])('begins the calls of one key %s', async (_how, workMs, expected) => {
  const queue = new RetryQueue();
  const work = () => new Promise((resolve) => setTimeout(resolve, workMs, performance.now()));
  const began = ['a', 'a', 'a', 'other'].map((name) => queue.run(name, undefined, work));
  await vi.runAllTimersAsync();
  expect(await Promise.all(began)).toEqual(expected);
});

it('does not begin a call that is aborted before or during its wait', async () => {
  const [queue, stop] = [new RetryQueue(), new AbortController()];
  void queue.run('a', undefined, hanging);
  const waiting = queue.run('a', stop.signal, async () => 'begun');
  stop.abort('enough');
  await expect(waiting).rejects.toBe('enough');
  await expect(queue.run('a', stop.signal, async () => 'begun')).rejects.toBe('enough');
});
