// Builds and reads the ping fields that tell all nodes about lost data. A *loss* says that keys may be gone with the
// disks of some stores. Once an operator accepts the loss, the affected namespaces issue key versions above its `mark`.
// Its `placedBy` identifies the key placement at that time, and `shutOut` lists the ids of the fenced disks.
// An *incomplete* store has lost some rows, so a key that it lacks has not necessarily been deleted.

import { type StoreId, storeNameOf } from '@meridian/core/base/ids';
import { type Loss, rollbackMarks } from '@meridian/core/cluster/definitions/loss';
import {
  announcedIncomplete,
  announcedLosses,
  announcedMarks,
  EXTRA,
  type Extras,
  readExtraField,
} from '@meridian/core/protocol/extra-fields';
import type { Ping } from '@meridian/core/protocol/messages';
import { inBackground } from '../runtime/timing.ts';
import type { NodeContext } from '../store/context.ts';

export function lossFields(losses: readonly Loss[]): Extras {
  const lossEntries = losses.map(({ stores, namespaces, mark, placedBy, shutOut: fenced = [] }) => [
    stores,
    namespaces,
    mark,
    placedBy,
    fenced,
  ]);
  // A separate field lists the `mark` of each loss that was caused by rolling disks back to a snapshot.
  const marks = rollbackMarks(losses);
  return [
    ...(lossEntries.length === 0 ? [] : [[EXTRA.losses, lossEntries] as const]),
    ...(marks.length === 0 ? [] : [[EXTRA.rollbackMarks, marks] as const]),
  ];
}

/**
 * Builds the ping field that lists the ids of incomplete stores. Omits ids that a new id has replaced, with one
 * exception: this store lists its own former id until it has copied its data from the other replicas again.
 */
export function incompleteStoreFields({
  bootstrap,
  incompleteStores,
  peers,
  store,
}: Pick<NodeContext, 'bootstrap' | 'incompleteStores' | 'peers' | 'store'>): Extras {
  const mayBeInUse = (id: StoreId): boolean =>
    id === store.id || peers.nodesOf(storeNameOf(id)).some(({ storeId = id }) => storeId === id);
  // `refillStartSequence` is set only while this store is copying its data again (a refill).
  const isRefilled = (id: StoreId): boolean =>
    storeNameOf(id) === storeNameOf(store.id) && bootstrap.refillStartSequence !== undefined;
  const ids = incompleteStores.ids().filter((id) => mayBeInUse(id) || isRefilled(id));
  return ids.length === 0 ? [] : [[EXTRA.incomplete, ids]];
}

export function learnIncompleteStores(
  { incompleteStores, log }: Pick<NodeContext, 'incompleteStores' | 'log'>,
  ping: Ping,
): void {
  const ids = readExtraField(ping, EXTRA.incomplete, announcedIncomplete);
  if (ids) inBackground(log, 'recording an incomplete store', incompleteStores.add(ids));
}

export function learnLosses({ losses, log }: Pick<NodeContext, 'losses' | 'log'>, ping: Ping): void {
  const reported = readExtraField(ping, EXTRA.losses, announcedLosses);
  if (!reported) return;
  const marks = readExtraField(ping, EXTRA.rollbackMarks, announcedMarks) ?? [];
  const lossEntries = reported.map(([stores, namespaces, mark, placedBy, fenced]) => ({
    stores,
    namespaces,
    mark,
    placedBy,
    shutOut: fenced,
    isRollback: marks.includes(mark),
  }));
  inBackground(log, 'recording a loss', losses.learn(lossEntries));
}
