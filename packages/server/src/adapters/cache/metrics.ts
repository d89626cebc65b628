// Exports the statistics of the Redis cache in front of a store as metrics. `CachedStore` counts events in
// `CacheCounters`. It reports the counts, together with the state of its circuit breaker, as `CacheMetrics`
// (ports/cache.ts, which defines each statistic). `COUNTERS` gives each statistic its metric names and help text.

import type { AdapterMetric } from '../../ports/adapter-metric.ts';
import type { CacheMetrics } from '../../ports/cache.ts';
import type { CacheReads } from '../../ports/machine.ts';

export class CacheCounters {
  hits = 0;
  misses = 0;
  staleRejections = 0;
  /** Reads that skipped the cache, because the circuit breaker was open. */
  bypasses = 0;
  /** Reads that shared another read's query to the store. `CacheMetrics.savedReads` is `hits` plus this. */
  joinedReads = 0;
  /** Records that were cached after being read from the store. */
  fills = 0;
  fillsRejected = 0;
  writeThroughs = 0;
  /** Written keys whose cache entries may not have been updated. */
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
