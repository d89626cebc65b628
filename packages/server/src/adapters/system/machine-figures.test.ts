import { expect, it } from 'vitest';
import { requireLinux } from '../../../../../test/support/requirements.ts';
import { openFileFigures } from './machine-figures.ts';

it('tells how many files are open, and how many may be', async () => {
  requireLinux('the figures of open files');
  const { openFiles, openFilesMax } = await openFileFigures();
  expect(openFiles).toBeGreaterThan(2);
  expect(openFilesMax).toBeGreaterThan(Number(openFiles));
});
