// Turns the cluster file and settings into a running node, for `meridian serve`. It opens the adapters (store, TCP,
// TLS, metrics, alerts), builds the node and its HTTP and Redis front ends, and starts and stops them in order.

import type { NodeName, RegionName, StoreName } from '@meridian/core/base/ids';
import { PlacementTable } from '@meridian/core/cluster/placement/placement-table';
import { ThreadedCompressor } from '../adapters/compression/threaded-compressor.ts';
import { replaceLookup } from '../adapters/dns/replace-lookup.ts';
import { CpuLoad } from '../adapters/system/cpu-load.ts';
import { deriveKey } from '../adapters/system/derive-key.ts';
import { createSealFromSecrets } from '../adapters/system/seal-of-secrets.ts';
import { sha256 } from '../adapters/system/sha256.ts';
import { systemClock } from '../adapters/system/system-clock.ts';
import { systemRandom } from '../adapters/system/system-random.ts';
import { xxh3Hashes } from '../adapters/system/xxh3-hashes.ts';
import { splitAddress } from '../adapters/tcp/address.ts';
import { messageCodec } from '../adapters/tcp/message-codec.ts';
import { compressionMetric, peerMetrics } from '../adapters/tcp/metrics.ts';
import { type TcpTransport, tcpTransport } from '../adapters/tcp/tcp-transport.ts';
import { WanTransport } from '../adapters/wan/wan-transport.ts';
import type { RunningNode, ServeOptions } from '../cli/dependencies.ts';
import { type ClusterFile, type ClusterNode, findNode, linkRttMs } from '../config/cluster-file.ts';
import { layoutFromClusterFile, nodesWithDifferentCache, regionsSharingCache } from '../config/cluster-layout.ts';
import { linkName } from '../config/measured-regions.ts';
import type { NodeSettings } from '../config/settings.ts';
import type { MetricsSummary } from '../http/routes/metrics.ts';
import { createHttpServer } from '../http/server.ts';
import { ensureStoreOfCluster } from '../node/layout/layout.ts';
import { MeridianNode } from '../node/node.ts';
import type { AlertMetrics } from '../observability/alerts/metric-samples.ts';
import { cacheReadsIn, History } from '../observability/history/history.ts';
import { openLog } from '../observability/log.ts';
import { Metrics } from '../observability/metrics.ts';
import { metricsSummary } from '../observability/metrics-summary.ts';
import type { Log } from '../ports/log.ts';
import type { ProcessLoad } from '../ports/machine.ts';
import type { SpanSink } from '../ports/spans.ts';
import { createAdapterProblemLister } from './adapter-problems.ts';
import { buildDatabaseUser } from './database-user.ts';
import { endsWithin } from './ends-within.ts';
import { withIpv6ListenIfNeeded } from './listening-family.ts';
import { openAlerts } from './open-alerts.ts';
import { createBackupTargetOpener } from './open-backup-target.ts';
import { openJwtVerifier } from './open-jwt-verifier.ts';
import { openMachine } from './open-machine.ts';
import { openRedisPort } from './open-redis-port.ts';
import { openSpans } from './open-spans.ts';
import { openStore } from './open-store.ts';
import { type OpenedTls, openTls } from './open-tls.ts';
import { type StartedNode, startRestartableNode } from './restarting-node.ts';
import { shrinkHeap } from './shrink-heap.ts';
import { tuneHeap } from './tune-heap.ts';

/**
 * How long a stopped node waits for its store to close, once no request is in progress. The store waits for its
 * database or disk, which may never respond. Acknowledged writes are on disk before that.
 */
const CLOSE_MS_MAX = 10_000;
const BYTES_IN_MBIT = 125_000;

export interface StartOptions extends ServeOptions {
  readonly version: string;
  /** Called if the store does not close in time when the node stops. */
  readonly onStoreLeftOpen: () => void;
  /** Called if the OpenTelemetry collector has not received the last spans in time. */
  readonly onSpansUnsent?: () => void;
}

/**
 * Starts a node, and restarts it whenever its store is corrupt and must be rebuilt. If the restart fails, the process
 * exits.
 */
export async function startNode(options: StartOptions): Promise<RunningNode> {
  const { nodeName, clusterFile, settings, version } = options;
  const found = findNode(clusterFile, nodeName);
  if (!found)
    throw new Error(`the cluster file has no node ${nodeName}; correct the node's name, or add the node to the file`);
  replaceLookup(systemClock);
  // `withIpv6ListenIfNeeded` makes the node listen on IPv6 too, if its host name has only IPv6 addresses.
  const nodeConfig = {
    nodeEntry: found.node,
    regionEntry: found.region,
    settings: await withIpv6ListenIfNeeded(settings, found.node.http),
  };
  const log = openLog({
    level: settings.logLevel,
    format: settings.logFormat,
    node: nodeName,
    region: found.region.name,
  });
  const spans = await openSpans(process.env, {
    node: nodeName,
    region: found.region.name,
    version,
    log,
    clock: systemClock,
  });
  const onReplaced = (reason: string): void => {
    log.error(
      { event: 'store.directory_replaced', reason },
      "the store's directory was replaced or deleted: exiting without a flush",
    );
    process.exit(1);
  };
  const running = await startRestartableNode({
    start: (onStoreCorrupt) =>
      startOnce({ ...options, ...nodeConfig, log, spans: spans?.sink, onStoreCorrupt, onReplaced }),
    waitFor: (starting) => closesInTime(starting, log, options),
    onFailed: (error) => {
      log.error(
        { event: 'node.restart_failed', reason: (error as Error).message },
        'the node failed to restart for a store repair; exiting: fix the cause in the reason field, and start the node again',
      );
      process.exit(1);
    },
  });
  const stop = async (): Promise<void> => {
    await running.stop();
    if (!spans || (await spans.close())) return;
    log.warn({ event: 'tracing.final_spans_dropped' }, 'the last spans did not reach the collector');
    options.onSpansUnsent?.();
  };
  return { ...running, stop };
}

interface NodeStart extends StartOptions {
  /** The node's entry in the cluster file. */
  readonly nodeEntry: ClusterNode;
  /** The entry of the node's region in the cluster file. */
  readonly regionEntry: ClusterFile['regions'][number];
  readonly log: ReturnType<typeof openLog>;
  readonly spans: SpanSink | undefined;
  readonly onStoreCorrupt: () => void;
  /** Called if the store's directory is replaced or deleted while the node runs. */
  readonly onReplaced?: (reason: string) => void;
}

/** Assembles a node and starts it. If the start fails, everything is closed again. */
async function startOnce(options: NodeStart): Promise<StartedNode> {
  const assembled = await assembleNode(options);
  const { meridian, http, redis, tls, address, alerts, alertMetrics, history, cpuLoad } = assembled;
  const running = createNodeControls(assembled, options);
  try {
    tuneHeap();
    await meridian.start();
    await shrinkHeap();
    await meridian.untilFirstContact();
    const { host, port } = splitAddress(address);
    // The Redis port opens first, so that a client that finds the node ready over HTTP can use both ports.
    await redis?.listen();
    await http.listen(host, port);
    tls?.files.watch();
    alerts?.start(alertMetrics);
    history.start();
    cpuLoad.start();
  } catch (error) {
    await running.stop().catch(() => undefined);
    throw error;
  }
  return running;
}

/**
 * Builds the node with the adapters that its settings require, and its front ends.
 * `node/wiring/connect-components.ts` builds the node's internals.
 */
export async function assembleNode(options: NodeStart) {
  const { clusterFile, secrets, nodeName, settings, version, nodeEntry, regionEntry, log, onStoreCorrupt } = options;
  const node = nodeName as NodeName;
  const region = regionEntry.name as RegionName;
  const nodes = nodesWithDifferentCache(regionEntry, nodeEntry);
  if (nodes.length > 0)
    log.warn(
      { event: 'cache.config_mismatch', nodes },
      'other nodes of this store use a different Redis cache or none; cached reads are not shared with them',
    );
  const system = { clock: systemClock, random: systemRandom, log };
  const storeDependencies = {
    ...system,
    onReplaced: options.onReplaced,
    databaseUser: buildDatabaseUser(clusterFile, nodeEntry, secrets, settings.adoptStore),
  };
  const tls = openTls(settings, system, clusterFile.access?.certificates !== undefined);
  const placement = new PlacementTable(layoutFromClusterFile(clusterFile), xxh3Hashes.text);
  const tcp = openTcp(
    { ...nodeEntry, peer: settings.peerListen ?? nodeEntry.peer },
    placement,
    clusterFile,
    secrets,
    tls,
    log,
  );
  const wan = settings.wanLab ? simulateWan(tcp, region, placement, clusterFile) : undefined;
  const { store, engine, storeMetrics, cacheProblem, cacheReads } = await openStore(
    nodeEntry,
    placement.allStores().length > 1,
    settings,
    storeDependencies,
    regionsSharingCache(clusterFile, nodeEntry),
  );
  await ensureStoreOfCluster(store, placement.layout, settings.adoptStore).catch(async (error: unknown) => {
    await endsWithin(CLOSE_MS_MAX, store.close(), systemClock).catch(() => undefined);
    throw error;
  });
  const metrics = new Metrics({ node, region });
  const alerts = openAlerts(clusterFile, { node, region }, system);
  const jwtVerifier = await openJwtVerifier(clusterFile.access?.issuers, system);
  const compressor = new ThreadedCompressor();
  // Load shedding. The node counts in `refused` the requests that it rejects for overload.
  const shedding = { isOn: settings.queueMsMax > 0, rejectedCount: 0 };
  const meridian = new MeridianNode({
    ...system,
    node,
    region,
    placement,
    store,
    version,
    compressor,
    storeName: nodeEntry.storeName as StoreName,
    transport: wan ?? tcp,
    messageCodec,
    linkLimits: { bulkBytesPerSecondMax: (clusterFile.bulkMbitMax ?? Number.POSITIVE_INFINITY) * BYTES_IN_MBIT },
    seal: createSealFromSecrets(secrets),
    hashes: xxh3Hashes,
    sha256,
    openBackupTarget: createBackupTargetOpener(clusterFile),
    backupSchedules: clusterFile.backupTargets,
    accessRules: clusterFile.access,
    rateLimits: clusterFile.limits,
    shedding,
    jwtVerifier,
    alertGossip: alerts,
    onStoreCorrupt,
    adapterProblems: createAdapterProblemLister({
      certificates: tls?.files,
      jwtVerifier,
      rejectedForLoad: () => rejectedForLoad(),
      alerts,
      clock: systemClock,
    }),
    cacheProblem,
    processLoad: (): ProcessLoad => ({
      cpuPercent: cpuLoad.processPercent(),
      memoryBytes: process.memoryUsage.rss(),
      operationsPerSecond: history.operationsPerSecond(),
      cache: cacheReadsIn(history.lastMinute()),
    }),
    meter: metrics.meter,
    watchLimits: { watchersMax: settings.watchersMax },
    dropRetentionMs: settings.dropRetentionSeconds * 1_000,
  });
  const limits = frontEndLimits(settings);
  const redis = await openRedisPort(settings.redisListen, limits, { meridian, tls, log, version });
  const rejectedForLoad = (): number => shedding.rejectedCount + http.rejectedForLoad + (redis?.rejectedForLoad() ?? 0);
  metrics.registerNodeMetrics(
    () => meridian.metrics(),
    [...peerMetrics(() => tcp.metrics()), ...storeMetrics, ...(tls?.metrics ?? [])],
    [
      compressionMetric(
        () => tcp.metrics(),
        () => meridian.metrics().peers,
      ),
      ...(tls?.labeledMetrics ?? []),
      ...(redis?.metrics ?? []),
      {
        name: 'token_expiry_seconds',
        help: 'When each token that is still valid will end, in seconds since 1970',
        labels: ['token', 'id'],
        read: () =>
          meridian
            .tokenExpiries()
            .map(({ id, name, expiresAtMs }) => ({ labels: { token: name, id }, value: expiresAtMs / 1_000 })),
      },
      {
        name: 'namespace_operations_total',
        help: 'Key operations that clients have sent to this node, by namespace and kind: read, write, or failed',
        labels: ['namespace', 'kind'],
        read: () =>
          meridian
            .operationsByNamespace()
            .flatMap(([namespace, counts]) =>
              Object.entries(counts).map(([kind, value]) => ({ labels: { namespace, kind }, value })),
            ),
      },
    ],
  );
  const rejections = () => ({ ...meridian.metrics().requestsRejected, nodeLoad: rejectedForLoad() });
  const history = new History({
    clock: systemClock,
    log,
    metrics: () => meridian.metrics(),
    counts: () => ({
      buckets: metrics.meter.buckets(),
      sumMs: metrics.meter.sumMs(),
      outcomes: metrics.meter.outcomes(),
      refused: Object.values(rejections()).reduce((sum, count) => sum + count, 0),
      cache: cacheReads?.(),
    }),
  });
  const summary = (): MetricsSummary =>
    metricsSummary({ node, region, engine }, meridian.metrics(), history.lastMinute());
  const cpuLoad = new CpuLoad(systemClock);
  const machine = openMachine({
    clusterFile,
    secrets,
    nodeEntry,
    tls,
    tokenExpiries: () => meridian.tokenExpiries(),
    cpu: () => cpuLoad.stats(),
  });
  const http = await createHttpServer({
    machine,
    spans: options.spans,
    access: meridian.access,
    isCutOff: meridian.isCutOff,
    isDraining: meridian.isDraining,
    shedsConnections: meridian.shedsConnections,
    requestLimits: meridian.requestLimits,
    metrics: {
      contentType: metrics.contentType,
      text: () => metrics.text(),
      json: async (format) => (format === 'summary' ? summary() : metrics.json()),
    },
    history,
    compressor,
    wan,
    log,
    version,
    limits: { ...limits, idleTimeoutMs: settings.idleTimeoutMs },
    regions: () => meridian.regionNames,
    trustedProxies: settings.trustedProxies,
    corsOrigins: settings.corsOrigins,
    allowedHosts: settings.allowedHosts,
    allowsQueryOverrides: settings.queryOverrides === 'on',
    hasConsole: settings.console === 'on',
    tls: tls?.httpPort,
  });
  metrics.registerRejections(rejections);
  if (!clusterFile.access)
    log.info(
      { event: 'access.disabled' },
      'access control is off because the cluster file has no "access" section; every client has all permissions',
    );
  const alertMetrics = (): AlertMetrics => ({
    node: meridian.metrics(),
    outcomes: metrics.meter.outcomes(),
    tokenExpiries: meridian.tokenExpiries(),
    secretsRejected: tcp.metrics().rejected.secret,
    certificateExpiresAtMs: Math.min(...(tls?.files.current.expiries ?? []).map(({ expiresAtMs }) => expiresAtMs)),
  });
  return {
    meridian,
    http,
    redis,
    tls,
    log,
    alerts,
    alertMetrics,
    history,
    cpuLoad,
    address: settings.httpListen ?? nodeEntry.http,
  };
}

type Assembled = Awaited<ReturnType<typeof assembleNode>>;

function createNodeControls(
  { meridian, http, redis, tls, log, alerts, history, cpuLoad }: Assembled,
  options: StartOptions,
): StartedNode {
  const { settings } = options;
  let closingFrontEnds: Promise<unknown> | undefined;
  let stopping: Promise<void> | undefined;
  const closeFrontEnds = async (): Promise<void> => {
    alerts?.stop();
    history.stop();
    cpuLoad.stop();
    closingFrontEnds ??= Promise.all([http.stop(settings.stopTimeoutMs), redis?.stop(settings.stopTimeoutMs)]);
    await closingFrontEnds;
    tls?.files.stop();
  };
  const stopNode = (): Promise<void> => {
    stopping ??= meridian.stop();
    return stopping;
  };
  return {
    log,
    reloadCertificates: () => tls?.files.reload(),
    // The first stage of a shutdown: clients get time to move to other nodes, unless `hurry` cuts it short.
    drain: async (hurry) => {
      meridian.drain();
      await http.drainClients(settings.stopDelayMs, hurry);
    },
    stop: async () => {
      await closeFrontEnds();
      if (await closesInTime(stopNode(), log, options)) log.info({ event: 'node.stopped' }, 'stopped');
    },
    // For a restart: waits until the store is closed, without a time limit.
    stopWithoutTimeout: () => closeFrontEnds().then(stopNode),
  };
}

async function closesInTime(closing: Promise<void>, log: Log, { onStoreLeftOpen }: StartOptions): Promise<boolean> {
  if (await endsWithin(CLOSE_MS_MAX, closing, systemClock)) return true;
  onStoreLeftOpen();
  log.error(
    { event: 'store.close_timed_out', waitedMs: CLOSE_MS_MAX },
    'the store did not close in time and is left open; acknowledged writes are on disk',
  );
  return false;
}

/** The connections to all other nodes of the cluster. */
function openTcp(
  nodeEntry: ClusterNode,
  placement: PlacementTable,
  { cluster, relayRegions }: ClusterFile,
  secrets: ServeOptions['secrets'],
  tls: OpenedTls | undefined,
  log: Log,
): TcpTransport {
  const node = nodeEntry.name as NodeName;
  const [secret, ...otherSecrets] = secrets.map((one) => deriveKey(one, 'peers')) as [Uint8Array, ...Uint8Array[]];
  const others = placement.layout.regions.flatMap(({ nodes }) => nodes).filter(({ name }) => name !== node);
  return tcpTransport({
    cluster,
    node,
    log,
    secret,
    otherSecrets,
    listen: splitAddress(nodeEntry.peer),
    regionOf: (name) => placement.node(name)?.region,
    relayRegions,
    peers: others.map(({ name, peer }) => ({ node: name, ...splitAddress(peer) })),
    clock: systemClock,
    random: systemRandom,
    certificates: tls?.peers,
  });
}

/** Delays messages between regions by the latency between the real locations. */
function simulateWan(
  tcp: TcpTransport,
  region: RegionName,
  placement: PlacementTable,
  clusterFile: ClusterFile,
): WanTransport {
  const regions = placement.layout.regions.map(({ name }) => name);
  const regionOf = (name: NodeName): RegionName => placement.node(name)?.region ?? region;
  const pairs = regions.flatMap((one) => regions.filter((other) => one < other).map((other) => [one, other] as const));
  const rtt = Object.fromEntries(
    pairs.map(([one, other]) => [linkName(one, other), linkRttMs(clusterFile, one, other)]),
  );
  return new WanTransport(tcp, {
    region,
    regions,
    regionOf,
    rtt,
    relayRegions: clusterFile.relayRegions,
    rttMs: (one, other) => linkRttMs(clusterFile, one, other),
    clock: systemClock,
    random: systemRandom,
  });
}

/** The limits that HTTP and the Redis port share. */
function frontEndLimits(settings: NodeSettings) {
  const { valueBytesMax, requestTimeoutMs, connectionsMax, connectionsPerAddressMax, queueMsMax } = settings;
  return { valueBytesMax, connectionsMax, connectionsPerAddressMax, queueMsMax, operationTimeoutMs: requestTimeoutMs };
}
