// Finds the cheapest way to even out the stores' shares of a hash ring. The ring has one *token* per partition, and
// each token is owned by one store. Stores and tokens are identified by their indexes.

import { PARTITIONS } from './partition.ts';

/** The transfer of one ring token to the store with the index `to`. */
export interface TokenMove {
  readonly token: number;
  readonly to: number;
}

const ALL_TOKENS = Array.from({ length: PARTITIONS }, (_none, token) => token);
const NO_TOKEN = -1;

/**
 * The shortest-path search that balances a hash ring (token-allocation.ts). It finds the cheapest path from a *source*, a
 * store with too many tokens, to a store with too few. The path may lead through other stores, each of which receives one
 * token and gives up another: if A has too many and C too few, A may give one to B, and B a different one to C.
 * The cost of a move is the old owner's affinity (rendezvous hash score) to the token, minus the new owner's.
 *
 * The caller applies the moves of a path, and then requests the next path. Searching all paths again each time would
 * take seconds for 1,000 stores. So only *broken* paths are searched again: those on which a token has changed its
 * owner, or whose first store is no longer a source. The other paths are still the cheapest, because applying a
 * cheapest path never makes another path cheaper. (A single move can have a negative cost, but no cycle of moves does.)
 */
export class CheapestMoves {
  readonly #affinity: readonly Float64Array[];
  readonly #owner: Uint16Array;
  readonly #isSource: (store: number) => boolean;
  /** For each store, the cost of the cheapest path that brings it a token from a source. */
  readonly #distance: Float64Array;
  /** For each store, the token that it receives on its cheapest path. `NO_TOKEN` for a source. */
  readonly #arrivingToken: Int32Array;
  /** For each store, the previous store on its cheapest path: the owner of the token in `#arrivingToken`. */
  readonly #previousStore: Uint16Array;
  /**
   * For each token, the cost of taking it from its owner. That is the affinity (hash score) that the owner loses, plus the cost of the
   * cheapest path that brings the owner a replacement.
   */
  readonly #releaseCost = new Float64Array(PARTITIONS);

  /** `affinity[store][token]` is the store's affinity to the token, and `owner[token]` the store that has it now. */
  constructor(affinity: readonly Float64Array[], owner: Uint16Array, isSource: (store: number) => boolean) {
    this.#affinity = affinity;
    this.#owner = owner;
    this.#isSource = isSource;
    this.#distance = new Float64Array(affinity.length).fill(Infinity);
    this.#arrivingToken = new Int32Array(affinity.length).fill(NO_TOKEN);
    this.#previousStore = new Uint16Array(affinity.length);
  }

  /**
   * Returns the moves along the cheapest path to a store that passes `isEnd`, or none if there is no
   * such path. Ties go to the store with the lowest index.
   */
  next(isEnd: (store: number) => boolean): readonly TokenMove[] {
    this.#updateDistances();
    let end = -1;
    for (let store = 0; store < this.#distance.length; store++) {
      if (isEnd(store) && this.#distance[store]! < (end < 0 ? Infinity : this.#distance[end]!)) end = store;
    }
    return end < 0 ? [] : this.#movesTo(end);
  }

  #updateDistances(): void {
    const staleStores = this.#resetStale();
    this.#updateReleaseCosts(staleStores);
    let improvedStores = staleStores.filter((store) => this.#relax(store, ALL_TOKENS));
    while (improvedStores.length > 0) {
      const tokens = this.#updateReleaseCosts(improvedStores);
      improvedStores = staleStores.filter((store) => this.#relax(store, tokens));
    }
  }

  /** Recomputes `#releaseCost` for the tokens that these stores own, and returns those tokens. */
  #updateReleaseCosts(stores: readonly number[]): readonly number[] {
    const [owners, distance, releaseCost] = [this.#owner, this.#distance, this.#releaseCost];
    const isChanged = new Uint8Array(distance.length);
    for (const store of stores) isChanged[store] = 1;
    const tokens: number[] = [];
    for (let token = 0; token < PARTITIONS; token++) {
      const owner = owners[token]!;
      if (isChanged[owner] === 0) continue;
      releaseCost[token] = distance[owner]! + this.#affinity[owner]![token]!;
      tokens.push(token);
    }
    return tokens;
  }

  /** The relaxation step: updates the store's path if receiving one of `tokens` is cheaper. Returns whether it did. */
  #relax(store: number, tokens: readonly number[]): boolean {
    const [affinity, releaseCost] = [this.#affinity[store]!, this.#releaseCost];
    let distance = this.#distance[store]!;
    let arriving = NO_TOKEN;
    for (let at = 0; at < tokens.length; at++) {
      const token = tokens[at]!;
      const cost = releaseCost[token]! - affinity[token]!;
      if (cost >= distance) continue;
      distance = cost;
      arriving = token;
    }
    if (arriving === NO_TOKEN) return false;
    this.#distance[store] = distance;
    this.#arrivingToken[store] = arriving;
    this.#previousStore[store] = this.#owner[arriving]!;
    return true;
  }

  /** Resets the distance of every store whose cheapest path was broken by the last moves, and returns those stores. */
  #resetStale(): readonly number[] {
    const intactCache = new Int8Array(this.#distance.length);
    const staleStores: number[] = [];
    for (let store = 0; store < intactCache.length; store++)
      if (!this.#isPathIntact(store, intactCache)) staleStores.push(store);
    for (const store of staleStores) {
      this.#distance[store] = this.#isSource(store) ? 0 : Infinity;
      this.#arrivingToken[store] = NO_TOKEN;
    }
    return staleStores;
  }

  /** Whether the recorded path to a store is intact, and so costs the same. The cache has 1 for yes, -1 for no. */
  #isPathIntact(store: number, intactCache: Int8Array): boolean {
    if (intactCache[store] === 0) {
      const token = this.#arrivingToken[store]!;
      const from = this.#previousStore[store]!;
      const isIntact =
        token === NO_TOKEN
          ? this.#isPathStart(store)
          : this.#owner[token] === from && this.#isPathIntact(from, intactCache);
      intactCache[store] = isIntact ? 1 : -1;
    }
    return intactCache[store] === 1;
  }

  #isPathStart(store: number): boolean {
    return this.#distance[store] === 0 && this.#isSource(store);
  }

  /**
   * Returns the moves along a cheapest path to the store `end`. If several paths cost the same, all nodes must choose the same path,
   * in every release, or their rings would differ. The chosen path is the first that Bellman-Ford finds when each of its
   * rounds visits the stores in the order of their indexes.
   */
  #movesTo(end: number): readonly TokenMove[] {
    const arriving = this.#cheapestPathsTo(end);
    const stores = [...arriving.keys()].sort((one, other) => one - other);
    const paths = new Map<number, readonly TokenMove[]>(
      stores.filter((store) => this.#isPathStart(store)).map((store) => [store, []]),
    );
    while (!paths.has(end)) {
      for (const from of stores) {
        const path = paths.get(from);
        if (!path) continue;
        for (const to of stores) {
          const token = arriving.get(to)?.get(from);
          if (token !== undefined && !paths.has(to)) paths.set(to, [...path, { token, to }]);
        }
      }
    }
    return paths.get(end)!;
  }

  /**
   * Collects all paths to the store `end` that tie for the lowest cost. For each store on them, the result lists its possible predecessors,
   * each with the token that the predecessor would hand over. If several tokens cost the same, the lowest is listed.
   */
  #cheapestPathsTo(end: number): ReadonlyMap<number, ReadonlyMap<number, number>> {
    const paths = new Map<number, Map<number, number>>([[end, new Map()]]);
    for (const [store, arriving] of paths) {
      if (this.#isPathStart(store)) continue;
      const [affinity, releaseCost, distance] = [this.#affinity[store]!, this.#releaseCost, this.#distance[store]!];
      for (let token = 0; token < PARTITIONS; token++) {
        if (releaseCost[token]! - affinity[token]! !== distance) continue;
        const from = this.#owner[token]!;
        if (from === store || arriving.has(from)) continue;
        arriving.set(from, token);
        if (!paths.has(from)) paths.set(from, new Map());
      }
    }
    return paths;
  }
}
