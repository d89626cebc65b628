import type { StoreName } from '../../base/ids.ts';

/** All sets that can be made of these stores, the empty one included. */
export function subsetsOf(stores: readonly StoreName[]): readonly ReadonlySet<StoreName>[] {
  return Array.from({ length: 2 ** stores.length }, (_none, bits) => {
    return new Set(stores.filter((_store, at) => (bits & (1 << at)) !== 0));
  });
}
