import type { NamespaceId, NodeName, StoreName } from '@meridian/core/base/ids';
import type { LayoutRegion } from '@meridian/core/cluster/placement/layout';
import type { Namespace } from '@meridian/core/cluster/placement/namespace';
import type { PlacementTable } from '@meridian/core/cluster/placement/placement-table';
import type { ReportedNamespaces } from '@meridian/core/protocol/ping';
import type { Peers } from '../../cluster/peers.ts';
import { REPORTED_NAMESPACES_MAX } from '../../runtime/limits.ts';
import type { QuotaUsage } from '../../service/status.ts';
import { type Catalog, replicasPerRegion } from '../catalog/catalog.ts';
import type { StoreChunks } from './store-chunks.ts';

export interface NamespaceQuotasOptions {
  readonly catalog: Catalog;
  readonly storeChunks: StoreChunks;
  readonly placement: PlacementTable;
  readonly peers: Peers;
  readonly storeName: StoreName;
}

/**
 * Tracks how much of its quota each namespace uses. Each node measures the namespaces in its own store and reports their sizes in its
 * pings, so that nodes without a replica of a namespace know its usage too.
 */
export class NamespaceQuotas {
  readonly #options: NamespaceQuotasOptions;
  /** For each peer, the size in bytes of each namespace in its store. */
  readonly #reported = new Map<NodeName, Map<NamespaceId, number>>();
  /** The sizes that this node last reported for its own store. */
  #sent = new Map<NamespaceId, number>();
  #reportCount = 0;

  constructor(options: NamespaceQuotasOptions) {
    this.#options = options;
  }

  /**
   * The bytes that namespaces with a quota use in this store, for the next ping. Includes only the namespaces that have changed,
   * so that idle namespaces cost no traffic, plus one more in round-robin order, in case a ping was lost.
   */
  report(): ReportedNamespaces {
    const { catalog, storeChunks } = this.#options;
    const namespacesWithQuota = catalog.retainedNamespaces().filter(({ quotaBytes }) => quotaBytes !== undefined);
    const startIndex = this.#reportCount++ % Math.max(1, namespacesWithQuota.length);
    const sizesToReport = [...namespacesWithQuota.slice(startIndex), ...namespacesWithQuota.slice(0, startIndex)]
      .map(({ id }) => [id, storeChunks.usage(id).bytes] as const)
      .filter(([id, bytes], at) => at === 0 || bytes !== this.#sent.get(id))
      .slice(0, REPORTED_NAMESPACES_MAX);
    for (const [id, bytes] of sizesToReport) this.#sent.set(id, bytes);
    return sizesToReport;
  }

  /** Makes the next pings report all namespaces. Called when a peer has connected. */
  reportAllAgain(): void {
    this.#sent = new Map();
  }

  onReport(node: NodeName, reported: ReportedNamespaces): void {
    const peerSizes = this.#reported.get(node) ?? new Map<NamespaceId, number>();
    this.#reported.set(node, peerSizes);
    for (const [id, bytes] of reported) peerSizes.set(id, bytes);
  }

  /**
   * The size in bytes of the namespace, counting each key once. Every region with replicas holds all keys, but a region
   * may lag behind, so the largest of the regions' sizes is used.
   */
  usedBytes(namespace: Namespace): number {
    const { regions } = this.#options.placement.layout;
    return Math.max(0, ...regions.map((region) => this.#bytesPerReplicaIn(region, namespace)));
  }

  #bytesPerReplicaIn({ name, stores }: LayoutRegion, namespace: Namespace): number {
    const replicaCount = Math.min(replicasPerRegion(namespace, name), stores.length);
    if (replicaCount === 0) return 0;
    const bytes = stores.reduce((sum, store) => sum + this.#bytesIn(store.name, namespace.id), 0);
    return Math.round(bytes / replicaCount);
  }

  /**
   * The bytes of a namespace in one store. An unreachable store counts as 0, because the data that it last reported may have been deleted.
   */
  #bytesIn(store: StoreName, id: NamespaceId): number {
    const { peers, storeChunks, storeName } = this.#options;
    const localBytes = store === storeName ? storeChunks.usage(id).bytes : 0;
    const liveNodes = peers.nodesOf(store).filter((peer) => peers.isLive(peer));
    return Math.max(localBytes, ...liveNodes.map(({ node }) => this.#reported.get(node)?.get(id) ?? 0));
  }

  /** The usage and the quota of each namespace that has a quota. */
  usage(): readonly QuotaUsage[] {
    return this.#options.catalog.all().flatMap((namespace) => {
      const { name, quotaBytes } = namespace;
      return quotaBytes === undefined ? [] : [{ name, bytes: this.usedBytes(namespace), quotaBytes }];
    });
  }
}
