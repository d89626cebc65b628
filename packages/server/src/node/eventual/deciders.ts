import { namespaceIdOf, type RecordKey, type RegionName } from '@meridian/core/base/ids';
import { sortFew } from '@meridian/core/base/sort-few';
import { anyTwoShareRegion, preferenceList, type Replica } from '@meridian/core/cluster/placement/by-distance';
import { UNAVAILABLE, VERY_SLOW } from '../cluster/grade.ts';
import type { Peer } from '../cluster/peer.ts';
import { compareByGradeAndDistance } from '../routing/by-grade.ts';
import type { ClusterView, NodeContext } from '../store/context.ts';
import { isDatabaseStalled } from './stalled-database.ts';

/**
 * In each region, one replica of a key is its **decider**: the first healthy replica on the ring. Every read-modify-write of
 * the key goes there, so a region's clients are served as if by a single store. There is no election. Each node relies on its
 * own view, so two replicas can both decide while one of them joins or leaves (`handover.ts`).
 */

export type DeciderContext = ClusterView & Pick<NodeContext, 'bootstrap' | 'hashes' | 'placement' | 'status'>;

/** The nodes to which a request goes, in order. Each is tried only if the earlier ones have not executed it. */
export interface Route {
  readonly peers: readonly Peer[];
  /** Whether this node's own store is tried last, after the peers. */
  readonly endsAtLocalStore: boolean;
}

/** Whether the key has several replicas in some region. Otherwise its nearest replica is its decider. */
export function hasChoiceOfDecider({ catalog }: Pick<NodeContext, 'catalog'>, key: RecordKey): boolean {
  return catalog.hasRegionOfSeveralStores && anyTwoShareRegion(catalog.replicas(key));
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
): readonly Replica[] {
  const { catalog, placement, hashes } = context;
  const replicas = catalog.replicas(key).filter((replica) => replica.region === region);
  if (replicas.length < 2) return replicas;
  const stores = placement.storesOf(region).map(({ name }) => name);
  if (!stores.every((name) => replicas.some(({ store }) => store === name))) return replicas;
  // Every store of the region holds every key of the namespace. Order the stores by a hash of the namespace, so that
  // all its keys get the same decider, and an atomic multi-key operation can combine any of them.
  const rotation = Number(hashes.text(namespaceIdOf(key)) % BigInt(stores.length));
  stores.sort();
  const rankOf = ({ store }: Replica): number =>
    stores.includes(store) ? (stores.indexOf(store) + rotation) % stores.length : stores.length;
  return sortFew(replicas, (one, other) => rankOf(one) - rankOf(other));
}

/** Whether keys of one namespace have the same decider while all stores are up. */
export function haveSameDecider(context: DeciderContext, keys: readonly RecordKey[]): boolean {
  const [region] = regionsByDistance(context, keys[0] as RecordKey);
  const stores = new Set(keys.map((key) => region && replicasInDeciderOrder(context, key, region)[0]?.store));
  return stores.size === 1;
}

/** The stores that hold all these keys, the current decider first. The local region comes first, then the others by distance. */
export function routeToDecider(context: DeciderContext, keys: readonly RecordKey[]): Route {
  const { catalog, peers, self } = context;
  const first = keys[0] as RecordKey;
  const replicaLists = [...new Set(keys.map((key) => catalog.replicas(key)))];
  const holders = regionsByDistance(context, first).flatMap((region, distance) =>
    replicasInDeciderOrder(context, first, region)
      .filter(({ store }) => replicaLists.every((replicas) => replicas.some((replica) => replica.store === store)))
      .map(({ store }) => ({ store, distance })),
  );
  // A *grade* rates a store's health, and higher is worse. The two worst are `VERY_SLOW` and then `UNAVAILABLE`.
  const ownGrade = context.status.isStoreReachable && !isDatabaseStalled(context) ? peers.ownHealth.grade : UNAVAILABLE;
  // A peer's store is left out if no live node of it reaches its database. For the only holder, a live node is enough.
  // Unavailable stores come last. The others, even if `VERY_SLOW`, are sorted by their region's distance. Within a
  // region, *unfit* stores come last, such as those that are bootstrapping or retired. Ties go to the best grade.
  const ranked = holders
    .filter(({ store }) => store === self.store || peers.isStoreServing(store, holders.length === 1))
    .map(({ store, distance }) => {
      const peer = store === self.store ? undefined : peers.bestNodeOfStore(store);
      const grade = peer ? peers.gradeOf(peer) : ownGrade;
      // Within a grade, a replica with a bad link in its region comes last, because its updates would wait for that link.
      const rank = grade + ((peer ?? peers.ownHealth).hasBadLinkInRegion ? 0.5 : 0);
      const isUnfit = peer ? !peer.isBootstrapped || peers.isRetired(peer) : !isFitHere(context);
      return { peer, grade, rank, distance, isUnfit: Number(isUnfit) };
    })
    .sort(
      (one, other) =>
        compareByGradeAndDistance(one, other, VERY_SLOW) || one.isUnfit - other.isUnfit || one.rank - other.rank,
    )
    .map(({ peer }) => peer);
  // `undefined` stands for this node's own store, at which the route ends.
  const here = ranked.indexOf(undefined);
  return { peers: (here < 0 ? ranked : ranked.slice(0, here)) as Peer[], endsAtLocalStore: here >= 0 };
}

/**
 * Whether this node's store is fit to decide keys: it is bootstrapped, is not stalled, and its last write succeeded.
 * An unresponsive database is not considered here, because `routeToDecider` includes that in the store's grade.
 */
function isFitHere({ bootstrap, status }: DeciderContext): boolean {
  return bootstrap.isBootstrapped() && status.isStoreFitToCoordinate;
}

function regionsByDistance({ catalog, peers, self }: DeciderContext, key: RecordKey): readonly RegionName[] {
  const replicas = preferenceList(catalog.replicas(key), self, (region) => peers.rttMs(region));
  return [...new Set(replicas.map(({ region }) => region))];
}
