// @module-tag ci

import { DEFAULT_MEMO_LIMITS, memoLimits } from '@meridian/core/base/memo-limits';
import { expect, it } from 'vitest';
import { runSeed } from './run.ts';

it('plays the same run with small memos as without, and leaves the process its limits', async () => {
  const names = ['races', 'splits', 'two-regions', 'plain'];
  const usual = await runSeed(1, names);
  const small = await runSeed(1, [...names, 'small-memos']);
  expect(small).toMatchObject({ hash: usual.hash, failure: undefined });
  expect(memoLimits).toEqual(DEFAULT_MEMO_LIMITS);
});
