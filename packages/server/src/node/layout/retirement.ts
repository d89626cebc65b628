import { invalidBody, MeridianError } from '@meridian/core/base/errors';
import { type NodeName, type StoreId, type StoreName, storeNameOf } from '@meridian/core/base/ids';
import { type LayoutDefinition, withStoreRetired } from '@meridian/core/cluster/definitions/layout-definition';
import type { RequestOptions } from '../service/request.ts';
import { namespacesLostWith } from '../store/catalog/only-replicas.ts';
import type { NodeContext } from '../store/context.ts';
import type { Strong } from '../strong/strong.ts';
import type { LayoutAgreement } from './layout-agreement.ts';

type Dependencies = Pick<NodeContext, 'appliedSequences' | 'catalog' | 'clusterClock' | 'peers' | 'placement' | 'self'>;

/**
 * Advice for error messages: replace the lost store with an empty one. Unlike a retirement, a replacement needs no
 * majority, and reports the loss of keys that had no other replica.
 */
const REPLACE_FIRST =
  'If its data is lost, start its node with an empty store, and run "meridian layout accept-loss" if "meridian status" then reports a loss. The other stores keep their keys. Afterwards, "meridian layout apply" can remove the store.';

/**
 * Retires a store that is permanently lost, so that the other stores remove tombstones without waiting for it.
 * The other stores do not raise their claims (watermarks) about the retired store's writes, because it may still come
 * back (`ReturnedStore`) with writes that none of them has merged.
 *
 * When this resolves, all connected nodes know of the retirement.
 * @throws INVALID_BODY for an unknown store; LAYOUT_CONFLICT if the store is up, or has the only replica of some keys,
 * QUORUM_UNAVAILABLE, OUTCOME_UNKNOWN
 */
export async function retireStore(
  context: Dependencies,
  agreement: LayoutAgreement,
  knownStores: Strong['knownStores'],
  requestedName: string,
  options: RequestOptions,
): Promise<LayoutDefinition> {
  const { placement, clusterClock, catalog } = context;
  const stores = placement.allStores().map(({ name }) => name);
  const store = stores.find((name) => name === requestedName);
  if (store === undefined)
    throw invalidBody(`The layout has no store "${requestedName}". Its stores are ${stores.join(', ')}.`);
  const agreed = await agreement.ensureAgreedLayout(options);
  rejectLive(context, store);
  rejectOnlyHolder(context, store);
  const changing = agreement.change(options, (currentLayout = agreed) => {
    // `returnedAs` is set if the store came back after that retirement. It can then be retired again.
    const isAlreadyRetired = currentLayout.retired.some(
      (entry) => entry.store === store && entry.returnedAs === undefined,
    );
    return isAlreadyRetired
      ? undefined
      : withStoreRetired(currentLayout, store, knownIdsOf(context, knownStores, store), clusterClock.wallMs());
  });
  return (await changing.catch((error: unknown) => rejectWithAdvice(error, store))) ?? catalog.layout.latest ?? agreed;
}

/**
 * Rethrows the error. For QUORUM_UNAVAILABLE it replaces the usual advice to retry later, which does not help if no
 * majority is possible without the lost store.
 */
function rejectWithAdvice(error: unknown, store: StoreName): never {
  if (!(error instanceof MeridianError) || error.code !== 'QUORUM_UNAVAILABLE') throw error;
  throw new MeridianError(
    error.code,
    `Retiring ${store} needs a majority of the voting stores, and too few responded. Start each store that is down. ${REPLACE_FIRST}`,
    error.figures,
  );
}

function rejectLive(context: Dependencies, store: StoreName): void {
  const witnesses = reachedBy(context, store);
  if (witnesses.length === 0) return;
  throw new MeridianError(
    'LAYOUT_CONFLICT',
    `The store ${store} is up: ${witnesses.join(', ')} can reach it. Only a store that is lost can be retired.`,
    { store, reachedBy: witnesses },
  );
}

/**
 * Returns live nodes that can reach the store. It also checks which stores the peers report as `unreachable`, because
 * this node may be the only one that is cut off from the store.
 */
function reachedBy({ self, peers }: Dependencies, store: StoreName): readonly NodeName[] {
  if (store === self.store || peers.isStoreLive(store)) return [self.node];
  const livePeers = [...peers.all()].filter((peer) => peer.storeName !== store && peers.isLive(peer));
  return livePeers.filter(({ layout }) => !layout?.unreachable.includes(store)).map(({ node }) => node);
}

function rejectOnlyHolder({ catalog }: Dependencies, store: StoreName): void {
  const namespaces = namespacesLostWith(catalog, store);
  if (namespaces.length > 0)
    throw new MeridianError(
      'LAYOUT_CONFLICT',
      `The store ${store} has the only replica of keys in ${namespaces.join(', ')}. Start it again. ${REPLACE_FIRST}`,
      { store, namespaces },
    );
  // `after`: repeat the check for the new replicas, if a layout change is running.
  const namespacesLostAfterChange = namespacesLostWith(catalog, store, 'after');
  if (namespacesLostAfterChange.length > 0)
    throw new MeridianError(
      'LAYOUT_CONFLICT',
      `The layout is changing, and ${store} would have the only replica of keys in ${namespacesLostAfterChange.join(', ')}. Start it again, or cancel the change first.`,
      { store, namespaces: namespacesLostAfterChange },
    );
}

/** All ids that the store is known to have had: the one in `knownStores`, and those in any node's claims. */
function knownIdsOf(
  { peers, appliedSequences }: Dependencies,
  knownStores: Strong['knownStores'],
  store: StoreName,
): ReadonlySet<StoreId> {
  const recordedId = knownStores.idOf(store);
  const ids = new Set<StoreId>(recordedId === undefined ? [] : [recordedId]);
  for (const claims of [appliedSequences.claims(), ...[...peers.all()].map(({ claims: applied }) => applied)])
    for (const id of claims.keys()) if (storeNameOf(id) === store) ids.add(id);
  return ids;
}
