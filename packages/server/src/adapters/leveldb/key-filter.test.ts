import type { RecordKey } from '@meridian/core/base/ids';
import { expect, it, vi } from 'vitest';
import { KeyFilter } from './key-filter.ts';

const scanOfOneKey = () =>
  vi.fn(async function* () {
    yield ['1 stored'];
  });

it.each([
  ['rules out keys once it has seen all', 1, false],
  ['rules out none if its scan has missed a key', 2, true],
])('a filter %s', async (_what, records, mayHoldOther) => {
  const filter = new KeyFilter();
  filter.rebuildIfNeeded(records, scanOfOneKey());
  await filter.finishRebuild();
  expect(['stored', 'other'].map((key) => filter.mayHold(key as RecordKey))).toEqual([true, mayHoldOther]);
});

it('is not built again during a build, or while it has room', async () => {
  const [filter, scan] = [new KeyFilter(), scanOfOneKey()];
  filter.rebuildIfNeeded(1, scan);
  filter.rebuildIfNeeded(1, scan);
  await filter.finishRebuild();
  filter.rebuildIfNeeded(1, scan);
  expect(scan).toHaveBeenCalledOnce();
});
