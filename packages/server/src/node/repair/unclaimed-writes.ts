import { type StoreId, type StoreName, storeNameOf } from '@meridian/core/base/ids';
import { EMPTY_VECTOR, join, type VersionVector } from '@meridian/core/record/causality/version-vector';
import type { NodeContext } from '../store/context.ts';

type Dependencies = Pick<
  NodeContext,
  'appliedSequences' | 'bootstrap' | 'catalog' | 'incompleteStores' | 'oldCopies' | 'peers' | 'self' | 'store'
>;

/**
 * The writes of gone store ids that dead rows have, but that no store claims. Those rows can never be removed. An
 * offline change of an earlier release leaves them, because it resets the claims of all stores at once.
 * `ClaimsOfLostStores` claims them after a comparison with all stores.
 */
export class UnclaimedWrites {
  /** Those that this store's garbage collection has met in its last pass. */
  own: VersionVector = EMPTY_VECTOR;
  readonly #context: Dependencies;

  constructor(context: Dependencies) {
    this.#context = context;
  }

  record(writes: VersionVector): void {
    this.own = writes;
  }

  /** The claims that this store should make. Empty unless comparisons can reach every surviving write. */
  due(): VersionVector {
    const { appliedSequences, peers } = this.#context;
    const reported = [...peers.all()].flatMap((peer) =>
      peers.isLive(peer) ? [peer.unclaimedWrites, peer.claims] : [],
    );
    const due = [...reported.reduce(join, this.own)].filter(
      ([id, sequence]) => this.#isToBeClaimedHere(id) && appliedSequences.appliedSequenceOf(id) < sequence,
    );
    return due.length > 0 && this.#areAllStoresWhole() ? new Map(due) : EMPTY_VECTOR;
  }

  /**
   * The former ids of another store are left to that store, from which the others then adopt the claims. If they were
   * ahead of it, it would conclude that it has lost writes, and bootstrap again.
   */
  #isToBeClaimedHere(id: StoreId): boolean {
    const { peers, self, store } = this.#context;
    const name = storeNameOf(id);
    return name === self.store ? id !== store.id : peers.nodesOf(name).length === 0;
  }

  /** A retired store, or one with old copies, may yet hand over a write, which a claim would make the others drop. */
  #areAllStoresWhole(): boolean {
    const { bootstrap, catalog, incompleteStores, oldCopies, peers } = this.#context;
    const isWhole = (name: StoreName): boolean => {
      const peer = peers.bestNodeOfStore(name);
      if (!peer || !peers.isLive(peer)) return false;
      const isInSamePhase = peer.layoutProgress.epoch === catalog.layout.epoch;
      return peer.isBootstrapped && peer.isClean && isInSamePhase && !incompleteStores.has(peer.storeId);
    };
    const isOwnWhole = bootstrap.isBootstrapped() && oldCopies.isClean && !incompleteStores.includesThisStore;
    return isOwnWhole && !catalog.layout.isChanging && peers.otherStores().every(([name]) => isWhole(name));
  }
}
