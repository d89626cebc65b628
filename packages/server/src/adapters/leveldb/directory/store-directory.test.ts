import { join } from 'node:path';
import { expect, it } from 'vitest';
import { temporaryDirectory } from '../../temporary-directory.testing.ts';
import { findUnusedPath, makeDirectory } from './store-directory.ts';

it('names the topmost directory that it has made, so that all new ones are synced', async () => {
  const top = join(temporaryDirectory(), 'data');
  expect(await makeDirectory(join(top, 'us', 'one'))).toBe(top);
  expect(await makeDirectory(join(top, 'us', 'one'))).toBeUndefined();
});

it('never puts files aside where earlier ones are', async () => {
  const name = join(temporaryDirectory(), 'damaged');
  for (const end of ['', '-2', '-3']) expect(await makeDirectory(findUnusedPath(name))).toBe(name + end);
});
