import { Registry } from '@prometheus-io/client';
import { expect, it } from 'vitest';
import { collectProcessMetrics } from './process-metrics.ts';

it('has the metrics of a process, but not the utilization of the event loop', async () => {
  const registry = new Registry();
  collectProcessMetrics(registry);
  const text = await registry.metrics();
  expect(text).toMatch(/^process_cpu_seconds_total \d/m);
  expect(text).not.toContain('utilization');
});
