import { type StoreName, storeNameOf } from '@meridian/core/base/ids';
import type { Replica } from '@meridian/core/cluster/placement/by-distance';
import type { NodeContext } from '../context.ts';

export type LackingStoresContext = Pick<NodeContext, 'bootstrap' | 'incompleteStores' | 'peers' | 'self' | 'store'>;

/**
 * The stores that *lack rows*: those that are incomplete, and those whose refill has not finished. A refill begins with
 * a new id, which is not listed as incomplete, so a store that is bootstrapping is matched by its name.
 */
export function storesLackingRows(context: LackingStoresContext): readonly StoreName[] {
  const { incompleteStores } = context;
  const names = new Set(incompleteStores.ids().map(storeNameOf));
  return [...names].filter((name) => {
    const store = stateOf(context, name);
    return store?.storeId !== undefined && (incompleteStores.has(store.storeId) || !store.isBootstrapped);
  });
}

/** Whether a key that this store does not have is known not to exist. `lacking` is the result of `storesLackingRows`. */
export function isWhole(context: LackingStoresContext, lacking: readonly StoreName[], name: StoreName): boolean {
  return !lacking.includes(name) && stateOf(context, name)?.isBootstrapped === true;
}

/**
 * Whether reads and watches should prefer the other replicas to those that lack rows. If most replicas are said to
 * lack rows, it is more likely that their accuser got old rows back, and its deleted keys must not spread.
 */
export function mayTrustOtherReplicas(replicas: readonly Replica[], lacking: readonly StoreName[]): boolean {
  return 2 * replicas.filter(({ store }) => lacking.includes(store)).length <= replicas.length;
}

/** A phrase for operators that names these stores, and the command that repairs the first. Refills run one at a time. */
export function refillAdvice(stores: readonly StoreName[]): string {
  return `${stores.join(', ')} ${stores.length === 1 ? 'has' : 'have'} lost rows; copy them back with: meridian layout refill ${stores[0]}`;
}

function stateOf({ bootstrap, peers, self, store }: LackingStoresContext, name: StoreName) {
  return name === self.store
    ? { storeId: store.id, isBootstrapped: bootstrap.isBootstrapped() }
    : peers.bestNodeOfStore(name);
}
