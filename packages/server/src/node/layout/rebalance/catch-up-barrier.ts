import type { Sequence, StoreId } from '@meridian/core/base/ids';
import type { Peer } from '../../cluster/peer.ts';
import type { NodeContext } from '../../store/context.ts';

type Dependencies = Pick<NodeContext, 'appliedSequences' | 'bootstrap' | 'catalog' | 'peers'>;

/**
 * A barrier in a layout change: detects when this store has merged all writes that the other stores had when they reached a
 * phase. Every write that was acknowledged under the rules of the previous phase is then in this store too.
 */
export class CatchUpBarrier {
  readonly #context: Dependencies;
  /** The number of the layout phase for which `#goal` was computed. */
  #epoch = 0;
  /**
   * For each other store, a sequence that it reported after it had entered the phase `#epoch`, which covers all its writes of earlier
   * phases. This store is caught up once it has merged each store's writes up to that sequence.
   */
  #goal = new Map<StoreId, Sequence>();

  constructor(context: Dependencies) {
    this.#context = context;
  }

  isCaughtUpSince(epoch: number): boolean {
    const { bootstrap, appliedSequences } = this.#context;
    if (!bootstrap.isBootstrapped()) return false;
    // Compute the goal again if a store has a new id, because no stream will ever reach the sequence of its old id.
    const isOutdated = [...this.#goal.keys()].some(
      (id) => !this.#liveNodesOfOtherStores().some(([peer]) => peer?.storeId === id),
    );
    if (this.#epoch !== epoch || isOutdated) {
      const goal = this.#computeGoal(epoch);
      if (!goal) return false;
      this.#goal = goal;
      this.#epoch = epoch;
    }
    return [...this.#goal].every(([id, sequence]) => appliedSequences.appliedSequenceOf(id) >= sequence);
  }

  /** The live nodes of each other store, except for retired stores (those declared lost). */
  #liveNodesOfOtherStores(): readonly (readonly Peer[])[] {
    const { peers, catalog } = this.#context;
    return peers
      .otherStores()
      .filter(([name]) => !catalog.layout.isRetiredAndAway(name))
      .map(([, nodes]) => nodes.filter((peer) => peers.isLive(peer)));
  }

  /** The current sequence of each other store. `undefined` until all of them have entered the layout phase with the number `epoch`. */
  #computeGoal(epoch: number): Map<StoreId, Sequence> | undefined {
    const goal = new Map<StoreId, Sequence>();
    for (const nodes of this.#liveNodesOfOtherStores()) {
      const nodesInPhase = nodes.filter(
        ({ layoutProgress, storeId }) => layoutProgress.epoch >= epoch && storeId !== undefined,
      );
      if (nodesInPhase.length === 0) return undefined;
      for (const { storeId, sequence } of nodesInPhase) {
        const id = storeId as StoreId;
        goal.set(id, Math.max(sequence, goal.get(id) ?? 0) as Sequence);
      }
    }
    return goal;
  }
}
