import { withHitRate } from '../node/service/status.ts';
import { knownLagMs, type PolledMetrics } from './history/facts.ts';
import { cacheReadsIn, type RecentCounters } from './history/history.ts';
import { bucketsBetween, percentileMs, statsBetween } from './history/period.ts';

/** The body of `GET /admin/metrics?format=summary`. The schema in `http/routes/metrics.ts` describes each field. */
export function metricsSummary(
  labels: { readonly node: string; readonly region: string; readonly engine: string },
  { peers, namespaces }: Pick<PolledMetrics, 'peers' | 'namespaces'>,
  counters: RecentCounters,
) {
  const cache = cacheReadsIn(counters);
  return {
    ...labels,
    uptimeSeconds: Math.floor(process.uptime()),
    operationsTotal: sum(counters.now.buckets),
    lastMinute: activityIn(counters),
    cache: cache ? withHitRate(cache) : null,
    replicationLagMs: lagByRegion(peers),
    unreachablePeers: peers.filter(({ reachable }) => !reachable).map(({ node }) => node),
    keys: sumIfKnown(namespaces.map(({ keys }) => keys)),
    dataBytes: sumIfKnown(namespaces.map(({ bytes }) => bytes)),
    memoryBytes: process.memoryUsage.rss(),
  };
}

function activityIn({ before, now, lengthMs }: RecentCounters) {
  const { operations, failed, refused: rejected, meanMs, p99Ms } = statsBetween(before, now);
  const buckets = bucketsBetween(before, now);
  const errors = [...now.outcomes]
    .map(([outcome, count]) => [outcome, count - (before.outcomes.get(outcome) ?? 0)] as const)
    .filter(([outcome, count]) => outcome !== 'ok' && count > 0);
  return {
    seconds: Math.round(lengthMs / 1_000),
    operations,
    operationsPerSecond: lengthMs === 0 ? 0 : Number(((1_000 * operations) / lengthMs).toFixed(2)),
    latencyMs: { mean: meanMs, p50: percentileMs(0.5, buckets), p95: percentileMs(0.95, buckets), p99: p99Ms },
    failed,
    refused: rejected,
    errors: Object.fromEntries(errors),
  };
}

function lagByRegion(peers: PolledMetrics['peers']): Record<string, number | null> {
  const regions = [...Map.groupBy(peers, ({ region }) => region)].map(([region, members]) => {
    const lags = members.flatMap((peer) => knownLagMs(peer) ?? []);
    return [region, lags.length === 0 ? null : Math.round(Math.max(...lags))];
  });
  return Object.fromEntries(regions);
}

function sum(counts: readonly number[]): number {
  return counts.reduce((total, count) => total + count, 0);
}

function sumIfKnown(counts: readonly (number | null)[]): number | null {
  return counts.every((count) => count !== null) ? sum(counts) : null;
}
