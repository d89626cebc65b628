import { expect, it } from 'vitest';
import { StatusCache } from './status-cache.ts';

it('never lets a status go back', () => {
  const cache = new StatusCache();
  const known = (['dropped', 'committed', 'dropped', 'resolved', 'committed'] as const).map((status) => {
    cache.recordStatus('attempt', status);
    return cache.statusOf('attempt');
  });
  expect(known).toEqual(['dropped', 'committed', 'committed', 'resolved', 'resolved']);
});

it('keeps recent attempts, and forgets old ones', () => {
  const cache = new StatusCache();
  for (let at = 0; at < 70_000; at++) cache.recordStatus(`${at}`, 'committed');
  expect([cache.statusOf('0'), cache.statusOf('40000')]).toEqual([undefined, 'committed']);
});
