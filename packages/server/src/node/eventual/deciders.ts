import {
  type NamespaceId,
  namespaceIdOf,
  type RecordKey,
  type RegionName,
  type StoreName,
} from '@meridian/core/base/ids';
import { sortFew } from '@meridian/core/base/sort-few';
import { anyTwoShareRegion, preferenceList, type Replica } from '@meridian/core/cluster/placement/by-distance';
import { UNAVAILABLE, VERY_SLOW, WELL } from '../cluster/grade.ts';
import type { Peer } from '../cluster/peer.ts';
import { compareByGradeAndDistance } from '../routing/by-grade.ts';
import type { ClusterView, NodeContext } from '../store/context.ts';
import { isDatabaseStalled } from './stalled-database.ts';

/**
 * In each region, one replica of a key is its **decider**: the first healthy replica on the ring. Every write of the key
 * goes there, so a region's clients are served as if by a single store. There is no election. Each node relies on its
 * own view and its peers' reports, so two replicas can both decide while one of them joins or leaves (`handover.ts`).
 */

export type DeciderContext = ClusterView & Pick<NodeContext, 'bootstrap' | 'hashes' | 'placement' | 'status'>;

/** The nodes to which a request goes, in order. Each is tried only if the earlier ones have not executed it. */
export interface Route {
  readonly peers: readonly Peer[];
  /** Whether this node's own store is tried last, after the peers. */
  readonly endsAtLocalStore: boolean;
}

export const HERE: Route = { peers: [], endsAtLocalStore: true };

/** For each list of replicas, the order that was last computed for it, with the namespace and the region's stores. */
const lastOrders = new WeakMap<
  readonly Replica[],
  { readonly namespace: NamespaceId; readonly stores: unknown; readonly order: readonly Replica[] }
>();

/** Whether the key has several replicas in some region. Otherwise its nearest replica is its decider. */
export function hasChoiceOfDecider({ catalog }: Pick<NodeContext, 'catalog'>, key: RecordKey): boolean {
  return catalog.hasRegionOfSeveralStores && anyTwoShareRegion(catalog.replicas(key));
}

/** Whether this node must choose among several deciders: those of its region, or of another if its own has none. */
export function mustChooseDecider(context: DeciderContext, key: RecordKey): boolean {
  return hasChoiceOfDecider(context, key) && replicasInDeciderOrder(context, key, context.self.region).length !== 1;
}

/** The other stores of this region that may decide a key. During a layout change, these are the key's old and new replicas. */
export function neighboursOf({ catalog, self }: DeciderContext, key: RecordKey): readonly Replica[] {
  if (!catalog.hasRegionOfSeveralStores && !catalog.layoutChange) return [];
  return catalog.holders(key).filter(({ store, region }) => region === self.region && store !== self.store);
}

/** The replicas of a key in one region, in the order in which they decide. */
export function replicasInDeciderOrder(
  context: DeciderContext,
  key: RecordKey,
  region: RegionName,
  replicas = context.catalog.replicas(key),
): readonly Replica[] {
  return inDeciderOrder(context, namespaceIdOf(key), replicas, region);
}

function inDeciderOrder(
  context: DeciderContext,
  namespace: NamespaceId,
  all: readonly Replica[],
  region: RegionName,
): readonly Replica[] {
  const [last, stores] = [lastOrders.get(all), context.placement.storesOf(region)];
  if (last?.namespace === namespace && last.stores === stores) return last.order;
  const order = computeOrder(context, namespace, all, region);
  lastOrders.set(all, { namespace, stores, order });
  return order;
}

function computeOrder(
  { placement, hashes }: DeciderContext,
  namespace: NamespaceId,
  all: readonly Replica[],
  region: RegionName,
): readonly Replica[] {
  const replicas = all.filter((replica) => replica.region === region);
  if (replicas.length < 2) return replicas;
  const stores = placement.storesOf(region).map(({ name }) => name);
  if (!stores.every((name) => replicas.some(({ store }) => store === name))) return replicas;
  // Every store of the region holds every key of the namespace. Order the stores by a hash of the namespace, so that
  // all its keys get the same decider, and an atomic multi-key operation can combine any of them.
  const rotation = Number(hashes.text(namespace) % BigInt(stores.length));
  stores.sort();
  const rankOf = ({ store }: Replica): number =>
    stores.includes(store) ? (stores.indexOf(store) + rotation) % stores.length : stores.length;
  return sortFew(replicas, (one, other) => rankOf(one) - rankOf(other));
}

/** Whether keys of one namespace have the same decider while all stores are up. */
export function haveSameDecider(context: DeciderContext, keys: readonly RecordKey[]): boolean {
  const [region] = regionsByDistance(context, context.catalog.replicas(keys[0] as RecordKey));
  const stores = new Set(keys.map((key) => region && replicasInDeciderOrder(context, key, region)[0]?.store));
  return stores.size === 1;
}

/** The stores that hold all these keys, the current decider first. The local region comes first, then the others by distance. */
export function routeToDecider(context: DeciderContext, keys: readonly RecordKey[]): Route {
  const lists = keys.map((key) => context.catalog.replicas(key));
  return routeAmong(context, namespaceIdOf(keys[0] as RecordKey), lists.length === 1 ? lists : [...new Set(lists)]);
}

/** Whether this store is at present the decider of a namespace's keys that have these replicas. */
export function decidesHere(context: DeciderContext, namespace: NamespaceId, replicas: readonly Replica[]): boolean {
  const { peers, endsAtLocalStore } = routeAmong(context, namespace, [replicas]);
  return endsAtLocalStore && peers.every(({ region }) => region !== context.self.region);
}

function routeAmong(context: DeciderContext, namespace: NamespaceId, lists: readonly (readonly Replica[])[]): Route {
  const { peers, self } = context;
  const first = lists[0] as readonly Replica[];
  // A *grade* rates a store's health, and higher is worse. The two worst are `VERY_SLOW` and then `UNAVAILABLE`.
  const ownGrade = context.status.isStoreReachable && !isDatabaseStalled(context) ? peers.ownHealth.grade : UNAVAILABLE;
  // No store can rank above a first one that is in perfect health.
  const isHealthy = ownGrade === WELL && !peers.ownHealth.hasBadLinkInRegion && isFitHere(context);
  if (
    isHealthy &&
    lists.length === 1 &&
    inDeciderOrder(context, namespace, first, self.region)[0]?.store === self.store
  )
    return HERE;
  const holders = regionsByDistance(context, first).flatMap((region, distance) => {
    const order = inDeciderOrder(context, namespace, first, region);
    return order
      .filter(({ store }) => lists.every((replicas) => replicas.some((replica) => replica.store === store)))
      .map(({ store }) => ({ store, distance, order }));
  });
  // A peer's store is left out if no live node of it reaches its database. For the only holder, a live node is enough.
  // Unavailable stores come last. The others, even if `VERY_SLOW`, are sorted by their region's distance. Within a
  // region, those that must yield come last, and before them the *unfit* stores, such as those that are bootstrapping
  // or retired. Ties go to the best grade.
  const ranked = holders
    .filter(({ store }) => store === self.store || peers.isStoreServing(store, holders.length === 1))
    .map(({ store, distance, order }) => {
      const peer = store === self.store ? undefined : peers.bestNodeOfStore(store);
      const grade = peer ? peers.gradeOf(peer) : ownGrade;
      // Within a grade, a replica with a bad link in its region comes last, because its updates would wait for that link.
      const rank = grade + ((peer ?? peers.ownHealth).hasBadLinkInRegion ? 0.5 : 0);
      const isUnfit = peer ? !peer.isBootstrapped || peers.isRetired(peer) : !isFitHere(context);
      const penalty = mustYield(context, store, order) ? 2 : Number(isUnfit);
      return { peer, grade, rank, distance, penalty };
    })
    .sort(
      (one, other) =>
        compareByGradeAndDistance(one, other, VERY_SLOW) || one.penalty - other.penalty || one.rank - other.rank,
    )
    .map(({ peer }) => peer);
  // `undefined` stands for this node's own store, at which the route ends.
  const here = ranked.indexOf(undefined);
  return { peers: (here < 0 ? ranked : ranked.slice(0, here)) as Peer[], endsAtLocalStore: here >= 0 };
}

/**
 * Whether a store has lost contact with one that comes before it in `order`, while a third still has contact with both.
 * If it took over, the two would decide without hearing of each other. So it *yields*: its writes go through the third.
 */
function mustYield(context: DeciderContext, store: StoreName, order: readonly Replica[]): boolean {
  for (const { store: earlier } of order) {
    if (earlier === store) break;
    if (hasContact(context, store, earlier) !== false) continue;
    const isBetween = ({ store: third }: Replica): boolean =>
      hasContact(context, context.self.store, third) === true && hasContact(context, third, earlier) === true;
    if (order.some((third) => third.store !== store && third.store !== earlier && isBetween(third))) return true;
  }
  return false;
}

/** Whether one store hears from another. For a peer, this is what it last reported, or `undefined` before that. */
function hasContact({ peers, self }: DeciderContext, from: StoreName, to: StoreName): boolean | undefined {
  if (from === to) return true;
  if (from === self.store) return peers.nodesOf(to).some((peer) => peers.isLive(peer) && !peers.isPingOverdue(peer));
  const unreachable = peers.bestNodeOfStore(from)?.layout?.unreachable;
  return unreachable && !unreachable.includes(to);
}

/**
 * Whether this node's store is fit to decide keys: it is bootstrapped, is not stalled, and its last write succeeded.
 * An unresponsive database is not considered here, because `routeToDecider` includes that in the store's grade.
 */
function isFitHere({ bootstrap, status }: DeciderContext): boolean {
  return bootstrap.isBootstrapped() && status.isStoreFitToCoordinate;
}

function regionsByDistance({ peers, self }: DeciderContext, replicas: readonly Replica[]): readonly RegionName[] {
  return [...new Set(preferenceList(replicas, self, (region) => peers.rttMs(region)).map(({ region }) => region))];
}
