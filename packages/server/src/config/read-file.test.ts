import { join } from 'node:path';
import { expect, it } from 'vitest';
import { readNamedFile } from './read-file.ts';

it('calls a file missing only if there is none', () => {
  expect(() => readNamedFile(join(import.meta.dirname, 'none'), 'is missing')).toThrow('is missing');
  expect(() => readNamedFile(import.meta.dirname, 'is missing')).toThrow('cannot be read (EISDIR): it is a directory');
});
