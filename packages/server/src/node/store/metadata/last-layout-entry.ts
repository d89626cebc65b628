import type { LayoutRegion } from '@meridian/core/cluster/placement/layout';
import type { Store } from '../../../ports/store.ts';

/**
 * The metadata entry with the regions, stores and nodes of the node's last start, as JSON. It has the addresses of
 * stores that an edited cluster file omits, and the layout of a new cluster that has rows, but no agreement yet.
 */
export const LAST_LAYOUT_ENTRY = 'last-layout';

export function readLastLayout(store: Pick<Store, 'metadataEntry'>): readonly LayoutRegion[] | undefined {
  const entry = store.metadataEntry(LAST_LAYOUT_ENTRY);
  return entry ? (JSON.parse(entry) as readonly LayoutRegion[]) : undefined;
}

export async function recordLastLayout(store: Store, regions: readonly LayoutRegion[]): Promise<void> {
  const entry = JSON.stringify(regions);
  if (store.metadataEntry(LAST_LAYOUT_ENTRY) !== entry) await store.setMetadataEntry(LAST_LAYOUT_ENTRY, entry);
}
