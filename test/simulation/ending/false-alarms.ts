import { type StoreId, storeNameOf } from '@meridian/core/base/ids';
import { InvariantBroken } from '../cluster/invariant-broken.ts';
import type { SimulatedCluster } from '../cluster/simulated-cluster.ts';

export const BAD_REPLICA_HARMS_NONE = 26;

/** Only a store that has lost rows may ever be reported as incomplete. Refilling another one could bring deleted keys back. */
export function checkNoFalseAlarm({ members, withLostRows, log }: SimulatedCluster): void {
  const reported = members.flatMap(({ disk }) => disk.durableNote('incomplete-stores')?.split(' ') ?? []);
  const wrong = reported.find((id) => !withLostRows.has(storeNameOf(id as StoreId)));
  if (wrong === undefined) return;
  const finding = log.find((line) => line.includes('has lost rows') && line.includes(wrong));
  throw new InvariantBroken(
    BAD_REPLICA_HARMS_NONE,
    `${wrong} has lost no rows, but is reported as incomplete: ${finding}`,
  );
}
