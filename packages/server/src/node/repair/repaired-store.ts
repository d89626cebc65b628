import { REPAIRED_METADATA } from '../../ports/store.ts';
import { forgetChunks } from '../store/chunks/saved-chunks.ts';
import type { NodeContext } from '../store/context.ts';
import { untracedRemoval } from '../store/metadata/removed-summaries.ts';

/**
 * If the store has put wrong rows right when it opened, this makes the next backup a full copy, since the last one may lack rows or have removed
 * ones. On a full disk that is left to the next start.
 */
export async function backUpRepairedStore({
  store,
  clusterClock,
}: Pick<NodeContext, 'store' | 'clusterClock'>): Promise<void> {
  if (!store.metadataEntry(REPAIRED_METADATA)) return;
  await forgetChunks(store);
  await store.setMetadataEntry(...untracedRemoval(clusterClock.wallMs()));
  await store.setMetadataEntry(REPAIRED_METADATA, '');
}
