// A region's hash ring depends on the order in which stores joined and left, because each change moves as few tokens
// (ring positions) as possible. This file computes the ring from that history. In a layout, a store's `joined` and
// `left` are layout versions, and `joined` defaults to 1.

import type { Coroutine } from '../../base/coroutine.ts';
import { type LayoutRegion, type LayoutStore, storeHistoryOf } from './layout.ts';
import type { Hash64 } from './partition.ts';
import { buildRing, changeRing, type Ring } from './ring.ts';

/**
 * Computes a region's hash ring by replaying its store history: builds the ring for the initial
 * stores, then applies each layout version that added or removed stores. All nodes with the same
 * layout therefore compute the same ring. See docs/internals/placement.md.
 * No store may be listed twice for the same version. A capacity change is recorded as a removal and an addition in
 * the same version, and the store keeps as many of its tokens as its new capacity allows.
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
 * Derives a region's next hash ring from its current `ring`, which belongs to `before`. `after` may be at most one layout
 * version later. The result equals `replayRing(after, hash)`, without the cost of replaying the store history.
 */
export function* deriveNextRing(ring: Ring, before: LayoutRegion, after: LayoutRegion, hash: Hash64): Coroutine<Ring> {
  const isSame = JSON.stringify(storeHistoryOf(before)) === JSON.stringify(storeHistoryOf(after));
  return isSame ? ring : yield* changeRing(ring, after.stores, hash);
}
