import { afterEach, expect, it, vi } from 'vitest';
import { atEndOfEventLoopTurn } from './event-loop.ts';

afterEach(() => void vi.unstubAllGlobals());

it.each([
  ['real', setImmediate, false],
  ['fake', () => {}, true],
  ['missing', undefined, true],
])('whether microtasks suffice to end a turn if `setImmediate` is %s', async (_what, given, hasEnded) => {
  vi.stubGlobal('setImmediate', given);
  const onEnd = vi.fn();
  atEndOfEventLoopTurn(onEnd);
  for (let left = 5; left > 0; left--) await Promise.resolve();
  expect(onEnd).not.toHaveBeenCalled();
  for (let left = 50; left > 0; left--) await Promise.resolve();
  expect(onEnd.mock.calls.length > 0).toBe(hasEnded);
});
