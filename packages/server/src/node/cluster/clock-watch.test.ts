import { expect, it, vi } from 'vitest';
import { recordedLog } from '../recorded-log.testing.ts';
import { ClockWatch } from './clock-watch.ts';

it('logs once that the clock is wrong, and once that it is right again', () => {
  const [log, ownAheadMs] = [recordedLog(), vi.fn()];
  const watch = new ClockWatch({ log, clusterClock: { ownAheadMs } as never });
  for (const aheadMs of [0, -9_000, -9_001, 0, 0]) {
    ownAheadMs.mockReturnValue(aheadMs);
    watch.onTick();
  }
  expect(log.lines).toMatchObject([{ level: 'warn', aheadMs: -9_000 }, { level: 'info' }]);
});
