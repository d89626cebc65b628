import type { Sequence, StoreId } from '@meridian/core/ids';
import type { Peer } from '../cluster/peer.ts';
import type { NodeContext } from '../context.ts';

/**
 * Knows when this store has merged everything that the others had when they reached a phase. What was acknowledged under the rules of the
 * phase before is then here too.
 */
export class CaughtUp {
  readonly #context: NodeContext;
  #epoch = 0;
  /** For each other store, its sequence at a time when it had reached the epoch. */
  #goal = new Map<StoreId, Sequence>();

  constructor(context: NodeContext) {
    this.#context = context;
  }

  isSince(epoch: number): boolean {
    const { filling, coverage } = this.#context;
    if (!filling.isFilled()) return false;
    // A store that has got a new id since will not send what it had under the old one.
    const isOutdated = [...this.#goal.keys()].some((id) => !this.#others().some(([peer]) => peer?.storeId === id));
    if (this.#epoch !== epoch || isOutdated) {
      const goal = this.#goalOf(epoch);
      if (!goal) return false;
      this.#goal = goal;
      this.#epoch = epoch;
    }
    return [...this.#goal].every(([id, sequence]) => coverage.appliedOf(id) >= sequence);
  }

  /** The live nodes of each other store, except for retired ones. */
  #others(): readonly (readonly Peer[])[] {
    const { peers, catalog } = this.#context;
    return [...peers.otherStores()]
      .filter(([name]) => !catalog.layout.isWithout(name))
      .map(([, nodes]) => nodes.filter((peer) => peers.isLive(peer)));
  }

  /** `undefined` while a store has not reached the epoch. */
  #goalOf(epoch: number): Map<StoreId, Sequence> | undefined {
    const goal = new Map<StoreId, Sequence>();
    for (const nodes of this.#others()) {
      const reached = nodes.filter(({ progress, storeId }) => progress.epoch >= epoch && storeId !== undefined);
      if (reached.length === 0) return undefined;
      for (const { storeId, sequence } of reached) {
        const id = storeId as StoreId;
        goal.set(id, Math.max(sequence, goal.get(id) ?? 0) as Sequence);
      }
    }
    return goal;
  }
}
