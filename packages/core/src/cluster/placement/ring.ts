// Builds and updates a region's hash ring, and chooses a partition's replicas on it. Building returns a `Coroutine`: a
// generator that yields between steps, so that the caller can interleave other work.

import type { Coroutine } from '../../base/coroutine.ts';
import { compareKeys, type StoreName } from '../../base/ids.ts';
import type { LayoutStore } from './layout.ts';
import { type Hash64, PARTITIONS, type Partition } from './partition.ts';
import { allocateTokens, reallocateTokens } from './token-allocation.ts';

/**
 * The consistent-hash ring of one region. Each partition has one token (virtual node), which belongs
 * to a store. A store's token count is proportional to its capacity.
 */
export interface Ring {
  /** The stores on the ring, sorted by name. */
  readonly stores: readonly StoreName[];
  /** The owner of each partition's token, which is the partition's first replica. Empty if there are no stores. */
  readonly tokens: readonly StoreName[];
}

/**
 * Builds a ring from the names and capacities of its stores. Their order does not matter, so all nodes with the same
 * layout compute the same ring. The tokens of each store are within 5% of its capacity share, or within one token.
 */
export function buildRing(stores: readonly LayoutStore[], hash: Hash64): Coroutine<Ring> {
  return ringFromAllocation(stores, (byName) => allocateTokens(byName, hash));
}

/**
 * Updates a ring after stores were added, removed or resized. The result is as balanced as a new ring,
 * and as few tokens as possible move: a new store takes its share from the others, and a removed
 * store's tokens are redistributed. The order of stores does not matter.
 */
export function changeRing(before: Ring, stores: readonly LayoutStore[], hash: Hash64): Coroutine<Ring> {
  if (before.stores.length === 0) return buildRing(stores, hash);
  const tokens = new Map(before.stores.map((store): [StoreName, number[]] => [store, []]));
  before.tokens.forEach((store, token) => {
    tokens.get(store)?.push(token);
  });
  return ringFromAllocation(stores, (byName) => reallocateTokens(byName, tokens, hash));
}

function* ringFromAllocation(
  stores: readonly LayoutStore[],
  allocate: (byName: readonly LayoutStore[]) => Coroutine<Uint16Array>,
): Coroutine<Ring> {
  if (stores.length === 0) return { stores: [], tokens: [] };
  const byName = stores.toSorted((left, right) => compareKeys(left.name, right.name));
  const names = byName.map((store) => store.name);
  return { stores: names, tokens: Array.from(yield* allocate(byName), (owner) => names[owner]!) };
}

/** The first `count` distinct stores clockwise from the partition, or all stores if there are fewer. */
export function chooseReplicas(ring: Ring, partition: Partition, count: number): readonly StoreName[] {
  const wantedCount = Math.min(count, ring.stores.length);
  const chosenStores = new Set<StoreName>();
  for (let step = 0; step < PARTITIONS && chosenStores.size < wantedCount; step++) {
    chosenStores.add(ring.tokens[(partition + step) % PARTITIONS]!);
  }
  // A store with a tiny capacity may have no token. Such stores come last, if more replicas are needed.
  for (const store of ring.stores) if (chosenStores.size < wantedCount) chosenStores.add(store);
  return [...chosenStores];
}

/**
 * Like `chooseReplicas`, but takes the first store of each zone before the second store of any. If the clockwise order
 * is a1, a2, b1 in the zones a and b, two replicas go to a1 and b1. A store without a zone counts as a zone of its own.
 */
export function chooseReplicasAcrossZones(
  ring: Ring,
  partition: Partition,
  count: number,
  zoneOf: (store: StoreName) => string | undefined,
): readonly StoreName[] {
  if (count <= 1) return chooseReplicas(ring, partition, count);
  const counts = new Map<string | undefined, number>();
  const ranked = chooseReplicas(ring, partition, ring.stores.length).map((store) => {
    const zone = zoneOf(store);
    const rank = zone === undefined ? 0 : (counts.get(zone) ?? 0);
    counts.set(zone, rank + 1);
    return { store, rank };
  });
  return ranked
    .sort((one, other) => one.rank - other.rank)
    .slice(0, count)
    .map(({ store }) => store);
}
