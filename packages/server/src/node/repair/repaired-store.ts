import { REPAIRED_METADATA } from '../../ports/store.ts';
import { deleteSavedChunks } from '../store/chunks/saved-chunks.ts';
import type { NodeContext } from '../store/context.ts';
import { untracedRemovalEntry } from '../store/metadata/removed-summaries.ts';

/**
 * If the store repaired incorrect rows when it opened, makes the next backup a full copy, since the last backup may
 * lack rows or contain rows that were removed. On a full disk, that is left to the next start.
 */
export async function forceFullBackupIfRepaired({
  store,
  clusterClock,
}: Pick<NodeContext, 'store' | 'clusterClock'>): Promise<void> {
  if (!store.metadataEntry(REPAIRED_METADATA)) return;
  // Discard the saved digests of key ranges, which the repair may have made wrong.
  await deleteSavedChunks(store);
  // Record that rows may have been removed without tombstones. This is what forces the full backup.
  await store.setMetadataEntry(...untracedRemovalEntry(clusterClock.wallMs()));
  await store.setMetadataEntry(REPAIRED_METADATA, '');
}
