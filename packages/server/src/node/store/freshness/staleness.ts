import { type NamespaceId, namespaceIdOf, type RecordKey, type StoreName } from '@meridian/core/base/ids';
import type { Namespace } from '@meridian/core/cluster/placement/namespace';
import { isInOnePartition } from '@meridian/core/cluster/placement/partition';
import type { KeySpan } from '../../../ports/store.ts';
import type { Peer } from '../../cluster/peer.ts';
import { UNFLAGGED_MS } from '../../runtime/limits.ts';
import { replicasPerRegion } from '../catalog/catalog.ts';
import type { NodeContext } from '../context.ts';

type Dependencies = Pick<NodeContext, 'peers' | 'clock' | 'sleeps' | 'catalog'>;
type RowDependencies = Dependencies & Pick<NodeContext, 'bootstrap'>;

/**
 * An upper bound on this store's replication lag: how long ago it was last known to hold everything that the namespace's other
 * replicas held. `null` if one of those replicas has not reported yet. Without a namespace, all stores count.
 */
export function stalenessMs(context: Dependencies, id?: NamespaceId): number | null {
  return stalenessMsIn(context, namespaceOf(context, id));
}

/**
 * Whether only a key's replicas can have writes to it that this store lacks. False while keys move between stores, and in
 * a strong namespace, where a transaction's coordinator also proposes keys that it does not hold.
 */
export function isWrittenByReplicasOnly(
  { catalog, bootstrap }: Pick<NodeContext, 'catalog' | 'bootstrap'>,
  namespace: NamespaceKind | undefined,
): boolean {
  return namespace?.mode === 'eventual' && !catalog.change && bootstrap.isBootstrapped();
}

/**
 * The staleness of this store's row for a key. In a strong namespace, `stalenessMs` counts a value as soon as this
 * node is notified that it was chosen, but the value itself may arrive later, at worst by replication. So only a
 * reader that checks its key for such a value may report that lower bound on staleness.
 */
export function rowStalenessMs(context: RowDependencies, key: RecordKey): number | null {
  return rowStalenessMsIn(context, namespaceOf(context, namespaceIdOf(key)), key);
}

/** Like `rowStalenessMs`, for a caller that already has the key's namespace. */
export function rowStalenessMsIn(
  context: RowDependencies,
  namespace: Namespace | undefined,
  key: RecordKey,
): number | null {
  const { catalog } = context;
  if (!catalog.hasRegionOfSeveralStores || !isWrittenByReplicasOnly(context, namespace))
    return anyRowStalenessMs(context, namespace);
  const writers = catalog.replicas(key).map(({ store }) => store);
  return stalenessMsIn(context, namespace, writers);
}

/** Like `rowStalenessMs`, for all rows in a range of keys. */
export function rangeStalenessMs(context: RowDependencies, { from, to }: KeySpan): number | null {
  const namespace = namespaceOf(context, namespaceIdOf(from));
  return isInOnePartition(from, to, namespace?.partitionBy)
    ? rowStalenessMs(context, from)
    : anyRowStalenessMs(context, namespace);
}

function anyRowStalenessMs(context: Dependencies, namespace: Namespace | undefined): number | null {
  const behindMs = stalenessMsIn(context, namespace);
  return behindMs !== null && namespace?.mode === 'strong' ? behindMs + UNFLAGGED_MS : behindMs;
}

function namespaceOf({ catalog }: Dependencies, id: NamespaceId | undefined): Namespace | undefined {
  const namespace = id === undefined ? undefined : catalog.byId(id);
  return namespace === 'dropped' ? undefined : namespace;
}

/** The properties of a namespace that its staleness depends on. */
export type NamespaceKind = Pick<Namespace, 'mode' | 'placement' | 'movingFrom'>;

/** Like `stalenessMs`, for namespaces that need not exist. With `writers`, only the writes of these stores count. */
export function stalenessMsIn(
  { peers, clock, sleeps }: Pick<NodeContext, 'peers' | 'clock' | 'sleeps'>,
  namespace: NamespaceKind | undefined,
  writers?: readonly StoreName[],
): number | null {
  const ofRegisters = namespace?.mode === 'strong';
  let oldestMs = Number.POSITIVE_INFINITY;
  const stores = writers?.map((name) => [name, peers.nodesOf(name)] as const) ?? peers.otherStores();
  for (const [, nodes] of stores) {
    const node = nodes[0];
    if (!node || peers.sharesStore(node)) continue;
    if (namespace && replicasPerRegion(namespace, node.region) === 0) continue;
    const latestMs = latest(nodes, ofRegisters);
    if (latestMs === undefined) return null;
    oldestMs = Math.min(oldestMs, ofRegisters ? registersFreshAtMs(nodes, latestMs) : latestMs);
  }
  const nowMs = clock.monotonicMs();
  // The other nodes of this store also get values chosen, and the store's rows reflect that only later.
  const siblings = peers.sharingStore();
  if (ofRegisters && siblings.length > 0) oldestMs = Math.min(oldestMs, registersFreshAtMs(siblings, nowMs));
  // A report is timestamped by the ping that preceded it, so a report sent before a sleep still counts as old when it arrives.
  const sleptMs = sleeps.sleptSinceMs(oldestMs, nowMs);
  return oldestMs === Number.POSITIVE_INFINITY ? 0 : Math.max(0, Math.round(nowMs - oldestMs + sleptMs));
}

/**
 * Each node of a shared store sends the notices for its own proposals, so no node can vouch for
 * another. But values that an unreachable node got chosen arrive by replication within `UNFLAGGED_MS`.
 * `latestMs` is the latest time for which any node of that store vouches.
 */
function registersFreshAtMs(nodes: readonly Peer[], latestMs: number): number {
  let earliestMs = latestMs;
  for (const node of nodes) earliestMs = Math.min(earliestMs, node.registersFreshAtMs ?? Number.NEGATIVE_INFINITY);
  return Math.max(earliestMs, latestMs - UNFLAGGED_MS);
}

/** The latest time at which this store was known to be caught up with another store, over all nodes of that store. */
function latest(nodes: readonly Peer[], ofRegisters: boolean): number | undefined {
  let latestMs: number | undefined;
  for (const node of nodes) {
    const freshAtMs = ofRegisters ? node.registersFreshAtMs : node.freshAtMs;
    if (freshAtMs !== undefined && (latestMs === undefined || freshAtMs > latestMs)) latestMs = freshAtMs;
  }
  return latestMs;
}
