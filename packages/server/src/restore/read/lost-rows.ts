import { type StoreId, storeNameOf } from '@meridian/core/base/ids';
import type { Warning } from '../contract/dependencies.ts';
import type { BackupNamespace, MergedRows } from '../merge/merged-rows.ts';
import type { StoreCopy } from '../merge/store-copy.ts';
import type { BackupReadContext } from './merge-copies.ts';

/*
 * A restore's warnings about stores that have silently lost rows. The restore rejects nothing because of them: the time
 * of the loss is unknown, and a store's backup (*copy*) from before the loss may be the only one that has the keys.
 */

/** Whether the store has lost rows, according to the cluster (`mayLackRows`) or to the other copies (`lacksValues`). */
const isSuspect = ({ mayLackRows, lacksValues }: StoreCopy): boolean => mayLackRows || lacksValues;
const idsOf = (copies: readonly StoreCopy[]): readonly StoreId[] => [...new Set(copies.map(({ point }) => point.id))];

export function incompleteStoreWarnings({ copies }: MergedRows): readonly Warning[] {
  return idsOf(copies.filter(isSuspect)).map((store) => ({ kind: 'store-incomplete', store }));
}

/** Warns if the other copies cannot compensate for a namespace's lost rows. */
export async function warnOfLostRows(
  { incompleteStores, segments, observer }: BackupReadContext,
  rows: MergedRows,
  { id, name }: BackupNamespace,
): Promise<void> {
  const storesThatLostRows = new Set(
    segments.flatMap(({ store }) => (incompleteStores.has(store) ? storeNameOf(store) : [])),
  );
  if (storesThatLostRows.size === 0 && !rows.copies.some(isSuspect)) return;
  const map = await rows.replicaMap(id);
  // Bootstrapping the store again gives it a new id, but cannot recover keys that have no other replica.
  const incompleteCopies = rows.copies.filter(
    (copy) => isSuspect(copy) || (storesThatLostRows.has(copy.point.store) && map.isSoleReplicaOfAnyKey(copy)),
  );
  // `lostDiskStandIns` are the last copies of lost disks whose stores have not been backed up since.
  const others = [...rows.copies, ...rows.lostDiskStandIns].filter((copy) => !incompleteCopies.includes(copy));
  if (await rows.hasEveryKey(id, others)) return;
  await observer.warn({
    kind: 'rows-lost',
    namespace: name,
    stores: [...new Set(idsOf(incompleteCopies).map(storeNameOf))],
  });
}
