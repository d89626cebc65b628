import { namespaceIdFor } from '@meridian/core/cluster/definitions/namespace-definition';
import { expect, it } from 'vitest';
import { REPAIRED_METADATA } from '../../ports/store.ts';
import { loadSavedChunks, saveChunks } from '../store/chunks/saved-chunks.ts';
import { stub } from '../store/context.testing.ts';
import { readUntracedRemovalAtMs } from '../store/metadata/removed-summaries.ts';
import { onStore } from '../store/store.testing.ts';
import { forceFullBackupIfRepaired } from './repaired-store.ts';

it('a repair causes one full backup, and discards the saved digests', () =>
  onStore(async ({ store }) => {
    await saveChunks(store, [{ id: namespaceIdFor('shop', 1), rules: '', holders: [], chunks: [] }]);
    await store.setMetadataEntry(REPAIRED_METADATA, 'yes');
    for (const nowMs of [10, 20])
      await forceFullBackupIfRepaired({ store, clusterClock: stub({ wallMs: () => nowMs }) });
    expect([readUntracedRemovalAtMs(store), loadSavedChunks(store).size]).toEqual([10, 0]);
  }));
