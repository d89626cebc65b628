import type { StoreId } from '@meridian/core/ids';
import { listBackup } from '../node/backup/listing.ts';
import type { BackupTarget } from '../ports/backup-target.ts';
import { momentsIn } from './restore-point.ts';

export type ListedStore = ReturnType<typeof momentsIn> & { readonly store: StoreId; readonly bytes: number };

/** Says for each disk that a store has had which times can be restored. @throws BackupTargetError */
export async function listStores(target: BackupTarget): Promise<readonly ListedStore[]> {
  const { segments } = await listBackup(target);
  return [...Map.groupBy(segments, ({ store }) => store)].map(([store, its]) => ({
    store,
    ...momentsIn(its),
    bytes: its.reduce((sum, { object }) => sum + object.bytes, 0),
  }));
}
