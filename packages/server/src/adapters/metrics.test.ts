import type { NodeName } from '@meridian/core/base/ids';
import { describe, expect, it } from 'vitest';
import type { AdapterMetric } from '../ports/adapter-metric.ts';
import { CacheCounters, cacheMetrics } from './cache/metrics.ts';
import { newCounters, postgresMetrics } from './postgres/metrics.ts';
import { compressionMetric, emptyMetrics, peerMetrics } from './tcp/metrics.ts';

/** The values above 0, by the name of the counter and its labels, or else by that of the gauge. */
function shown(metrics: readonly AdapterMetric[]) {
  const nameOf = ({ gauge, counter = gauge, labels = {} }: AdapterMetric) =>
    [counter, ...Object.values(labels)].join(' ');
  return Object.fromEntries(metrics.filter(({ read }) => read() !== 0).map((one) => [nameOf(one), one.read()]));
}

describe('monitoring shows the current metrics', () => {
  it('of the links to peers', () => {
    const figures = { ...emptyMetrics(), bytesIn: 1, bytesOut: 2 };
    const metrics = peerMetrics(() => figures);
    const peers = ['a', 'b'].map((node) => ({ node: node as NodeName, region: 'eu' }));
    figures.rejected.secret = 3;
    for (const { node } of peers) figures.links.set(node, { bytesWritten: 100, bytesSaved: 30 });
    expect(shown(metrics)).toEqual({
      peer_received_bytes_total: 1,
      peer_sent_bytes_total: 2,
      'peer_rejections_total secret': 3,
      peer_saved_bytes_total: 60,
    });
    const compression = compressionMetric(
      () => figures,
      () => peers.slice(1),
    );
    expect(compression.read()).toEqual([
      { labels: { peer: 'b', peer_region: 'eu', form: 'before' }, value: 100 },
      { labels: { peer: 'b', peer_region: 'eu', form: 'after' }, value: 70 },
    ]);
  });

  it('of PostgreSQL', () => {
    const counters = newCounters();
    const metrics = postgresMetrics(counters);
    Object.assign(counters, { transactions: 2, unknownOutcomes: 1 });
    expect(shown(metrics)).toEqual({ postgres_transactions_total: 2, postgres_unanswered_commits_total: 1 });
  });

  it('of the cache', () => {
    const counted = Object.assign(new CacheCounters(), { hits: 3, misses: 2, savedReads: 0, breakerOpened: 0 });
    const shownIf = (breaker: 'open' | 'closed') => shown(cacheMetrics(() => Object.assign(counted, { breaker })));
    expect(shownIf('open')).toEqual({ 'cache_reads_total hit': 3, 'cache_reads_total miss': 2 });
    expect(shownIf('closed')).toMatchObject({ cache_breaker_closed: 1 });
  });
});
