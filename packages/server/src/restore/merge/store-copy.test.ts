import { expect, it } from 'vitest';
import type { StoreSummary } from '../../node/backup/segment-summary.ts';
import { stub } from '../../node/store/context.testing.ts';
import type { StorePoint } from '../points/restore-point.ts';
import { StoreCopy } from './store-copy.ts';

it('a copy is complete from the end of the first bootstrap on, also during a later one', () => {
  const copy = new StoreCopy(stub<StorePoint>({ segments: [{ copy: 5, after: 0, upTo: 1 }], atMs: 9 }));
  const states = [false, true, true, false].map((isBootstrapped, at) => {
    copy.onSummary(stub<StoreSummary>({ isBootstrapped, start: { sequence: at } }), 6 + at);
    return copy.isComplete;
  });
  expect(states).toEqual([false, true, true, true]);
  expect(copy).toMatchObject({ beganAtMs: 5, firstSummary: { atMs: 7 }, summary: { start: { sequence: 2 } } });
});
