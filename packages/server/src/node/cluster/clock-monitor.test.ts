import { expect, it, vi } from 'vitest';
import { recordedLog } from '../recorded-log.testing.ts';
import { ClockMonitor } from './clock-monitor.ts';

it('logs once that the clock is wrong, and once that it is right again', () => {
  const [log, ownAheadMs] = [recordedLog(), vi.fn()];
  const monitor = new ClockMonitor({ log, clusterClock: { localClockSkewMs: ownAheadMs } as never });
  for (const aheadMs of [0, -9_000, -9_001, 0, 0]) {
    ownAheadMs.mockReturnValue(aheadMs);
    monitor.onTick();
  }
  expect(log.lines).toMatchObject([{ level: 'warn', aheadMs: -9_000 }, { level: 'info' }]);
});
