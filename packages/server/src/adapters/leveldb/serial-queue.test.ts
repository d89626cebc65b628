import { expect, it, vi } from 'vitest';
import { SerialQueue } from './serial-queue.ts';

it('begins a task only when all earlier ones have ended, even with a failure', async () => {
  const queue = new SerialQueue();
  const slow = Promise.withResolvers<void>();
  const failing = queue.run(() => Promise.reject(new Error('no disk')));
  const second = queue.run(() => slow.promise);
  await expect(failing).rejects.toThrow('no disk');
  const work = vi.fn(async () => 'done');
  const third = queue.run(work);
  await new Promise(setImmediate);
  expect(work).not.toHaveBeenCalled();
  slow.resolve();
  expect(await Promise.all([second, third])).toEqual([undefined, 'done']);
});
