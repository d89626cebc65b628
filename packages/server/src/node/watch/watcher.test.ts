import { MeridianError } from '@meridian/core/base/errors';
import type { Checkpoint } from '@meridian/core/replication/watch/checkpoint';
import { expect, it, vi } from 'vitest';
import { optionsOf } from '../cluster.testing.ts';
import { PING_MS } from '../runtime/limits.ts';
import type { Reidentify } from '../service/watch.ts';
import type { PageEntry } from './pages.ts';
import { Watcher } from './watcher.ts';

const FORBIDDEN = new MeridianError('FORBIDDEN', 'The right is missing.');
const reject = (): never => {
  throw FORBIDDEN;
};
const ENTRIES = ['a', 'b', 'c'].map((key) => ({ event: { key }, bytes: 5, lastPartialExpiryMs: 0 }) as PageEntry);

/** A watcher that gets two of these entries in a batch. */
function newWatcher() {
  const sink = {
    reidentify: vi.fn<Reidentify>().mockReturnValue({ checkAhead() {} }),
    hasRoom: vi.fn(() => true),
    onRoom: vi.fn(),
    send: vi.fn(),
    fail: vi.fn(),
  };
  const parts = {
    clock: { monotonicMs: () => 0 },
    sleeps: { uptimeMs: () => 0 },
    cursors: { computeScopeTag: () => '', encodeCursor: () => 'end' },
    batchBytesMax: 10,
    reachableFraction: () => 1,
    onEnd: vi.fn(),
  };
  const asked = { scope: { text: '', isPrefix: true }, cursor: 'now', withValues: true, progressMs: 700 };
  const watcher = new Watcher('shop', asked, 'now', sink, optionsOf(), parts as never);
  return { watcher, sink, parts, deliver: () => watcher.deliver(ENTRIES, {} as Checkpoint) };
}

it('sends a page in batches while the client has room, and the cursor only with the last', () => {
  const { sink, deliver } = newWatcher();
  expect(deliver()).toBeUndefined();
  expect(sink.send.mock.calls).toEqual([
    [[{ key: 'a' }, { key: 'b' }], undefined],
    [[{ key: 'c' }], 'end'],
  ]);
  sink.hasRoom.mockReturnValueOnce(true).mockReturnValue(false);
  expect(deliver()).toBe(ENTRIES[2]);
});

it.each<[string, Reidentify]>([
  ['its token is revoked', reject],
  ['its role has lost the permission', () => ({ checkAhead: reject })],
  ['a new check of its token shows that it lacks the permission', async () => ({ checkAhead: reject })],
])('ends within a page if %s', async (_why, later) => {
  const { watcher, sink, parts, deliver } = newWatcher();
  sink.reidentify.mockImplementation(later).mockReturnValueOnce({ checkAhead() {} });
  expect(deliver()).toBe(ENTRIES[2]);
  await new Promise(setImmediate);
  watcher.sendControl({ type: 'moved' }, undefined);
  watcher.fail(new Error('later'));
  expect(sink.send).toHaveBeenCalledOnce();
  expect(sink.fail.mock.calls).toEqual([[FORBIDDEN]]);
  expect(parts.onEnd).toHaveBeenCalledOnce();
});

it('takes no events while its token is verified, and goes on afterwards', async () => {
  const { watcher, sink } = newWatcher();
  sink.reidentify.mockResolvedValueOnce({ checkAhead() {} });
  expect([watcher.canReceiveEvents(), watcher.canReceiveEvents()]).toEqual([false, false]);
  await new Promise<void>((resolve) => watcher.whenWritable(resolve));
  expect(watcher.canReceiveEvents()).toBe(true);
});

it('tells of progress as often as asked, although the ticks have another period', () => {
  const { watcher, sink } = newWatcher();
  for (let nowMs = 0; nowMs <= 7_000; nowMs += PING_MS) watcher.sendProgressIfDue(nowMs);
  expect(sink.send).toHaveBeenCalledTimes(10);
});
