import type { StoreName } from '@meridian/core/base/ids';
import type { LayoutDefinition } from '@meridian/core/cluster/definitions/layout-definition';
import type { Definition } from '@meridian/core/cluster/definitions/namespace-definition';

/**
 * Whether every key of a namespace is in a store that is not among `lacking`. The latest value of a
 * strong key is only on a majority of its replicas, so fewer than a majority may be lacking. Without
 * the layout, it is unknown which stores hold the same keys.
 */
export function hasEveryKey(
  { mode, placement }: Pick<Definition, 'mode' | 'placement'>,
  layout: Pick<LayoutDefinition, 'regions'> | undefined,
  lacking: ReadonlySet<StoreName>,
): boolean {
  if (!layout) return lacking.size === 0;
  let [replicas, lost] = [0, 0];
  for (const { name, stores } of layout.regions) {
    const here = Math.min(stores.length, placement === 'all' ? 1 : (placement[name] ?? 0));
    replicas += here;
    lost += Math.min(here, stores.filter((store) => lacking.has(store.name)).length);
  }
  return lost === 0 || lost < (mode === 'strong' ? Math.floor(replicas / 2) + 1 : replicas);
}

export function storesOf(layout: LayoutDefinition | undefined): readonly StoreName[] {
  return layout?.regions.flatMap(({ stores }) => stores.map(({ name }) => name)) ?? [];
}
