import { expect, it, onTestFinished, vi } from 'vitest';
import { temporaryDirectory } from '../../temporary-directory.testing.ts';
import { PinnedDirectory } from './pinned-directory.ts';

let failure: { readonly below: string; readonly code: string } | undefined;

vi.mock('node:fs/promises', async (original) => {
  const fs = await original<typeof import('node:fs/promises')>();
  const stat = (...call: Parameters<typeof fs.stat>) =>
    failure && String(call[0]).startsWith(failure.below)
      ? Promise.reject(Object.assign(new Error(failure.code), failure))
      : fs.stat(...call);
  return { ...fs, stat };
});

it.each(['EIO', 'ESTALE', 'EACCES', 'ENOMEM'])('takes %s for a fault, and keeps checking', async (code) => {
  const [path, onReplaced] = [temporaryDirectory(), vi.fn()];
  const directory = await PinnedDirectory.open(path, onReplaced);
  onTestFinished(() => directory.close());
  failure = { below: path, code };
  await directory.check();
  expect(onReplaced).not.toHaveBeenCalled();
  failure = { below: path, code: 'ENOENT' };
  await Promise.all([directory.check(), directory.check()]);
  expect(onReplaced.mock.calls).toEqual([[`${path} was deleted or moved`]]);
});

it('uses the configured path on a system without /proc', async () => {
  failure = { below: '/proc/', code: 'ENOENT' };
  const path = temporaryDirectory();
  const directory = await PinnedDirectory.open(path);
  await directory.close();
  expect(directory.path).toBe(path);
});
