import { join } from 'node:path';
import { expect, it } from 'vitest';
import { describeReadError, readConfiguredFile } from './read-file.ts';

it('calls a file missing only if there is none', () => {
  expect(() => readConfiguredFile(join(import.meta.dirname, 'none'), 'is missing')).toThrow('is missing');
  expect(() => readConfiguredFile(import.meta.dirname, 'is missing')).toThrow(
    'cannot be read (EISDIR): it is a directory',
  );
});

it('gives advice on permissions only if they are the problem', () => {
  expect(describeReadError('EACCES').includes('allow user')).toBe(process.getuid !== undefined);
  expect(describeReadError('EIO')).toBe('cannot be read (EIO)');
});
