// Orders the partitions and labels the stores in the console's drawing of a hash ring.

import type { RegionRings } from '@meridian/client/api/types';

type Store = Pick<RegionRings['regions'][number]['stores'][number], 'owned' | 'arriving' | 'leaving'>;

/**
 * Assigns each partition a position in the drawing of a region's hash ring. In the real order, the first replica
 * changes hundreds of times around the ring, which would be unreadable. So the partitions of which a store is the
 * first replica (`owned`) are drawn together. Within each such group, those that a layout change is moving (`arriving`,
 * `leaving`) come last. Partitions without a replica in the region come after all others.
 */
export function groupedPositions(stores: readonly Store[]): (partition: number) => number {
  const moving = new Set(stores.flatMap(({ arriving, leaving }) => [...arriving, ...leaving]));
  const owned = stores.flatMap((store) =>
    store.owned.toSorted((one, other) => Number(moving.has(one)) - Number(moving.has(other))),
  );
  const positions = new Map([...new Set([...owned, ...moving])].map((partition, at) => [partition, at]));
  return (partition) => positions.get(partition) ?? positions.size;
}

/**
 * A label of at most two characters for each store's arc: the number at the end of the store's name,
 * if these are all distinct, or else its position in the list.
 */
export function shortStoreLabels(names: readonly string[]): readonly string[] {
  const numbers = names.map((name) => /(?<!\d)\d{1,2}$/.exec(name)?.[0] ?? '');
  // A name without a number gives ''. Adding '' to the set makes such a name count as a duplicate.
  const areDistinct = new Set([...numbers, '']).size > names.length;
  return areDistinct ? numbers : names.map((_name, at) => String(at + 1));
}
