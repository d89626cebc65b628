import { expect, it, vi } from 'vitest';
import { manualClock } from '../../store/context.testing.ts';
import type { NodeContext } from '../../store/context.ts';
import { LeftoverBytes } from './leftover-bytes.ts';

function bench() {
  const notes = new Map<string, string>();
  const warn = vi.fn();
  const lifecycle = { isStopping: false };
  const store = {
    metadataEntry: (name: string) => notes.get(name),
    setMetadataEntry: async (name: string, text: string) => void notes.set(name, text),
    eraseRemoved: vi.fn(() => Promise.resolve()),
  };
  const [clock, running] = [manualClock(), { phase: 'cleaning' }];
  const context = {
    clock,
    catalog: { layout: { latest: { running } } },
    store,
    log: { warn },
    lifecycle,
  } as unknown as NodeContext;
  return { clock, running, store, notes, warn, lifecycle, leftoverBytes: new LeftoverBytes(context) };
}

it('erases them only if data has left the region', async () => {
  const { leftoverBytes, store, notes } = bench();
  await leftoverBytes.eraseIfDue();
  expect(store.eraseRemoved).not.toHaveBeenCalled();
  await leftoverBytes.markErasureDue();
  await leftoverBytes.eraseIfDue();
  await leftoverBytes.eraseIfDue();
  expect(store.eraseRemoved).toHaveBeenCalledTimes(1);
  expect(notes.get('leftover-bytes')).toBe('');
});

it('erases them once more if records were removed meanwhile, and never twice at a time', async () => {
  const { leftoverBytes, store } = bench();
  let end = (): void => {};
  store.eraseRemoved.mockImplementationOnce(
    () =>
      new Promise((resolve) => {
        end = resolve;
      }),
  );
  await leftoverBytes.markErasureDue();
  const first = leftoverBytes.eraseIfDue();
  await expect.poll(() => store.eraseRemoved.mock.calls.length).toBe(1);
  await leftoverBytes.markErasureDue();
  const second = leftoverBytes.eraseIfDue();
  expect(store.eraseRemoved).toHaveBeenCalledTimes(1);
  end();
  await Promise.all([first, second]);
  expect(store.eraseRemoved).toHaveBeenCalledTimes(2);
  await leftoverBytes.eraseIfDue();
  expect(store.eraseRemoved).toHaveBeenCalledTimes(2);
});

it('tells if there is no room, and tries again when it is called again', async () => {
  const { leftoverBytes, store, warn } = bench();
  store.eraseRemoved.mockRejectedValueOnce(new Error('no room'));
  await leftoverBytes.markErasureDue();
  await leftoverBytes.eraseIfDue();
  expect(warn).toHaveBeenCalledWith(
    { event: 'layout.erase_failed', reason: 'no room' },
    expect.stringContaining('stays on disk'),
  );
  await leftoverBytes.eraseIfDue();
  expect(store.eraseRemoved).toHaveBeenCalledTimes(2);
  expect(warn).toHaveBeenCalledTimes(1);
});

it('does not say that it is done if the node stops', async () => {
  const { leftoverBytes, store, lifecycle, warn } = bench();
  store.eraseRemoved.mockRejectedValueOnce(new Error('the store is closed'));
  await leftoverBytes.markErasureDue();
  lifecycle.isStopping = true;
  await expect(leftoverBytes.eraseIfDue()).rejects.toThrow('closed');
  expect(warn).not.toHaveBeenCalled();
});

it('erases them by itself after the phase that deletes, and again ten minutes after a failure', async () => {
  const { leftoverBytes, store, clock, running } = bench();
  const attemptsAt = async (minute: number) => {
    clock.nowMs = 60_000 * minute;
    leftoverBytes.job.onTick();
    await new Promise(setImmediate);
    return store.eraseRemoved.mock.calls.length;
  };
  store.eraseRemoved.mockRejectedValueOnce(new Error('no room'));
  await leftoverBytes.markErasureDue();
  expect(await attemptsAt(0)).toBe(0);
  running.phase = 'stable';
  expect([await attemptsAt(0), await attemptsAt(9), await attemptsAt(10), await attemptsAt(99)]).toEqual([1, 1, 2, 2]);
});
