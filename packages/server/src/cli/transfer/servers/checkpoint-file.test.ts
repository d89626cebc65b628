import { statSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { directoryWith } from '../../fixtures.testing.ts';
import { CheckpointFile } from './checkpoint-file.ts';

const REACHED = { place: 'a', written: 1 };

it.each(['{', '{"place":"a"}', '{"written":1}'])('is private, and counts for nothing if it has become %s', (text) => {
  const directory = directoryWith();
  const bookmark = new CheckpointFile(directory, []);
  const file = join(directory, bookmark.name);
  expect([bookmark.write(REACHED), bookmark.read(), statSync(file).mode & 0o777]).toEqual([true, REACHED, 0o600]);
  writeFileSync(file, text);
  expect(bookmark.read()).toBeUndefined();
});

it('promises no file in a directory that takes none', () => {
  const bookmark = new CheckpointFile(join(directoryWith(), 'missing'), []);
  expect([bookmark.write(REACHED), bookmark.writeKeyList(['a'])]).toEqual([false, undefined]);
});
