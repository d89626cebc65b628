import type { NamespaceId, StoreName } from '@meridian/core/ids';
import type { Peer } from '../cluster/peer.ts';
import type { NodeContext } from '../context.ts';
import { notInLayout, storeTooSlow } from '../errors.ts';
import { within } from '../timing.ts';
import { replicasPerRegion } from './catalog.ts';

/**
 * Whether this store counts in a majority: it is filled, and known to be up to date. The gate is asked last, because asking it
 * before any peer has answered would make the store take a new id.
 */
export function isCounted({ filling, peers, readyToWrite }: NodeContext): boolean {
  return filling.isFilled() && peers.isAnyGreeted && readyToWrite() === undefined;
}

/** Why this node knows nothing of the cluster's data, without a subject: it is not in the layout. `undefined` if it is. */
export function whyOutside({
  placement,
  self,
  peers,
  filling,
}: Pick<NodeContext, 'placement' | 'self' | 'peers' | 'filling'>): string | undefined {
  if (placement.node(self.node) === undefined) return 'has left the cluster';
  if (filling.isFilled() || !(filling.isAlone || peers.isStranger)) return undefined;
  return 'is not in the layout of the cluster yet';
}

/** @throws REPLICA_UNAVAILABLE if this node is outside of the layout: it has no data, and nobody would give it any */
export function refuseOutside(context: NodeContext): void {
  const why = whyOutside(context);
  if (why !== undefined) throw notInLayout(why);
}

/**
 * Whether a replica would probably answer: its node can be reached, its database answers, and, if it is this store, it is filled.
 * If only one replica is `required`, no other could replace it, so its database is not asked about: the request waits for it.
 */
export function isReachable(
  { self, filling, store, peers }: Pick<NodeContext, 'self' | 'filling' | 'store' | 'peers'>,
  name: StoreName,
  required: number,
): boolean {
  if (name !== self.store) return peers.isStoreServing(name, required === 1);
  return filling.isFilled() && (required === 1 || store.shared?.isAnswering !== false);
}

/**
 * Resolves once this store is known to be up to date. The gate may close again meanwhile, so it is asked until it is open.
 * @throws what `late` makes
 */
export async function untilReady(
  { clock, readyToWrite }: NodeContext,
  timeoutMs: number,
  late: () => Error,
): Promise<void> {
  const deadlineMs = clock.monotonicMs() + timeoutMs;
  for (let held = readyToWrite(); held; held = readyToWrite())
    await within(clock, deadlineMs - clock.monotonicMs(), held, late);
}

/**
 * The result of `work` on this node's own store, if it comes in time. The work itself is not stopped. Only a shared store can be
 * late, because its database may hang or be unreachable.
 * @throws REPLICA_UNAVAILABLE
 */
export function storeWithin<Result>(
  { clock, store }: Pick<NodeContext, 'clock' | 'store'>,
  timeoutMs: number,
  work: Promise<Result>,
): Promise<Result> {
  return store.shared ? within(clock, timeoutMs, work, storeTooSlow) : work;
}

/**
 * How long ago this store was known to hold everything that the other replicas of the namespace held. `null` if one of them has
 * not reported yet. Without a namespace, all stores count.
 */
export function stalenessMs(
  { peers, clock, catalog }: Pick<NodeContext, 'peers' | 'clock' | 'catalog'>,
  id?: NamespaceId,
): number | null {
  const namespace = id === undefined ? undefined : catalog.byId(id);
  const isKnown = namespace !== undefined && namespace !== 'dropped';
  const ofRegisters = isKnown && namespace.mode === 'strong';
  let oldestMs = Number.POSITIVE_INFINITY;
  for (const [, nodes] of peers.otherStores()) {
    if (isKnown && replicasPerRegion(namespace, (nodes[0] as Peer).region) === 0) continue;
    const freshAtMs = latest(nodes, ofRegisters);
    if (freshAtMs === undefined) return null;
    if (freshAtMs < oldestMs) oldestMs = freshAtMs;
  }
  return oldestMs === Number.POSITIVE_INFINITY ? 0 : Math.max(0, Math.round(clock.monotonicMs() - oldestMs));
}

/** Of the nodes of one store, the latest report counts. */
function latest(nodes: readonly Peer[], ofRegisters: boolean): number | undefined {
  let latestMs: number | undefined;
  for (const node of nodes) {
    const freshAtMs = ofRegisters ? node.registersFreshAtMs : node.freshAtMs;
    if (freshAtMs !== undefined && (latestMs === undefined || freshAtMs > latestMs)) latestMs = freshAtMs;
  }
  return latestMs;
}
