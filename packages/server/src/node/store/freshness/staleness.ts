import { type NamespaceId, namespaceIdOf, type RecordKey, type StoreName } from '@meridian/core/base/ids';
import type { Namespace } from '@meridian/core/cluster/placement/namespace';
import { isInOnePartition } from '@meridian/core/cluster/placement/partition';
import type { KeySpan } from '../../../ports/store.ts';
import type { Peer } from '../../cluster/peer.ts';
import { CHOSEN_VALUE_DELAY_MS_MAX } from '../../runtime/limits.ts';
import { replicasPerRegion } from '../catalog/catalog.ts';
import type { NodeContext } from '../context.ts';

// Computes how stale a local read can be. Peers report their progress in pings, so this node knows for each peer a time
// up to which this store has all of the peer's writes (`caughtUpAsOfMs`). The staleness is the age of the oldest such
// time, among the peers that can write the data.
//
// In a strong namespace, a proposer sends the replicas a *notice* once consensus has chosen a value. A replica that
// lacks the value gets it by replication, within `CHOSEN_VALUE_DELAY_MS_MAX`. The peer's time for strong keys
// (`registersCaughtUpAsOfMs`) only promises that this store has the value or the notice of every earlier write.

type Dependencies = Pick<NodeContext, 'peers' | 'clock' | 'sleeps' | 'catalog'>;
type RowDependencies = Dependencies & Pick<NodeContext, 'bootstrap'>;

/**
 * An upper bound on this store's lag behind the namespace's other replicas. `null` if one of them has not reported yet.
 * Without a namespace, all stores count.
 */
export function stalenessMs(context: Dependencies, id?: NamespaceId): number | null {
  return namespaceStalenessMs(context, namespaceOf(context, id));
}

/**
 * Whether only a key's replicas can have writes to it that this store lacks. False while keys move between stores, and in
 * a strong namespace, where a transaction's coordinator also proposes keys that it does not hold.
 */
export function isWrittenByReplicasOnly(
  { catalog, bootstrap }: Pick<NodeContext, 'catalog' | 'bootstrap'>,
  namespace: NamespaceKind | undefined,
): boolean {
  return namespace?.mode === 'eventual' && !catalog.layoutChange && bootstrap.isBootstrapped();
}

/**
 * The staleness of this store's row for a key. In a strong namespace, this is `stalenessMs` plus
 * `CHOSEN_VALUE_DELAY_MS_MAX`. For example, all notices up to 1 s ago have arrived, but a value may reach the row 8 s
 * after its notice. The row may then be 9 s stale. A reader may report the 1 s only if it checks that no notice for its
 * key is still waiting for its value.
 */
export function rowStalenessMs(context: RowDependencies, key: RecordKey): number | null {
  return rowStalenessMsInNamespace(context, namespaceOf(context, namespaceIdOf(key)), key);
}

/** Like `rowStalenessMs`, for a caller that already has the key's namespace. */
export function rowStalenessMsInNamespace(
  context: RowDependencies,
  namespace: Namespace | undefined,
  key: RecordKey,
): number | null {
  const { catalog } = context;
  if (!catalog.hasRegionOfSeveralStores || !isWrittenByReplicasOnly(context, namespace))
    return anyRowStalenessMs(context, namespace);
  const writers = catalog.replicas(key).map(({ store }) => store);
  return namespaceStalenessMs(context, namespace, writers);
}

/** Like `rowStalenessMs`, for all rows in a range of keys. */
export function rangeStalenessMs(context: RowDependencies, { from, to }: KeySpan): number | null {
  const namespace = namespaceOf(context, namespaceIdOf(from));
  return isInOnePartition(from, to, namespace?.partitionBy)
    ? rowStalenessMs(context, from)
    : anyRowStalenessMs(context, namespace);
}

/**
 * The staleness of what a peer has returned after `tripMs`. A replica that reports 0 had every write that preceded the
 * request, as a key's only replica does. It stays 0, so that a bound does not fail only because the read was forwarded.
 */
export function stalenessAfterTrip(reportedMs: number | null, tripMs: number): number | null {
  return reportedMs && reportedMs + Math.ceil(tripMs);
}

function anyRowStalenessMs(context: Dependencies, namespace: Namespace | undefined): number | null {
  const behindMs = namespaceStalenessMs(context, namespace);
  return behindMs !== null && namespace?.mode === 'strong' ? behindMs + CHOSEN_VALUE_DELAY_MS_MAX : behindMs;
}

function namespaceOf({ catalog }: Dependencies, id: NamespaceId | undefined): Namespace | undefined {
  const namespace = id === undefined ? undefined : catalog.byId(id);
  return namespace === 'dropped' ? undefined : namespace;
}

/** The properties of a namespace that its staleness depends on. */
export type NamespaceKind = Pick<Namespace, 'mode' | 'placement' | 'movingFrom'>;

/** Like `stalenessMs`, for namespaces that need not exist. With `writers`, only the writes of these stores count. */
export function namespaceStalenessMs(
  { peers, clock, sleeps }: Pick<NodeContext, 'peers' | 'clock' | 'sleeps'>,
  namespace: NamespaceKind | undefined,
  writers?: readonly StoreName[],
): number | null {
  const isStrong = namespace?.mode === 'strong';
  let oldestMs = Number.POSITIVE_INFINITY;
  const stores = writers?.map((name) => [name, peers.nodesOf(name)] as const) ?? peers.otherStores();
  for (const [, nodes] of stores) {
    const node = nodes[0];
    if (!node || peers.sharesStore(node)) continue;
    if (namespace && replicasPerRegion(namespace, node.region) === 0) continue;
    const latestMs = latestFreshAtMs(nodes, isStrong);
    if (latestMs === undefined) return null;
    oldestMs = Math.min(oldestMs, isStrong ? registersFreshAtMs(nodes, latestMs) : latestMs);
  }
  const nowMs = clock.monotonicMs();
  // Other nodes that share this store also propose values, and the store's rows show only later that those were chosen.
  const sharingNodes = peers.nodesSharingOwnStore();
  if (isStrong && sharingNodes.length > 0) oldestMs = Math.min(oldestMs, registersFreshAtMs(sharingNodes, nowMs));
  // The monotonic clock stops while the machine is suspended, so add that time. A peer's report is dated by the ping
  // that preceded it, not by its arrival, so this also covers a report that arrives just after the machine wakes.
  const sleptMs = sleeps.sleptSinceMs(oldestMs, nowMs);
  return oldestMs === Number.POSITIVE_INFINITY ? 0 : Math.max(0, Math.round(nowMs - oldestMs + sleptMs));
}

/**
 * The time up to which this node knows of all chosen values that the nodes of one store proposed.
 * Each node sends notices only for its own proposals. So if two nodes last reported 1 s and 3 s ago, the result is 3 s
 * ago. But the values of an unreachable node still arrive by replication, so the result is at most
 * `CHOSEN_VALUE_DELAY_MS_MAX` before `latestMs`, the newest report of any of the nodes.
 */
function registersFreshAtMs(nodes: readonly Peer[], latestMs: number): number {
  let earliestMs = latestMs;
  for (const node of nodes) earliestMs = Math.min(earliestMs, node.registersCaughtUpAsOfMs ?? Number.NEGATIVE_INFINITY);
  return Math.max(earliestMs, latestMs - CHOSEN_VALUE_DELAY_MS_MAX);
}

/** The latest time at which this store was known to be caught up with another store, over all nodes of that store. */
function latestFreshAtMs(nodes: readonly Peer[], isStrong: boolean): number | undefined {
  let latestMs: number | undefined;
  for (const node of nodes) {
    const freshAtMs = isStrong ? node.registersCaughtUpAsOfMs : node.caughtUpAsOfMs;
    if (freshAtMs !== undefined && (latestMs === undefined || freshAtMs > latestMs)) latestMs = freshAtMs;
  }
  return latestMs;
}
