// Decides which store owns each token of a region's hash ring. There is one token (virtual node) per partition. A
// store's *share* is the number of tokens that matches its capacity.

import type { Coroutine } from '../../base/coroutine.ts';
import type { StoreName } from '../../base/ids.ts';
import { computeAffinities } from './affinity.ts';
import { CheapestMoves } from './cheapest-moves.ts';
import type { LayoutStore } from './layout.ts';
import { type Hash64, PARTITIONS } from './partition.ts';
import { nextTokenCounts, tokenBounds } from './token-counts.ts';

/**
 * Assigns the token of each partition to a store, as an index into `stores`. The caller must sort the stores, so that the result depends
 * only on their names and capacities. See docs/internals/placement.md.
 *
 * 1. Rendezvous hashing gives each partition to the store with the highest score for it, its *affinity*. This moves few tokens when stores
 *    change, but leaves the stores 5 to 10% off their shares.
 * 2. Tokens are moved until each store is within 5% of its share, or within one token (`tokenBounds`). The moves that
 *    lose the least affinity are chosen, because the closer the result is to step 1, the less it changes when a store
 *    is added or removed. This is a minimum-cost flow, found by successive shortest paths.
 */
export function* allocateTokens(stores: readonly LayoutStore[], hash: Hash64): Coroutine<Uint16Array> {
  const allocation = new Allocation(yield* computeAffinities(stores, hash));
  const bounds = tokenBounds(stores);
  // First bring every store down to its maximum token count, and then every store up to its minimum.
  yield* allocation.shiftTowards(bounds.map(({ most }) => most));
  yield* allocation.shiftTowards(bounds.map(({ least }) => least));
  return allocation.owner;
}

/**
 * A bonus that keeps tokens with their current owners when a ring changes. It is added to the owner's
 * rendezvous-hashing score for each of its tokens. It outweighs the scores of any chain of moves, so a
 * token moves only to restore the balance, never just for a higher score.
 */
const KEEP_BONUS = 2 ** 42;

/**
 * Reassigns the tokens of a hash ring after its stores have changed. The result is as
 * balanced as a new ring, and as few tokens as possible move. Pseudo-random scores decide which tokens move, so that neighbouring tokens
 * keep belonging to different stores.
 */
export function* reallocateTokens(
  stores: readonly LayoutStore[],
  oldTokensByStore: ReadonlyMap<StoreName, readonly number[]>,
  hash: Hash64,
): Coroutine<Uint16Array> {
  const affinities = yield* computeAffinities(stores, hash);
  const oldTokens = stores.map(({ name }) => oldTokensByStore.get(name));
  oldTokens.forEach((tokens, store) => {
    for (const token of tokens ?? []) affinities[store]![token]! += KEEP_BONUS;
  });
  const allocation = new Allocation(affinities);
  // `nextTokenCounts` gives each new store its share, and keeps the others as close to their counts as balance allows.
  const currentCounts = oldTokens.map((tokens) => tokens?.length);
  yield* allocation.shiftTowards(nextTokenCounts(stores, currentCounts));
  return allocation.owner;
}

class Allocation {
  /** For each token, the index of the store that owns it. */
  readonly owner = new Uint16Array(PARTITIONS);
  readonly #tokenCounts: Int32Array;
  readonly #affinity: readonly Float64Array[];

  constructor(affinity: readonly Float64Array[]) {
    this.#affinity = affinity;
    this.#tokenCounts = new Int32Array(affinity.length);
    this.#assignToHighestAffinity();
  }

  /**
   * Moves tokens from stores that have more than their entry in `counts` to stores that have fewer, always along the cheapest
   * path, until one of the two groups is empty.
   */
  *shiftTowards(counts: readonly number[]): Coroutine<void> {
    const cheapest = new CheapestMoves(
      this.#affinity,
      this.owner,
      (store) => this.#tokenCounts[store]! > counts[store]!,
    );
    for (;;) {
      const moves = cheapest.next((store) => this.#tokenCounts[store]! < counts[store]!);
      if (moves.length === 0) return;
      for (const { token, to } of moves) {
        this.#tokenCounts[this.owner[token]!]! -= 1;
        this.#tokenCounts[to]! += 1;
        this.owner[token] = to;
      }
      yield;
    }
  }

  #assignToHighestAffinity(): void {
    const highest = new Float64Array(PARTITIONS).fill(-Infinity);
    this.#affinity.forEach((affinity, store) => {
      for (let token = 0; token < PARTITIONS; token++) {
        if (affinity[token]! <= highest[token]!) continue;
        highest[token] = affinity[token]!;
        this.owner[token] = store;
      }
    });
    for (const store of this.owner) this.#tokenCounts[store]! += 1;
  }
}
