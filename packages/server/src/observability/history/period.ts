// Computes the stats of one history period from two readings of the node's counters.

import { ERRORS } from '@meridian/core/base/errors';
import type { HistoryPeriod } from '../../ports/history.ts';
import type { CacheReads } from '../../ports/machine.ts';
import { BUCKETS_MS } from '../operation-times.ts';

/** Cumulative counters since the start of the node. */
export interface HistoryCounters {
  /**
   * A histogram of the latencies of operations: one count for each bound in `BUCKETS_MS`, and a last one for all slower
   * operations.
   */
  readonly buckets: readonly number[];
  /** The sum of the latencies of all operations. */
  readonly sumMs: number;
  /** Operations by their outcome. */
  readonly outcomes: ReadonlyMap<string, number>;
  /** Requests rejected by a limit. */
  readonly refused: number;
  /** `undefined` without a cache. */
  readonly cache?: CacheReads | undefined;
}

/** The error codes that indicate a server fault. */
const FAILURES = Object.entries(ERRORS).flatMap(([code, { status }]) => (status >= 500 ? [code] : []));

/** The stats for the interval between two readings of the counters. */
export function statsBetween(
  before: HistoryCounters,
  now: HistoryCounters,
): Omit<HistoryPeriod, 'endMs' | 'lengthMs' | 'lagMs'> {
  const buckets = bucketsBetween(before, now);
  const operations = buckets.reduce((sum, count) => sum + count, 0);
  return {
    operations,
    failed: failedIn(now) - failedIn(before),
    refused: now.refused - before.refused,
    meanMs: operations === 0 ? null : Number(((now.sumMs - before.sumMs) / operations).toFixed(2)),
    p99Ms: percentileMs(0.99, buckets),
  };
}

/** The latency histogram of the operations between two readings. */
export function bucketsBetween(before: HistoryCounters, now: HistoryCounters): readonly number[] {
  return now.buckets.map((count, at) => count - (before.buckets[at] ?? 0));
}

function failedIn({ outcomes }: HistoryCounters): number {
  return FAILURES.reduce((sum, code) => sum + (outcomes.get(code) ?? 0), 0);
}

/**
 * Returns the upper bound of the bucket that contains the percentile, or `null` for an empty histogram. Interpolating
 * within the bucket would look precise, but can give twice the true latency.
 */
export function percentileMs(fraction: number, buckets: readonly number[]): number | null {
  const rank = fraction * buckets.reduce((sum, count) => sum + count, 0);
  if (rank === 0) return null;
  let cumulativeCount = 0;
  const bound = BUCKETS_MS.find((_bound, at) => {
    cumulativeCount += buckets[at] ?? 0;
    return cumulativeCount >= rank;
  });
  return bound ?? Math.max(...BUCKETS_MS);
}
