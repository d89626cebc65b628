import { expect, it, onTestFinished, vi } from 'vitest';
import { Statistics } from './statistics.ts';

it('measures the rate of commands over at least a second, and then begins anew', () => {
  vi.useFakeTimers({ toFake: ['performance'] });
  onTestFinished(() => void vi.useRealTimers());
  const statistics = new Statistics();
  const rateAfter = (ms: number, commands: number): number => {
    vi.advanceTimersByTime(ms);
    statistics.commands += commands;
    statistics.sample();
    return statistics.commandsPerSecond;
  };
  expect([rateAfter(999, 50), rateAfter(1, 50), rateAfter(2_000, 10)]).toEqual([0, 100, 5]);
});
