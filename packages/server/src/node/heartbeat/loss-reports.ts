// Every node must know where data has been lost, so nodes pass this on in optional fields of their pings. This file
// builds and reads those fields, for two kinds of report:
// - A *loss*: a majority of some keys' replicas lost their disks, so acknowledged writes may be gone. The fields of a
//   `Loss` are only copied here, and are explained in cluster/definitions/loss.ts.
// - An *incomplete* store: one that has lost some of its rows. A key that it lacks must not be taken as deleted.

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
  // The entries have no place for `isRollback`. A second field lists the losses that have it, each by its `mark`.
  const marks = rollbackMarks(losses);
  return [
    ...(lossEntries.length === 0 ? [] : [[EXTRA.losses, lossEntries] as const]),
    ...(marks.length === 0 ? [] : [[EXTRA.rollbackMarks, marks] as const]),
  ];
}

/**
 * Builds the ping field that lists the incomplete stores. A store is repaired by a *refill*: it takes a new id, and
 * copies its data from the other replicas again. An id is listed while it may still be in use. A store also keeps
 * listing its own former id while its refill is running (`isRefilled`), because the rows are not back yet.
 */
export function incompleteStoreFields({
  bootstrap,
  incompleteStores,
  peers,
  store,
}: Pick<NodeContext, 'bootstrap' | 'incompleteStores' | 'peers' | 'store'>): Extras {
  const mayBeInUse = (id: StoreId): boolean =>
    id === store.id || peers.nodesOf(storeNameOf(id)).some(({ storeId = id }) => storeId === id);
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
