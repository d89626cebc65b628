import { expect, it } from 'vitest';
import { percentile } from '../../../../../test/bench/statistics.ts';
import { LatencyHistogram } from './latencies.ts';

function latenciesOf(values: readonly number[]): LatencyHistogram {
  const latencies = new LatencyHistogram();
  for (const ms of values) latencies.record(ms);
  return latencies;
}

it('has percentiles that are never too low, and at most 1% too high', () => {
  const values = Array.from({ length: 2_000 }, (_, at) => 0.2 * 1.006 ** at);
  const latencies = LatencyHistogram.merge([latenciesOf(values.slice(700)), latenciesOf(values.slice(0, 700))]);
  for (const share of [0.001, 0.5, 0.9, 0.99, 0.999, 1]) {
    const ratio = Number(latencies.percentile(share)) / percentile(values, share);
    expect(ratio).toBeGreaterThanOrEqual(1);
    expect(ratio).toBeLessThanOrEqual(1.01);
  }
});

it('has a histogram from the first latency to the last, with the empty bins between them', () => {
  expect(latenciesOf([0.6, 1, 1.001, 15]).histogram()).toEqual([
    { upToMs: 1, count: 2 },
    { upToMs: 2, count: 1 },
    { upToMs: 5, count: 0 },
    { upToMs: 10, count: 0 },
    { upToMs: 20, count: 1 },
  ]);
});

it('has no stats without latencies', () => {
  expect([new LatencyHistogram().percentile(0.5), new LatencyHistogram().histogram()]).toEqual([null, []]);
});
