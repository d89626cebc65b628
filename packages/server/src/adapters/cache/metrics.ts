// The counters of the Redis cache in front of a store, and the names under which they are exported as metrics.

import type { AdapterMetric } from '../../ports/adapter-metric.ts';
import type { CacheMetrics } from '../../ports/cache.ts';
import type { CacheReads } from '../../ports/machine.ts';

/** The counters of a `CachedStore`. `CacheMetrics` documents each counter. */
export class CacheCounters {
  hits = 0;
  misses = 0;
  staleRejections = 0;
  bypasses = 0;
  joinedReads = 0;
  fills = 0;
  fillsRejected = 0;
  writeThroughs = 0;
  writesMissed = 0;
  errors = 0;
  timeouts = 0;
}

type CounterField = Exclude<keyof CacheMetrics, 'breaker'>;
/** Each statistic is exposed as a `counter`, and also as a `gauge`, which older dashboards and alerts use. */
type MetricNames = Omit<AdapterMetric, 'read'>;

const reads = (gauge: string, result: string): MetricNames => ({
  gauge,
  counter: 'cache_reads_total',
  labels: { result },
  help: 'Reads by result: found in the cache, not found, found but outdated, or cache not asked',
});
const fills = (gauge: string, result: string): MetricNames => ({
  gauge,
  counter: 'cache_filled_keys_total',
  labels: { result },
  help: 'Records sent to the cache after a read: kept, or rejected because the cache had a newer one',
});
const writes = (gauge: string, result: string): MetricNames => ({
  gauge,
  counter: 'cache_written_keys_total',
  labels: { result },
  help: 'Keys written by this node: updated or removed in the cache, or missed because the cache did not respond',
});

const COUNTERS: Readonly<Record<CounterField, MetricNames>> = {
  hits: reads('cache_hits', 'hit'),
  misses: reads('cache_misses', 'miss'),
  staleRejections: reads('cache_stale_refusals', 'stale'),
  bypasses: reads('cache_bypasses', 'bypass'),
  savedReads: {
    gauge: 'cache_saved_reads',
    counter: 'cache_spared_reads_total',
    help: 'Reads served without a query to the database',
  },
  fills: fills('cache_fills', 'kept'),
  fillsRejected: fills('cache_fills_refused', 'refused'),
  writeThroughs: writes('cache_write_throughs', 'updated'),
  writesMissed: writes('cache_writes_missed', 'missed'),
  errors: {
    gauge: 'cache_errors',
    counter: 'cache_failed_calls_total',
    help: 'Calls to the cache that failed or timed out',
  },
  timeouts: {
    gauge: 'cache_timeouts',
    counter: 'cache_late_calls_total',
    help: 'Calls to the cache that timed out',
  },
  breakerOpened: {
    gauge: 'cache_breaker_opened',
    counter: 'cache_suspensions_total',
    help: 'How often the node stopped asking the cache after failures',
  },
};

/** Bypasses count as reads, so that an unavailable cache has a hit rate of 0. */
export function cacheReadsOf({ hits, misses, staleRejections, bypasses }: CacheMetrics): CacheReads {
  return { reads: hits + misses + staleRejections + bypasses, hits };
}

export function cacheMetrics(metrics: () => CacheMetrics): readonly AdapterMetric[] {
  const counterMetrics = Object.entries(COUNTERS).map(([field, names]) => ({
    ...names,
    read: () => metrics()[field as CounterField],
  }));
  const isClosed: AdapterMetric = {
    gauge: 'cache_breaker_closed',
    help: '0 while the node does not ask the cache because of failures',
    read: () => (metrics().breaker === 'closed' ? 1 : 0),
  };
  return [...counterMetrics, isClosed];
}
