import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it, onTestFinished, vi } from 'vitest';
import { temporaryDirectory } from '../../temporary-directory.testing.ts';
import { tableFileName } from '../sstable/table-file.ts';
import { DirectorySize } from './directory-size.ts';

it.each([
  [100, 'at once', 1_500],
  [101, 'within ten seconds', 1_000],
])('the size of a store with %i tables follows its other files %s', async (count, _when, atOnce) => {
  vi.useFakeTimers({ toFake: ['performance'] });
  onTestFinished(() => void vi.useRealTimers());
  const directory = temporaryDirectory();
  mkdirSync(join(directory, 'rows'));
  writeFileSync(join(directory, 'rows', tableFileName(0)), Buffer.alloc(1_000));
  const tables = new Map(Array.from({ length: count }, (_, number) => [number, number === 0 ? 1_000 : 0]));
  const size = new DirectorySize(directory);
  expect(await size.bytes(tables)).toBe(1_000);
  writeFileSync(join(directory, 'commits-0.log'), Buffer.alloc(500));
  expect(await size.bytes(tables)).toBe(atOnce);
  vi.advanceTimersByTime(10_001);
  expect(await size.bytes(tables)).toBe(1_500);
});
