import { monitorEventLoopDelay, performance } from 'node:perf_hooks';

/** The load on the bench process itself, which shows whether that process was the bottleneck. */
export interface BenchProcessLoad {
  /** The event loop utilization, from 0 to 1: the fraction of time in which the process was not waiting for responses or timers. */
  readonly busyShare: number;
  /** The longest delay of the event loop, during which the process could neither send nor receive. */
  readonly stallMsMax: number;
}

const SAMPLE_EVERY_MS = 10;

export async function measureProcessLoad(work: () => Promise<unknown>): Promise<BenchProcessLoad> {
  const delays = monitorEventLoopDelay({ resolution: SAMPLE_EVERY_MS });
  const before = performance.eventLoopUtilization();
  delays.enable();
  try {
    await work();
  } finally {
    delays.disable();
  }
  return {
    busyShare: Math.round(performance.eventLoopUtilization(before).utilization * 100) / 100,
    stallMsMax: Math.max(0, Math.round(delays.max / 1e6 - SAMPLE_EVERY_MS)),
  };
}
