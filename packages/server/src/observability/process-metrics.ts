import { collectDefaultMetrics, type Registry } from '@prometheus-io/client';

/** The longest delay of a timer, almost 25 days. */
const NEVER_MS = 2 ** 31 - 1;

/**
 * Registers the usual metrics of a Node.js process, except the event loop's utilization. The library has no switch for that
 * one, and would sample it ten times a second into 25 series.
 */
export function collectProcessMetrics(registry: Registry): void {
  collectDefaultMetrics({ register: registry, eventLoopUtilizationTimeout: NEVER_MS });
  for (const kind of ['summary', 'histogram']) registry.removeSingleMetric(`nodejs_eventloop_utilization_${kind}`);
}
