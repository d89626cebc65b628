import type { StoreName } from '@meridian/core/base/ids';
import { expect, it } from 'vitest';
import { storesMissingLatestBackup } from './missing-latest-backups.ts';

it.each([
  [['us'], {}],
  [[], { startedAtMs: 10 }],
  [[], { records: 0 }],
  [[], { state: 'running' }],
  [[], { store: 'left-out' }],
])('finds a lost end at %j if a store reports a later copy with %j', (expected, change) => {
  const report = { store: 'us', state: 'done', startedAtMs: 11, records: 1, ...change };
  expect(storesMissingLatestBackup([report], [{ store: 'us' as StoreName, atMs: 10 }])).toEqual(expected);
});
