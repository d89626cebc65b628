import type { StoreName } from '@meridian/core/base/ids';
import type { LayoutDefinition } from '@meridian/core/cluster/definitions/layout-definition';
import type { Definition } from '@meridian/core/cluster/definitions/namespace-definition';

/**
 * Whether a restore can get every key of a namespace without the backups of `lackingStores`. An eventual key needs one
 * of its replicas. The latest value of a strong key is only on a majority of its replicas, so fewer than a majority may
 * be lacking. Without the layout, it is unknown which stores hold the same keys, so none may be lacking.
 */
export function hasEveryKey(
  { mode, placement }: Pick<Definition, 'mode' | 'placement'>,
  layout: Pick<LayoutDefinition, 'regions'> | undefined,
  lackingStores: ReadonlySet<StoreName>,
): boolean {
  if (!layout) return lackingStores.size === 0;
  let [replicas, lackingReplicas] = [0, 0];
  for (const { name, stores } of layout.regions) {
    const regionReplicas = Math.min(stores.length, placement === 'all' ? 1 : (placement[name] ?? 0));
    replicas += regionReplicas;
    lackingReplicas += Math.min(regionReplicas, stores.filter((store) => lackingStores.has(store.name)).length);
  }
  return lackingReplicas === 0 || lackingReplicas < (mode === 'strong' ? Math.floor(replicas / 2) + 1 : replicas);
}

export function storeNamesInLayout(layout: LayoutDefinition | undefined): readonly StoreName[] {
  return layout?.regions.flatMap(({ stores }) => stores.map(({ name }) => name)) ?? [];
}
