import { Counter, Gauge, type Metric, Registry } from '@prometheus-io/client';
import type { MeridianNode } from '../node/node.ts';
import type { AdapterMetric, LabeledMetric } from '../ports/adapter-metric.ts';
import { jobMetrics } from './job-metrics.ts';
import { OperationTimes } from './operation-times.ts';
import { collectProcessMetrics } from './process-metrics.ts';

type NodeMetricsSnapshot = ReturnType<MeridianNode['metrics']>;

/**
 * A node's Prometheus metrics. Most values are counted elsewhere, and read at scrape time. Only operations are measured
 * here.
 */
export class Metrics {
  readonly #registry = new Registry();
  readonly meter = new OperationTimes();
  readonly contentType = Registry.PROMETHEUS_CONTENT_TYPE;

  constructor(labels: Readonly<Record<string, string>>) {
    this.#registry.setDefaultLabels(labels);
    collectProcessMetrics(this.#registry);
    for (const { name } of this.meter.families()) {
      const get = () => Promise.resolve(this.meter.families().find((family) => family.name === name));
      this.#registry.registerMetric({ name, get } as unknown as Metric);
    }
  }

  /** Registers the metrics of the node and its adapters. */
  registerNodeMetrics(
    metrics: () => NodeMetricsSnapshot,
    adapterMetrics: readonly AdapterMetric[],
    labeledMetrics: readonly LabeledMetric[] = [],
  ): void {
    const add = (name: string, help: string, read: (now: NodeMetricsSnapshot) => number): void =>
      this.#registerUnlabeled(name, help, () => read(metrics()));
    add('reads_local_total', 'Reads served from this store alone', (now) => now.readsLocal);
    add('reads_quorum_total', 'Reads served by a majority of replicas', (now) => now.readsQuorum);
    add('read_repairs_total', 'Replicas repaired after a quorum read found them outdated', (now) => now.readRepairs);
    add('writes_passed_on_total', 'Writes forwarded to another node that holds the key', (now) => now.writesForwarded);
    add(
      'conflicts_total',
      'Conflicts that arose at this node between concurrent values or fields',
      (now) => now.conflicts,
    );
    add('outcomes_unknown_total', 'Writes with an unknown outcome', (now) => now.outcomesUnknown);
    add('reads_by_lease_total', 'Strong reads that this store served alone', (now) => now.readsByLease);
    this.#registerLabeled({
      name: 'leases_held',
      help: 'How many other stores have granted this one a lease, in a namespace with local reads',
      labels: ['namespace'],
      read: () => metrics().leases.map(({ name, held }) => ({ labels: { namespace: name }, value: held })),
    });
    this.#registerLabeled({
      name: 'packed_bytes_total',
      help: 'Bytes of the values that this node has compressed, before and after compression',
      labels: ['form'],
      read: () => Object.entries(metrics().compressedBytes).map(([form, value]) => ({ labels: { form }, value })),
    });
    add('stores_replaced_total', 'Peers that came back with a different store id', (now) => now.storesReplaced);
    add('comparisons_total', 'Finished anti-entropy comparisons with other stores', (now) => now.comparisons);
    add(
      'records_repaired_total',
      'Records that anti-entropy has changed, on either side',
      (now) => now.recordsRepaired,
    );
    add('records_damaged_total', 'Corrupt records found on the disk', (now) => now.recordsCorrupt);
    add('records_replaced_total', 'Corrupt records replaced from other replicas', (now) => now.recordsReplaced);
    add(
      'store_damaged_files',
      'Corrupted files of this store, until an hour after their repair',
      (now) => now.filesCorrupt,
    );
    add('store_incomplete', '1 if the store has lost rows that other replicas still have', (now) =>
      Number(now.isIncomplete),
    );
    add('open_losses', 'Losses of a majority of replicas that no operator has accepted yet', (now) => now.openLosses);
    add('store_damaged', '1 while this store rejects requests because of corrupt files', (now) =>
      now.isCorrupt ? 1 : 0,
    );
    add('replication_rows_sent_total', 'Records sent to other stores', (now) => now.sender.rowsSent);
    add('replication_rows_merged_total', 'Records merged from other stores', (now) => now.receiver.rowsMerged);
    add(
      'replication_gaps_total',
      'Batches that did not follow the last one, and were requested again',
      (now) => now.receiver.gaps,
    );
    add(
      'replication_in_flight_bytes',
      'Bytes sent to other stores and not acknowledged yet',
      (now) => now.sender.inFlightBytes,
    );
    add('watchers', 'Watchers and waiting reads at this node', (now) => now.watch.watchers);
    add('watch_resets_total', 'Times that a watcher could not resume from its cursor', (now) => now.watch.resets);
    add(
      'channel_subscriptions',
      'Subscriptions to channels and patterns at this node',
      (now) => now.channels.subscriptions,
    );
    add(
      'channel_published_total',
      'Messages that clients have published at this node',
      (now) => now.channels.published,
    );
    add(
      'channel_delivered_total',
      'Messages passed to subscribers of this node, counted once per subscriber',
      (now) => now.channels.delivered,
    );
    add(
      'channel_dropped_total',
      'Messages that this node has dropped, once for each node or subscriber that they were meant for',
      (now) => now.channels.dropped,
    );
    for (const metric of jobMetrics(() => metrics().jobs())) this.#registerLabeled(metric);
    add('records_removed_total', 'Deleted and expired records removed from this store', (now) => now.removal.removed);
    add(
      'removal_lag_seconds',
      'How far the removal of deleted and expired keys has fallen behind',
      (now) => now.removal.lagMs / 1_000,
    );
    add(
      'removal_waiting_keys',
      'Deleted and expired keys that are retained for watchers, or until other stores have seen that they are gone',
      (now) => now.removal.waitingKeys,
    );
    add(
      'removal_waiting_bytes',
      'Bytes of the retained deleted and expired keys, with their records',
      (now) => now.removal.waitingBytes,
    );
    this.#registerLabeled({
      name: 'removal_waiting_for_keys',
      help: 'Deleted and expired keys whose removal waits for the labeled store',
      labels: ['store'],
      read: () => metrics().removal.waitingFor.map(({ store, keys }) => ({ labels: { store }, value: keys })),
    });
    this.#registerLabeled({
      name: 'removal_waiting_since_seconds',
      help: 'When the oldest key whose removal waits for the labeled store was deleted or expired, in seconds since 1970',
      labels: ['store'],
      read: () =>
        metrics().removal.waitingFor.map(({ store, sinceMs }) => ({
          labels: { store },
          value: Math.floor(sinceMs / 1_000),
        })),
    });
    this.#registerLabeled({
      name: 'backup_covered_until_seconds',
      help: 'The time up to which each backup has the data of this store, in seconds since 1970. It is 0 until a complete copy is known',
      labels: ['target'],
      read: () =>
        metrics().backups.map(({ target, ageSeconds }) => {
          const coveredUntilMs = ageSeconds === null ? 0 : Date.now() - 1_000 * ageSeconds;
          return { labels: { target }, value: Math.floor(coveredUntilMs / 1_000) };
        }),
    });
    this.#registerLabeled({
      name: 'backup_late',
      help: '1 for each backup in the cluster file that is overdue for this store',
      labels: ['target'],
      read: () => metrics().lateBackups.map((target) => ({ labels: { target }, value: 1 })),
    });
    this.#registerLabeled({
      name: 'backup_uncovered',
      help: '1 for each namespace that no backup in the cluster file includes',
      labels: ['namespace'],
      read: () => metrics().namespacesWithoutBackup.map((namespace) => ({ labels: { namespace }, value: 1 })),
    });
    add('replication_inbox_bytes', 'Bytes received and not merged yet', (now) => now.receiver.inboxBytes);
    add('calls_pending', 'Calls to peers that await a response', (now) => now.callsPending);
    add('store_sequence', 'The highest durable sequence of this store', (now) => now.sequence);
    add('store_filled', '1 once this store has all data that belongs to it', (now) => (now.isFilled ? 1 : 0));
    add(
      'clock_ahead_ms',
      "By how much the node's clock is ahead of the median of all nodes' clocks; 0 within a second",
      (now) => now.clockAheadMs,
    );
    this.#registerLabeled({
      name: 'info',
      help: '1, with the version of the program as a label',
      labels: ['version'],
      read: () => [{ labels: { version: metrics().version }, value: 1 }],
    });
    this.#storeGauge('store_used_bytes', 'Disk space used by this store', metrics, 'bytesUsed');
    this.#storeGauge('store_free_bytes', 'Free space on the disk of this store', metrics, 'bytesFree');
    add('store_writable', '0 while the disk is full or failing', (now) => (now.isWritable ? 1 : 0));
    add('store_slow', '1 while this store commits much more slowly than the other stores', (now) =>
      Number(now.slow.disk),
    );
    add('node_slow', '1 while this node responds late to most of its peers', (now) => Number(now.slow.node));
    this.#peerGauge('link_unsteady', '1 while the link loses packets, or comes and goes', metrics, (peer) =>
      Number(metrics().slow.links.includes(peer.node)),
    );
    this.#peerGauge('peer_reachable', '1 while the peer responds', metrics, (peer) => (peer.reachable ? 1 : 0));
    this.#peerGauge('peer_round_trip_ms', 'Round trip to the peer', metrics, (peer) => peer.rttMs);
    this.#peerGauge(
      'replication_lag_ms',
      'Age of the first change that the peer has not applied',
      metrics,
      (peer) => peer.lagMs,
    );
    this.#registerLinkMetrics(metrics);
    const sizes = () => metrics().namespaces;
    const quotas = () => metrics().quotas;
    this.#namespaceGauge('namespace_keys', 'Keys with a value in this store', sizes, ({ keys }) => keys);
    this.#namespaceGauge('namespace_bytes', 'Bytes of the keys and values in this store', sizes, ({ bytes }) => bytes);
    this.#namespaceGauge('namespace_quota_bytes', 'The quota of the namespace', quotas, ({ quotaBytes }) => quotaBytes);
    this.#namespaceGauge(
      'namespace_quota_used_bytes',
      'Bytes that count against the quota of the namespace',
      quotas,
      ({ bytes }) => bytes,
    );
    // A value that only grows is exported twice: as a counter, and as a gauge that older dashboards still use.
    for (const { gauge: name, counter, help, read } of adapterMetrics)
      this.#registerUnlabeled(name, counter === undefined ? help : `Use meridian_${counter}`, read);
    const counterMetrics = adapterMetrics.filter(({ counter }) => counter !== undefined);
    for (const [name = '', sources] of Map.groupBy(counterMetrics, ({ counter }) => counter))
      this.#registerCounters(name, sources);
    for (const labeledMetric of labeledMetrics) this.#registerLabeled(labeledMetric);
  }

  /** Registers the count of rejected requests, labeled by the name of the limit. */
  registerRejections(read: () => Readonly<Record<string, number>>): void {
    this.#registerLabeled({
      name: 'requests_refused_total',
      help: 'Requests rejected because a client has sent too many, or because the node had too many (nodeLoad)',
      labels: ['limit'],
      read: () => Object.entries(read()).map(([limit, value]) => ({ labels: { limit }, value })),
    });
  }

  #registerUnlabeled(name: string, help: string, read: () => number): void {
    this.#registerLabeled({ name, help, labels: [], read: () => [{ labels: {}, value: read() }] });
  }

  /** Registers several counters with the same name and different labels. */
  #registerCounters(name: string, sources: readonly AdapterMetric[]): void {
    const [first] = sources;
    this.#registerLabeled({
      name,
      help: first?.help ?? '',
      labels: Object.keys(first?.labels ?? {}),
      read: () => sources.map(({ labels = {}, read }) => ({ labels, value: read() })),
    });
  }

  /** The gauge has no value while the store does not respond, or if the store does not know the value. */
  #storeGauge(name: string, help: string, metrics: () => NodeMetricsSnapshot, field: 'bytesUsed' | 'bytesFree'): void {
    const gauge: Gauge = new Gauge({
      name: `meridian_${name}`,
      help,
      registers: [this.#registry],
      collect: async () => {
        const value = (await metrics().ofStore())?.[field];
        if (value === undefined) gauge.remove();
        else gauge.set(value);
      },
    });
  }

  #registerLinkMetrics(metrics: () => NodeMetricsSnapshot): void {
    this.#peerGauge('link_full', '1 while bulk data has to wait for the link', metrics, ({ link }) =>
      Number(link.fullForMs > 0),
    );
    this.#peerGauge('link_detour', '1 while a third node carries the connection', metrics, ({ link }) =>
      Number(link.via !== null),
    );
    this.#peerGauge('link_failing', '1 while large messages do not get through the link', metrics, ({ link }) =>
      Number(link.isFailing),
    );
    this.#peerGauge(
      'link_queued_bytes',
      'Bytes queued in memory for the link',
      metrics,
      ({ link }) => link.queuedBytes,
    );
    this.#registerLabeled({
      name: 'link_sent_bytes_total',
      help: 'Bytes sent to each other node before compression, by the kind of traffic',
      labels: ['peer', 'peer_region', 'kind'],
      read: () =>
        metrics().peers.flatMap(({ node: peer, region: peer_region, link }) =>
          Object.entries(link.sentBytes).map(([kind, value]) => ({ labels: { peer, peer_region, kind }, value })),
        ),
    });
  }

  #peerGauge(
    name: string,
    help: string,
    metrics: () => NodeMetricsSnapshot,
    read: (peer: NodeMetricsSnapshot['peers'][number]) => number | null,
  ): void {
    const readPeers = () =>
      metrics().peers.flatMap((peer) => {
        const value = read(peer);
        return value === null ? [] : [{ labels: { peer: peer.node, peer_region: peer.region }, value }];
      });
    this.#registerLabeled({ name, help, labels: ['peer', 'peer_region'], read: readPeers });
  }

  #namespaceGauge<Usage extends { readonly name: string }>(
    name: string,
    help: string,
    usages: () => readonly Usage[],
    read: (usage: Usage) => number | null,
  ): void {
    const readAll = () =>
      usages().flatMap((usage) => {
        const value = read(usage);
        return value === null ? [] : [{ labels: { namespace: usage.name }, value }];
      });
    this.#registerLabeled({ name, help, labels: ['namespace'], read: readAll });
  }

  /** Registers a counter if the name ends in `_total`, and a gauge otherwise. */
  #registerLabeled({ name, help, labels: labelNames, read }: LabeledMetric): void {
    const Kind = name.endsWith('_total') ? Counter : Gauge;
    const metric: Counter<string> | Gauge<string> = new Kind({
      name: `meridian_${name}`,
      help,
      labelNames: [...labelNames],
      registers: [this.#registry],
      collect: () => {
        metric.reset();
        for (const { labels, value } of read()) metric.inc(labels, value);
      },
    });
  }

  text(): Promise<string> {
    return this.#registry.metrics();
  }

  json(): Promise<unknown> {
    return this.#registry.getMetricsAsJSON();
  }
}
