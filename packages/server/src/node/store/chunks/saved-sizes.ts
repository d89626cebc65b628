// Saves the size of each namespace in the store's metadata, so that quotas apply immediately after a restart.

import type { NamespaceId } from '@meridian/core/base/ids';
import type { Store } from '../../../ports/store.ts';

/** The metadata entry with the size of each namespace, as JSON: `[[id, keys, bytes], ...]`. */
const SIZES_ENTRY = 'namespace-sizes';

export interface SavedSize {
  readonly keys: number;
  bytes: number;
}

export function loadSavedSizes(store: Store): Map<NamespaceId, SavedSize> {
  const entries = JSON.parse(store.metadataEntry(SIZES_ENTRY) ?? '[]') as readonly (readonly [
    NamespaceId,
    number,
    number,
  ])[];
  return new Map(entries.map(([id, keys, bytes]) => [id, { keys, bytes }]));
}

/** Writes nothing if the sizes are unchanged since the last save. */
export async function saveSizes(store: Store, sizes: ReadonlyMap<NamespaceId, SavedSize>): Promise<void> {
  const text = JSON.stringify(
    [...sizes].filter(([, { bytes }]) => bytes > 0).map(([id, { keys, bytes }]) => [id, keys, bytes]),
  );
  if (text !== (store.metadataEntry(SIZES_ENTRY) ?? '[]')) await store.setMetadataEntry(SIZES_ENTRY, text);
}
