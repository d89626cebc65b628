import type { RegionRings } from '@meridian/client/types';

type Store = Pick<RegionRings['regions'][number]['stores'][number], 'owned' | 'arriving' | 'leaving'>;

/**
 * Assigns each partition a display position, so that partitions with the same first replica are adjacent,
 * with the moving ones last. In their real order, consistent hashing alternates between the stores hundreds
 * of times. Partitions without a replica in the region come after all others.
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
export function labelsOf(names: readonly string[]): readonly string[] {
  const numbers = names.map((name) => /(?<!\d)\d{1,2}$/.exec(name)?.[0] ?? '');
  const areDistinct = new Set([...numbers, '']).size > names.length;
  return areDistinct ? numbers : names.map((_name, at) => String(at + 1));
}
