import type { Coroutine } from '../../base/coroutine.ts';
import { historyOf, type LayoutRegion, type LayoutStore } from './layout.ts';
import type { Hash64 } from './partition.ts';
import { buildRing, changeRing, type Ring } from './ring.ts';

/**
 * Computes the hash ring of a region by replaying the changes of its stores: it builds the ring for the first stores, then applies each
 * layout version that added or removed stores. So all nodes with the same layout compute the same ring. See docs/internals/placement.md.
 *
 * No store may be listed twice for the same version. A change of capacity is recorded as a removal and an addition in the same version, and
 * such a store keeps as many of its tokens as its new capacity allows.
 */
export function* replayRing({ stores, formerStores = [] }: LayoutRegion, hash: Hash64): Coroutine<Ring> {
  const storesAt = (version: number): LayoutStore[] =>
    [...stores, ...formerStores.filter(({ left }) => version < left)].filter(({ joined = 1 }) => joined <= version);
  const joinedAt = [...stores, ...formerStores].map(({ joined = 1 }) => joined);
  const versions = new Set([...joinedAt, ...formerStores.map(({ left }) => left)]);
  let ring = yield* buildRing([], hash);
  for (const version of [...versions].sort((one, other) => one - other))
    ring = yield* changeRing(ring, storesAt(version), hash);
  return ring;
}

/**
 * Derives a region's next hash ring from its present one, `ring`, which belongs to `before`. `after` may be at most one layout version
 * later. The result equals `replayRing(after, hash)`, but past changes of the stores need not be replayed.
 */
export function* continueRing(ring: Ring, before: LayoutRegion, after: LayoutRegion, hash: Hash64): Coroutine<Ring> {
  const isSame = JSON.stringify(historyOf(before)) === JSON.stringify(historyOf(after));
  return isSame ? ring : yield* changeRing(ring, after.stores, hash);
}
