import type { NodeName, Sequence } from '@meridian/core/base/ids';
import type { Replica } from '@meridian/core/cluster/placement/by-distance';
import type { LayoutNode } from '@meridian/core/cluster/placement/layout';
import { PARTITIONS, type Partition } from '@meridian/core/cluster/placement/partition';
import type { DataSize } from '@meridian/core/cluster/placement/plan/placement-groups';
import { hasQuorum } from '@meridian/core/cluster/placement/quorum';
import type { Result } from '@meridian/core/protocol/calls';
import type { ReportedLoad, ReportedStorage } from '@meridian/core/protocol/calls/operations';
import { sequenceIn } from '@meridian/core/record/causality/version-vector';
import type { StoreMetrics } from '../../ports/store.ts';
import { CallFailed } from '../cluster/calls.ts';
import type { CallHandlers } from '../cluster/handlers.ts';
import type { Peer } from '../cluster/peer.ts';
import { troubledLinks } from '../cluster/troubled-links.ts';
import { decidesHere } from '../eventual/deciders.ts';
import type { LayoutManager } from '../layout/layout.ts';
import type { Namespaces } from '../namespaces/namespaces.ts';
import type { StreamSender } from '../replication/sender.ts';
import { roundMs, withTimeout } from '../runtime/timing.ts';
import type { LayoutChangeStatus } from '../service/layout.ts';
import type { RequestOptions } from '../service/request.ts';
import type {
  BackupHealth,
  GcHealth,
  Health,
  HeldPartitions,
  LayoutHealth,
  NamespaceUsage,
  PeerHealth,
  QuotaUsage,
  RegionRings,
  RegionStatus,
  RingResult,
  StatusService,
  StoreUsage,
} from '../service/status.ts';
import type { NodeContext } from '../store/context.ts';
import { listNodeProblems, type ProblemSources } from '../store/health/problems.ts';
import { listSetupWarnings } from '../store/health/warnings.ts';
import { KeyCount } from './key-count.ts';
import { decodeLoad, decodeStorage, encodeLoad } from './node-load.ts';
import { listPartitionsByStore } from './region-rings.ts';
import { describeKeyPlacement } from './ring.ts';

type Dependencies = ProblemSources &
  Pick<
    NodeContext,
    | 'backupWarnings'
    | 'bootstrap'
    | 'calls'
    | 'catalog'
    | 'clock'
    | 'hashes'
    | 'lifecycle'
    | 'oldCopies'
    | 'placement'
    | 'processLoad'
    | 'quotas'
    | 'self'
    | 'storeChunks'
    | 'upgrade'
    | 'valueCompressor'
  >;

/** How long a `/ring` request waits to look up a namespace that this node does not know yet. */
const RING_TIMEOUT_MS = 5_000;
/** How long a `/regions` request waits for each peer's statistics. */
const STATUS_TIMEOUT_MS = 1_500;
/** How long a health check waits for the store's statistics. It is less than the one or two seconds that orchestrators allow a probe. */
const METRICS_TIMEOUT_MS = 800;

/** The number of namespaces that `/health/` lists, so that its response stays small in a cluster with thousands. */
const NAMESPACES_SHOWN = 20;

/** `/health/` lists a namespace as near its quota once it uses this fraction of the quota. */
const NEAR_QUOTA = 0.8;

interface NodeStats extends DataSize {
  /** Both are missing from the last known stats of a node that did not respond. */
  readonly load?: ReportedLoad | undefined;
  readonly storage?: ReportedStorage | undefined;
}

export interface StatusSources {
  readonly sender: StreamSender;
  readonly namespaces: Namespaces;
  readonly layoutAgreement: LayoutManager['agreement'];
  /** The garbage collection of deleted and expired keys. */
  readonly gcHealth: () => GcHealth;
  /** The state of the leases that allow local reads of strong namespaces. */
  readonly localReads: () => Health['localReads'];
  readonly backups: () => readonly BackupHealth[];
  readonly jobs: () => Health['jobs'];
  readonly layoutChange: () => LayoutChangeStatus;
}

/** Serves /health, /regions and /ring, for operators and load balancers. */
export class Status implements StatusService {
  readonly calls: CallHandlers<'status'> = { status: ({ wantsLoad = false }) => this.#onStatus(wantsLoad) };
  readonly #context: Dependencies;
  readonly #sources: StatusSources;
  readonly #version: string;
  readonly #keyCount: KeyCount;
  readonly #startedAtMs: number;
  /** The name of the storage engine, as the store last reported it. */
  #engine = 'unknown';
  /** The keys and bytes that each node last reported for its store. */
  readonly #lastHeld = new Map<NodeName, DataSize>();

  constructor(context: Dependencies, sources: StatusSources, version: string) {
    this.#context = context;
    this.#sources = sources;
    this.#version = version;
    this.#keyCount = new KeyCount(context);
    this.#startedAtMs = context.clock.monotonicMs();
  }

  peersHealth(): PeerHealth[] {
    const { peers } = this.#context;
    return [...peers.all()].map((peer) => ({
      node: peer.node,
      region: peer.region,
      version: peer.versions?.program ?? null,
      reachable: peers.isLive(peer),
      rttMs: peer.rttMs === undefined ? null : roundMs(peer.rttMs),
      lagMs: this.#lagMs(peer),
      link: this.#context.links.statusOf(peer.node),
    }));
  }

  /**
   * The replication lag from this store to a peer's store. This node measures the lag if it streams changes to that peer.
   * Otherwise it estimates the lag from the progress that the peer's store reports. That is the case before a stream has
   * started, and with shared stores, where only one node sends and only one receives.
   */
  #lagMs(peer: Peer): number | null {
    const { store, peers } = this.#context;
    if (peers.sharesStore(peer)) return 0;
    const lagMs = this.#sources.sender.lagMs(peer.node);
    if (lagMs !== undefined) return Math.round(lagMs);
    if (peer.storeId === undefined) return null;
    // The sequence up to which the peer's store has merged this store's writes, by the best report among its nodes.
    const claim = Math.max(...peers.nodesOf(peer.storeName).map(({ claims }) => sequenceIn(claims, store.id)));
    return Math.round(this.#sources.sender.lagOfClaimMs(peer.storeName, claim as Sequence));
  }

  isReady(): boolean {
    return this.#context.status.isReady;
  }

  /** Like `isReady`, but also false while the store has yet to copy its data from the other replicas. */
  isReadyWithData(): boolean {
    return this.#context.status.isReadyWithData;
  }

  isLeaving(): boolean {
    return this.#context.status.isLeaving;
  }

  /** Whether this store and a majority of the voters work, and no reachable store is known to have lost rows. */
  isClusterHealthy(): boolean {
    const { catalog, incompleteStores, peers, self } = this.#context;
    // A store is *incomplete* if rows have vanished from it. `includesThisStore` says that this node's store is.
    const lacksRows = (peer: Peer): boolean => peers.isLive(peer) && incompleteStores.has(peer.storeId);
    if (incompleteStores.includesThisStore || [...peers.all()].some(lacksRows)) return false;
    const isWorking = ({ store }: Replica): boolean => store === self.store || peers.isStoreServing(store);
    const hasMajority = hasQuorum(catalog.quorum(catalog.voters), catalog.voters, isWorking);
    return this.isReady() && this.#context.status.isStoreWorking && hasMajority;
  }

  /** Whether this node is in the cluster's layout. The other nodes may have removed it while it was down. */
  isMember(): boolean {
    // `isUnknownToCluster`: no peer is connected, and at least one has rejected this node as not in its layout.
    return this.#context.status.mayRead && !this.#context.peers.isUnknownToCluster;
  }

  async health(): Promise<Health> {
    const { isDraining } = this.#context.lifecycle;
    const { self, store, bootstrap, clock, upgrade } = this.#context;
    const { isFinished, waitingFor } = upgrade.status();
    const metrics = await this.storeMetrics();
    const peers = this.peersHealth();
    const { state, isStoreWorking } = this.#context.status;
    // `cacheProblem` says why the store's cache, if it has one, is not in use.
    const isHealthy =
      metrics && state === 'serving' && !this.#context.cacheProblem?.() && peers.every(({ reachable }) => reachable);
    return {
      status: isDraining ? 'stopping' : isHealthy ? 'ok' : 'degraded',
      state,
      node: self.node,
      region: self.region,
      version: this.#version,
      canPack: true,
      uptimeSeconds: Math.floor((clock.monotonicMs() - this.#startedAtMs) / 1000),
      store: {
        id: store.id,
        name: self.store,
        engine: this.#engine,
        sequence: store.sequence,
        keys: metrics ? this.#keyCount.countKeys(metrics) : null,
        records: metrics ? this.#keyCount.countRecords(metrics) : null,
        bytesUsed: metrics?.bytesUsed ?? null,
        bytesFree: metrics?.bytesFree ?? null,
        isFilled: bootstrap.isBootstrapped(),
        isWritable: isStoreWorking && metrics !== undefined,
      },
      namespaces: this.namespaces().slice(0, NAMESPACES_SHOWN),
      nearQuota: this.#nearQuota().slice(0, NAMESPACES_SHOWN),
      localReads: this.#sources.localReads().slice(0, NAMESPACES_SHOWN),
      peers,
      upgrade: { isFinished, waitingFor },
      layout: this.#layoutHealth(),
      removal: this.#gcHealth(),
      backups: this.#sources.backups(),
      jobs: this.#sources.jobs(),
      problems: listNodeProblems(this.#context),
      warnings: listSetupWarnings(this.#context),
      // No access control. In a cluster that has it, the permission check replaces this with the actual mode.
      access: 'open',
    };
  }

  /**
   * The keys and bytes of each namespace in this node's store, largest first. They are summed over *chunks*: key ranges
   * that a background scan measures. Both are `null` until the scan of the namespace is complete.
   */
  namespaces(): readonly NamespaceUsage[] {
    const { catalog, storeChunks } = this.#context;
    const usage = catalog.all().map(({ id, name }) => {
      const { keys, bytes, isComplete } = storeChunks.usage(id);
      return { name, keys: isComplete ? keys : null, bytes: isComplete ? bytes : null };
    });
    return usage.sort((one, other) => (other.bytes ?? 0) - (one.bytes ?? 0));
  }

  /** For each of these namespaces that has been scanned: its number of keys, and how many have a TTL (`expiring`). */
  usage(names: readonly string[]): StoreUsage {
    const { catalog, storeChunks } = this.#context;
    const namespaces = names.flatMap((name) => {
      const namespace = catalog.get(name);
      // The list of the namespace's chunks, with their totals.
      const list = namespace && storeChunks.chunksOf(namespace.id)?.list;
      return list?.isScanned ? [{ name, keys: list.keys, expiring: list.expiring }] : [];
    });
    // With access control, the permission check replaces `mayMonitor` with whether the client may see node-wide stats.
    return { namespaces, mayMonitor: true };
  }

  #nearQuota(): readonly QuotaUsage[] {
    const share = ({ bytes, quotaBytes }: QuotaUsage) => bytes / quotaBytes;
    const near = this.#context.quotas.usage().filter((usage) => share(usage) >= NEAR_QUOTA);
    return near.sort((one, other) => share(other) - share(one));
  }

  #gcHealth(): GcHealth {
    const { waitingKeys, waitingBytes, waitingFor } = this.#sources.gcHealth();
    return { waitingKeys, waitingBytes, waitingFor };
  }

  #layoutHealth(): LayoutHealth {
    const { layout } = this.#context.catalog;
    return {
      ...this.#sources.layoutChange(),
      differingNodes: this.#sources.layoutAgreement.differingNodes(),
      retired: layout.absentRetiredStores().map(({ store }) => store),
      oldCopies: this.#storesWithOldCopies(),
    };
  }

  #storesWithOldCopies(): LayoutHealth['oldCopies'] {
    const { catalog, oldCopies, peers, self } = this.#context;
    const { layout } = catalog;
    // No key has moved in a cluster's first layout, and an online change cleans every store at its end.
    if ((layout.latest?.version ?? 1) === 1 || layout.isChanging) return [];
    const others = peers.otherStores().filter(([name]) => !peers.bestNodeOfStore(name)?.isClean);
    const stores = [...(oldCopies.isClean ? [] : [self.store]), ...others.map(([name]) => name)];
    return stores.filter((name) => !layout.isRetiredAndAway(name)).sort();
  }

  /** The store's statistics. `undefined` if the store does not respond in time, such as when its database is down. */
  async storeMetrics(): Promise<StoreMetrics | undefined> {
    const { store, clock } = this.#context;
    const metrics = await withTimeout(clock, METRICS_TIMEOUT_MS, store.metrics(), storeTimeoutError).catch(
      () => undefined,
    );
    this.#engine = metrics?.engine ?? this.#engine;
    return metrics;
  }

  async regions(): Promise<readonly RegionStatus[]> {
    const { placement } = this.#context;
    return Promise.all(
      placement.layout.regions.map(async ({ name, latitude, longitude, nodes }) => {
        const statuses = await Promise.all(nodes.map((node) => this.#nodeStatus(node)));
        const reportingStores = oneOfEachStore(statuses.filter(({ keys }) => keys !== null));
        return {
          name,
          latitude,
          longitude,
          nodes: statuses,
          reachable: statuses.some(({ reachable }) => reachable),
          rttMs: pickAmongKnown(
            Math.min,
            statuses.map(({ rttMs }) => rttMs),
          ),
          lagMs: pickAmongKnown(
            Math.max,
            statuses.map(({ lagMs }) => lagMs),
          ),
          keys: reportingStores.length === 0 ? null : reportingStores.reduce((sum, { keys }) => sum + (keys ?? 0), 0),
          bytes:
            reportingStores.length === 0 ? null : reportingStores.reduce((sum, { bytes }) => sum + (bytes ?? 0), 0),
        };
      }),
    );
  }

  async #nodeStatus(node: LayoutNode): Promise<RegionStatus['nodes'][number]> {
    const { self, peers } = this.#context;
    const peer = peers.get(node.name);
    const isSelf = node.name === self.node;
    const reachable = isSelf || (peer !== undefined && peers.isLive(peer));
    // A link is *troubled* if it is saturated (for `fullForSeconds` so far), or relayed by a third node (`via`).
    const troubled = isSelf ? troubledLinks(this.#context) : (reachable && peer?.troubledLinks) || [];
    // If the call to a serving node fails, its link is probably saturated. Its last known stats are then more accurate
    // than reporting "no store". `'late'` means that the call failed and no earlier stats are known.
    const stats = reachable
      ? await this.#fetchStats(node).catch((error: unknown) =>
          error instanceof CallFailed ? (this.#lastHeld.get(node.name) ?? 'late') : undefined,
        )
      : undefined;
    const size: NodeStats | undefined = stats === 'late' ? undefined : stats;
    const problems = isSelf ? listNodeProblems(this.#context) : (reachable && peer?.problems) || [];
    return {
      name: node.name,
      http: peer?.httpAddress ?? node.http,
      store: node.store,
      version: isSelf ? this.#version : (peer?.versions?.program ?? null),
      reachable,
      rttMs: isSelf ? 0 : peer?.rttMs === undefined ? null : roundMs(peer.rttMs),
      lagMs: isSelf ? 0 : peer === undefined ? null : this.#lagMs(peer),
      keys: size?.keys ?? null,
      bytes: size?.bytes ?? null,
      load: size?.load ? decodeLoad(size.load) : null,
      ...decodeStorage(size?.storage),
      state: isSelf ? this.#context.status.state : (reachable && peer?.state) || null,
      problems:
        stats === 'late' && problems.length === 0
          ? [`it did not respond to ${self.node} in time: a link may be saturated`]
          : problems,
      warnings: isSelf ? listSetupWarnings(this.#context) : (reachable && peer?.warnings) || [],
      // The stores that the node cannot reach. `null` if it has sent no report.
      unreachable: isSelf ? peers.unreachableStores() : (peer?.layout?.unreachable ?? null),
      troubledLinks: troubled,
    };
  }

  async #fetchStats(node: LayoutNode): Promise<NodeStats | undefined> {
    const { self, calls, peers } = this.#context;
    if (node.name !== self.node) {
      // Do not query a node that has reported that its store is unresponsive.
      if (peers.get(node.name)?.isServing === false) return undefined;
      // `'status'` is the request id.
      const stats = await calls.call(node.name, 'status', STATUS_TIMEOUT_MS, { kind: 'status', wantsLoad: true });
      this.#lastHeld.set(node.name, { keys: stats.keys, bytes: stats.bytes });
      return stats;
    }
    const metrics = await this.storeMetrics();
    if (!metrics) return undefined;
    await this.#keyCount.refresh(metrics);
    return this.#ownStats(metrics);
  }

  #ownStats(metrics: StoreMetrics): NodeStats {
    const load = this.#context.processLoad?.();
    return {
      keys: this.#keyCount.countKeys(metrics),
      bytes: bytesOfData(metrics),
      load: encodeLoad(load, metrics.bytesFree),
      storage: { engine: metrics.engine, cache: load?.cache ?? null },
    };
  }

  async #onStatus(wantsLoad: boolean): Promise<Result<'status'>> {
    const { store } = this.#context;
    const metrics = await store.metrics();
    // Recount the keys only for a status report, which sets `wantsLoad`. An import calls only to get the sequence.
    if (wantsLoad) await this.#keyCount.refresh(metrics);
    const { keys, bytes, load, storage } = this.#ownStats(metrics);
    const status = { keys, bytes, sequence: store.sequence };
    return wantsLoad ? { ...status, load, storage } : status;
  }

  /** For each partition of the namespace, whether this node's store is a replica, and decides its eventual keys. */
  async partitions(name: string, options: RequestOptions): Promise<HeldPartitions> {
    const { catalog, self } = this.#context;
    const namespace = catalog.get(name) ?? (await this.#sources.namespaces.find(name, options));
    const isServed = (replicas: readonly Replica[]): boolean =>
      replicas.some(({ store }) => store === self.store) &&
      (namespace.mode === 'strong' || decidesHere(this.#context, namespace.id, replicas));
    const served = new Map<readonly Replica[], boolean>();
    const isHeld = (_none: unknown, partition: number): boolean =>
      served.getOrInsertComputed(catalog.replicasOfPartition(namespace, partition as Partition), isServed);
    const { id, partitionBy = 'key' } = namespace;
    return { id, partitionBy, region: self.region, held: Array.from({ length: PARTITIONS }, isHeld) };
  }

  async rings(namespace: string, options: RequestOptions): Promise<RegionRings> {
    return listPartitionsByStore(this.#context, await this.#sources.namespaces.find(namespace, options));
  }

  async ring(namespaceName: string, key: string): Promise<RingResult> {
    const options = { requestId: 'ring', level: 'eventual', timeoutMs: RING_TIMEOUT_MS } as const;
    return describeKeyPlacement(this.#context, await this.#sources.namespaces.find(namespaceName, options), key);
  }
}

function bytesOfData({ bytesUsed, bytesPreallocated = 0 }: StoreMetrics): number {
  return Math.max(0, Math.floor(bytesUsed - bytesPreallocated));
}

function storeTimeoutError(): Error {
  return new Error("This node's store did not report its metrics in time. Check its disk or database.");
}

/** Keeps one node per store, so that the keys and bytes of a shared store are counted once. */
function oneOfEachStore<Status extends { readonly store: string }>(statuses: readonly Status[]): readonly Status[] {
  return [...new Map(statuses.map((status) => [status.store, status])).values()];
}

/** Applies `pick`, such as `Math.min`, to the values that are not `null`. Returns `null` if there are none. */
function pickAmongKnown(pick: (...values: number[]) => number, values: readonly (number | null)[]): number | null {
  const numbers = values.filter((value) => value !== null);
  return numbers.length === 0 ? null : pick(...numbers);
}
