import { MeridianError } from '@meridian/core/base/errors';
import { type NamespaceId, type StoreName, storeNameOf } from '@meridian/core/base/ids';
import { LAYOUT_NAME } from '@meridian/core/cluster/definitions/layout-definition';
import { areMajorityOf } from '@meridian/core/cluster/definitions/loss';
import { CATALOG_NAMESPACE, definitionKey } from '@meridian/core/cluster/definitions/namespace-definition';
import type { Replica } from '@meridian/core/cluster/placement/by-distance';
import { ALL_PARTITIONS } from '@meridian/core/cluster/placement/partition';
import type { Peer } from '../cluster/peer.ts';
import { isDoneWithin } from '../runtime/timing.ts';
import type { ClusterView, NodeContext } from '../store/context.ts';
import { lacksFormerData } from '../store/readiness.ts';

type Dependencies = ClusterView & Pick<NodeContext, 'bootstrap' | 'clock' | 'losses' | 'lostKeys'>;

/** Enough for two pings and their answers over a slow link. */
const FRESH_PINGS_MS_MAX = 10_000;

/**
 * Finds out whether this store has lost its data together with a majority. Call it when a bootstrap has read its peers, and before it takes
 * over their claims. Of several such stores, the first to get here sees that the others are still empty, and they hear of the loss from it.
 * @throws if it cannot tell yet, or cannot write; the bootstrap must then try again
 */
export async function noteLostMajority(context: Dependencies): Promise<void> {
  const { peers, losses, bootstrap } = context;
  if (!lacksFormerData(context)) return losses.save();
  if (!bootstrap.isNeverBootstrapped || hadAnotherDisk(context) || (await haveVotedBefore(context))) {
    const unheard = [...peers.all()].find((peer) => peers.isLive(peer) && peer.layout === undefined);
    if (unheard) throw notKnownYet();
    const stores = emptyStores(context);
    const namespaces = namespacesDecidedBy(context, stores);
    if (namespaces.length > 0) await losses.add(stores, namespaces);
  }
  await losses.save();
}

function emptyPeers({ peers }: Dependencies): readonly Peer[] {
  return peers
    .otherStores()
    .flatMap(([name]) => peers.ofStore(name) ?? [])
    .filter((peer) => peer.lacksFormerData && !peer.isFilled);
}

function emptyStores(context: Dependencies): readonly StoreName[] {
  return [context.self.store, ...emptyPeers(context).map(({ storeName }) => storeName)];
}

/**
 * Whether the layout cannot have been agreed without one of the empty stores. This finds a loss even if the survivors have forgotten their
 * claims, because they were bootstrapped again. It takes fresh pings, for the stores of a new cluster may have been filled a moment ago.
 */
async function haveVotedBefore(context: Dependencies): Promise<boolean> {
  const { catalog, clock } = context;
  const agreed = catalog.layout.latest?.regions.flatMap(({ stores }) => stores.map(({ name }) => name)) ?? [];
  const areMost = (): boolean =>
    2 * emptyStores(context).filter((name) => agreed.includes(name)).length > agreed.length;
  if (!areMost()) return false;
  const sinceMs = clock.monotonicMs();
  const areFresh = (): boolean => emptyPeers(context).every(({ reportedAtMs }) => reportedAtMs > sinceMs);
  if (!(await isDoneWithin(clock, FRESH_PINGS_MS_MAX, areFresh))) throw notKnownYet();
  return areMost();
}

function notKnownYet(): MeridianError {
  return new MeridianError('REPLICA_UNAVAILABLE', 'Some stores have not said yet whether they have lost their data.');
}

/** Tells a replaced disk from the first one of a store. A disk has positions for the ids that it has had itself. */
function hadAnotherDisk({ peers, self, store }: Dependencies): boolean {
  const ids = [...peers.all()].flatMap(({ applied }) => [...applied.keys()]);
  return ids.some((id) => storeNameOf(id) === self.store && id !== store.id && !store.positions.has(id));
}

/** The namespaces in which these stores alone could acknowledge writes of some of this store's keys. */
function namespacesDecidedBy(
  { catalog, self, bootstrap }: Dependencies,
  stores: readonly StoreName[],
): readonly NamespaceId[] {
  const isLost = (deciding: readonly Replica[]): boolean => {
    // While two layouts decide together, only the old replicas are sure to have the earlier writes.
    const replicas = catalog.quorum(deciding).layouts?.[0] ?? deciding;
    // A damaged store knows which of the keys without another replica it has lost: see `LostKeys`.
    if (replicas.length === 1 && !bootstrap.isNeverBootstrapped) return false;
    return replicas.some(({ store }) => store === self.store) && areMajorityOf(stores, replicas);
  };
  const lost = catalog
    .held()
    .filter((namespace) => ALL_PARTITIONS.some((partition) => isLost(catalog.replicasAt(namespace, partition))));
  const ids = lost.map(({ id }) => id);
  return isLost(catalog.replicas(definitionKey(LAYOUT_NAME))) ? [CATALOG_NAMESPACE, ...ids] : ids;
}
