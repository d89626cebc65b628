import { readFile } from 'node:fs/promises';
import { setImmediate } from 'node:timers/promises';
import { expect, it, vi } from 'vitest';
import { openDirectoryTarget } from './directory-target.ts';

vi.mock('node:fs/promises', async (original) => ({ ...(await original<object>()), readFile: vi.fn() }));

it('a directory that hangs takes only one thread of a node, and works again after a failure', async () => {
  const targets = await Promise.all([1, 2, 3, 4].map(() => openDirectoryTarget(import.meta.dirname)));
  const hanging = Promise.withResolvers<string>();
  vi.mocked(readFile).mockReturnValueOnce(hanging.promise).mockResolvedValue('bytes');
  const reads = Promise.allSettled(targets.map((target) => target.read('object')));
  await setImmediate();
  expect(readFile).toHaveBeenCalledTimes(1);
  hanging.reject(new Error('the disk is gone'));
  expect((await reads).map(({ status }) => status)).toEqual(['rejected', 'fulfilled', 'fulfilled', 'fulfilled']);
});
