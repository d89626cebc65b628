import { join } from 'node:path';
import { expect, it } from 'vitest';
import { readNamedFile, unreadable } from './read-file.ts';

it('calls a file missing only if there is none', () => {
  expect(() => readNamedFile(join(import.meta.dirname, 'none'), 'is missing')).toThrow('is missing');
  expect(() => readNamedFile(import.meta.dirname, 'is missing')).toThrow('cannot be read (EISDIR): it is a directory');
});

it('gives advice on permissions only if they are the problem', () => {
  expect(unreadable('EACCES').includes('allow user')).toBe(process.getuid !== undefined);
  expect(unreadable('EIO')).toBe('cannot be read (EIO)');
});
