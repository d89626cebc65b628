import type { NodeName } from '@meridian/core/base/ids';
import { expect, it } from 'vitest';
import { cacheMetrics } from '../adapters/cache/metrics.ts';
import { newCounters, postgresMetrics } from '../adapters/postgres/metrics.ts';
import { compressionMetric, emptyMetrics, peerMetrics } from '../adapters/tcp/metrics.ts';
import type { MeridianNode } from '../node/node.ts';
import type { AdapterMetric } from '../ports/adapter-metric.ts';
import { Metrics } from './metrics.ts';

const cacheCounts = {
  hits: 1,
  misses: 2,
  staleRejections: 3,
  bypasses: 4,
  savedReads: 5,
  fills: 6,
  fillsRejected: 7,
  writeThroughs: 8,
  writesMissed: 9,
  errors: 10,
  timeouts: 11,
  breaker: 'closed',
  breakerOpened: 12,
} as const;
const tcpFigures = () => ({
  ...emptyMetrics(),
  bytesIn: 70,
  links: new Map([
    ['eu-1' as NodeName, { bytesWritten: 900, bytesSaved: 600 }],
    ['us-2' as NodeName, { bytesWritten: 50, bytesSaved: 10 }],
  ]),
  rejected: { ...emptyMetrics().rejected, 'wrong-node': 3 },
});
const peers = [
  { node: 'eu-1' as NodeName, region: 'eu-central' },
  { node: 'ap-1' as NodeName, region: 'ap-northeast' },
];
const figures = [
  ...peerMetrics(tcpFigures),
  ...postgresMetrics({ ...newCounters(), unknownOutcomes: 2 }),
  ...cacheMetrics(() => cacheCounts),
];
const nodeFigures = {
  readsLocal: 0,
  readsQuorum: 0,
  readRepairs: 0,
  writesForwarded: 0,
  conflicts: 0,
  outcomesUnknown: 0,
  storesReplaced: 0,
  comparisons: 0,
  recordsRepaired: 0,
  recordsCorrupt: 0,
  recordsReplaced: 0,
  sender: { rowsSent: 0, inFlightBytes: 0 },
  receiver: { rowsMerged: 0, gaps: 0, inboxBytes: 0 },
  callsPending: 0,
  sequence: 0,
  clockAheadMs: 0,
  isFilled: true,
  isWritable: true,
  slow: { disk: false, node: false, links: [] },
  peers: [],
  lateBackups: ['nightly'],
  jobs: () => [
    {
      name: 'purge',
      state: 'failing',
      backlog: 2,
      lagMs: 400_000,
      isBehind: true,
      failures: 9,
      lastSuccessAgeMs: null,
      lastError: 'the disk is full',
      lastErrorAgeMs: 3_600_000,
    } as const,
  ],
  namespacesWithoutBackup: ['local'],
  backups: [{ target: 'nightly', ageSeconds: null, problem: 'Cannot reach it.' }],
  version: '1.2.3',
  ofStore: async () => undefined,
  removal: { removed: 0, lagMs: 0, waitingKeys: 0, waitingBytes: 0, waitingFor: [] },
  namespaces: [
    { name: 'carts', keys: 3, bytes: 400 },
    { name: 'new', keys: null, bytes: null },
  ],
  readsByLease: 0,
  compressedBytes: { before: 0, after: 0 },
  leases: [],
  watch: { watchers: 0, resets: 0 },
  channels: { subscriptions: 0, published: 0, delivered: 0, dropped: 0 },
  quotas: [{ name: 'carts', bytes: 410, quotaBytes: 500 }],
} as unknown as ReturnType<MeridianNode['metrics']>;

async function textOf(adapterMetrics: readonly AdapterMetric[]): Promise<string> {
  const metrics = new Metrics({ node: 'us-1' });
  metrics.registerNodeMetrics(() => nodeFigures, adapterMetrics, [compressionMetric(tcpFigures, () => peers)]);
  return metrics.text();
}

it('exposes the counters of adapters, and the older gauges with the same values', async () => {
  const lines = (await textOf(figures)).split('\n');
  expect(lines).toEqual(
    expect.arrayContaining([
      '# TYPE meridian_peer_received_bytes_total counter',
      'meridian_peer_received_bytes_total{node="us-1"} 70',
      '# TYPE meridian_peer_bytes_in gauge',
      'meridian_peer_bytes_in{node="us-1"} 70',
      'meridian_peer_saved_bytes_total{node="us-1"} 610',
      '# TYPE meridian_compression_bytes_total counter',
      'meridian_compression_bytes_total{peer="eu-1",peer_region="eu-central",form="before",node="us-1"} 900',
      'meridian_compression_bytes_total{peer="eu-1",peer_region="eu-central",form="after",node="us-1"} 300',
      'meridian_compression_bytes_total{peer="ap-1",peer_region="ap-northeast",form="after",node="us-1"} 0',
      'meridian_peer_rejections_total{reason="wrong-node",node="us-1"} 3',
      'meridian_peer_rejected_wrong_node{node="us-1"} 3',
      'meridian_postgres_unanswered_commits_total{node="us-1"} 2',
      'meridian_postgres_doubts{node="us-1"} 2',
      'meridian_cache_reads_total{result="stale",node="us-1"} 3',
      'meridian_cache_stale_refusals{node="us-1"} 3',
      'meridian_cache_breaker_closed{node="us-1"} 1',
      'meridian_namespace_keys{namespace="carts",node="us-1"} 3',
      'meridian_namespace_bytes{namespace="carts",node="us-1"} 400',
      'meridian_namespace_quota_bytes{namespace="carts",node="us-1"} 500',
      'meridian_namespace_quota_used_bytes{namespace="carts",node="us-1"} 410',
    ]),
  );
});

it('does not let a restart make a backup look fresh that has no copy', async () => {
  expect(await textOf([])).toContain('meridian_backup_covered_until_seconds{target="nightly",node="us-1"} 0\n');
});

it('has no free space while the store does not respond', async () => {
  let store: { readonly bytesFree: number } | undefined = { bytesFree: 7 };
  const metrics = new Metrics({});
  metrics.registerNodeMetrics(
    () => ({ ...nodeFigures, ofStore: async () => store }) as unknown as typeof nodeFigures,
    [],
  );
  expect(await metrics.text()).toContain('\nmeridian_store_free_bytes 7\n');
  store = undefined;
  expect(await metrics.text()).not.toContain('\nmeridian_store_free_bytes ');
});

it('returns the total each time', async () => {
  let count = 3;
  const metrics = new Metrics({});
  metrics.registerNodeMetrics(() => nodeFigures, [{ gauge: 'a', counter: 'b_total', help: 'B', read: () => count }]);
  expect(await metrics.text()).toMatch(/^meridian_b_total 3$/m);
  count = 5;
  expect(await metrics.text()).toMatch(/^meridian_b_total 5$/m);
});

it('follows the naming rules of Prometheus and OpenMetrics: counters end in _total, and no two names differ only in that', async () => {
  const types = [...(await textOf(figures)).matchAll(/^# TYPE (meridian_\w+) (\w+)$/gm)];
  expect(types.length).toBeGreaterThan(60);
  expect(types.filter(([, name = '', type]) => name.endsWith('_total') !== (type === 'counter'))).toEqual([]);
  const families = types.map(([, name = '']) => name.replace(/_total$/, ''));
  expect(families.filter((name, at) => families.indexOf(name) !== at)).toEqual([]);
});

it('has the metrics that alerts rest on, in their units, and none that is unknown', async () => {
  const link = { fullForMs: 0, via: null, isFailing: false, queuedBytes: 0, sentBytes: {} };
  const troubled = {
    ...nodeFigures,
    isCorrupt: true,
    isWritable: false,
    slow: { disk: true, node: false, links: ['ap-1'] },
    removal: { ...nodeFigures.removal, lagMs: 2_000, waitingFor: [{ store: 'ap-1', keys: 4, sinceMs: 7_500 }] },
    peers: [
      { ...peers[0], reachable: true, rttMs: 90, lagMs: 5, link },
      {
        ...peers[1],
        reachable: false,
        rttMs: null,
        lagMs: null,
        link: { fullForMs: 1, via: 'eu-1', isFailing: true, queuedBytes: 8, sentBytes: { bulk: 6 } },
      },
    ],
  };
  const metrics = new Metrics({});
  metrics.registerNodeMetrics(() => troubled as unknown as typeof nodeFigures, []);
  metrics.registerRejections(() => ({ nodeLoad: 3 }));
  const families = (await metrics.json()) as { name: string; values: { value: number }[] }[];
  expect(
    Object.fromEntries(
      families.map(({ name, values }) => [name.replace('meridian_', ''), values.map(({ value }) => value)]),
    ),
  ).toMatchObject({
    store_damaged: [1],
    store_writable: [0],
    store_filled: [1],
    store_slow: [1],
    node_slow: [0],
    job_backlog: [2],
    job_lag_seconds: [400],
    job_behind: [1],
    job_failures_total: [9],
    job_last_success_seconds: [0],
    job_last_error_seconds: [expect.closeTo(Date.now() / 1_000 - 3_600, -3)],
    backup_late: [1],
    backup_uncovered: [1],
    namespace_keys: [3],
    removal_lag_seconds: [2],
    removal_waiting_for_keys: [4],
    removal_waiting_since_seconds: [7],
    requests_refused_total: [3],
    peer_reachable: [1, 0],
    peer_round_trip_ms: [90],
    replication_lag_ms: [5],
    link_unsteady: [0, 1],
    link_full: [0, 1],
    link_detour: [0, 1],
    link_failing: [0, 1],
    link_queued_bytes: [0, 8],
    link_sent_bytes_total: [6],
  });
});
