// Every node must know where data has been lost, so nodes pass this on in optional fields of their pings. This file
// builds and reads those fields, for two kinds of report:
// - A *loss*: a majority of some keys' replicas lost their disks, so acknowledged writes may be gone. The fields of a
//   `Loss` are only copied here, and are explained in cluster/definitions/loss.ts.
// - An *incomplete* store: one that has lost some of its rows. A key that it lacks must not be taken as deleted.

import { type StoreId, storeNameOf } from '@meridian/core/base/ids';
import { type Loss, rollbackMarks } from '@meridian/core/cluster/definitions/loss';
import type { PingReports } from '@meridian/core/protocol/ping';
import { inBackground } from '../runtime/timing.ts';
import type { NodeContext } from '../store/context.ts';

export function lossFields(losses: readonly Loss[]): Pick<PingReports, 'losses' | 'rollbackMarks'> {
  return { losses: losses.map((loss) => ({ shutOut: [], ...loss })), rollbackMarks: rollbackMarks(losses) };
}

/**
 * The incomplete stores that a ping lists. A store is repaired by a *refill*: it takes a new id, and
 * copies its data from the other replicas again. An id is listed while it may still be in use. A store also keeps
 * listing its own former id while its refill is running (`isRefilled`), because the rows are not back yet.
 */
export function incompleteStoresToReport({
  bootstrap,
  incompleteStores,
  peers,
  store,
}: Pick<NodeContext, 'bootstrap' | 'incompleteStores' | 'peers' | 'store'>): readonly StoreId[] {
  const mayBeInUse = (id: StoreId): boolean =>
    id === store.id || peers.nodesOf(storeNameOf(id)).some(({ storeId = id }) => storeId === id);
  const isRefilled = (id: StoreId): boolean =>
    storeNameOf(id) === storeNameOf(store.id) && bootstrap.refillStartSequence !== undefined;
  return incompleteStores.ids().filter((id) => mayBeInUse(id) || isRefilled(id));
}

export function learnIncompleteStores(
  { incompleteStores, log }: Pick<NodeContext, 'incompleteStores' | 'log'>,
  { incomplete: ids }: PingReports,
): void {
  if (ids) inBackground(log, 'recording an incomplete store', incompleteStores.add(ids));
}

export function learnLosses({ losses, log }: Pick<NodeContext, 'losses' | 'log'>, ping: PingReports): void {
  const reported = ping.losses?.map((loss) => ({
    ...loss,
    isRollback: ping.rollbackMarks?.includes(loss.mark) ?? false,
  }));
  if (reported) inBackground(log, 'recording a loss', losses.learn(reported));
}
