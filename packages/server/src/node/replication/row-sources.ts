// The rules that both ends of a replication stream must agree on when a row is sent as a delta.
// A delta is the row's difference from a *base*, a row that the receiver can find. The *origin* is the sending store,
// and a store's *neighbours* are the other stores of its region.

import { compareKeys, type RecordKey, type RegionName, type StoreId, type StoreName } from '@meridian/core/base/ids';
import { decodeRegister, isRegisterBytes } from '@meridian/core/consensus/codec/register-codec';
import { decodeSequence } from '@meridian/core/record/codec/record-codec';
import { ALL_HEALTHY } from '../cluster/peer.ts';
import type { NodeContext } from '../store/context.ts';
import { encodedProposalValue } from '../store/rows/recent-values.ts';

type Dependencies = Pick<NodeContext, 'bootstrap' | 'catalog' | 'peers' | 'self'>;

/**
 * The part of a row that serves as a delta's base. For a register that is the accepted value, because the ballots
 * around it differ between replicas. `undefined` if the row has no accepted value, or is corrupt.
 */
export function extractDeltaBase(row: Uint8Array): Uint8Array | undefined {
  if (!isRegisterBytes(row)) return row;
  try {
    const { accepted } = decodeRegister(row);
    return accepted && encodedProposalValue(accepted);
  } catch {
    return undefined;
  }
}

/** The sequence of the origin's last write in a record, or 0 for a register. */
export function decodeLastWriteSequence(row: Uint8Array, origin: StoreId): number {
  return isRegisterBytes(row) ? 0 : decodeSequence(row, origin);
}

/**
 * A region's gateway for a key: the replica that receives the key's rows whole from other regions, and from
 * which its neighbours fetch them. `undefined` if the region has fewer than two replicas, or during a layout change.
 * The order of preference is the same for all keys. If A were the gateway for one key and B for another, and a batch
 * had both keys, each store would wait for the other to merge that batch first.
 */
export function gatewayOf(context: Dependencies, key: RecordKey, region: RegionName): StoreName | undefined {
  const { catalog, peers, self, bootstrap } = context;
  const replicas = catalog.replicasInRegion(key, region);
  if (replicas.length < 2 || catalog.layout.isChanging) return undefined;
  const isBootstrapped = (store: StoreName): boolean =>
    store === self.store ? bootstrap.isBootstrapped() : peers.bestNodeOfStore(store)?.isBootstrapped === true;
  // Use only the health grade that a store reports about itself, because only that is known at both ends.
  // A lower grade is healthier.
  const gradeOf = (store: StoreName): number => {
    const { disk, links } = peers.bestNodeOfStore(store)?.reportedGrades ?? ALL_HEALTHY;
    return store === self.store ? peers.ownHealth.grade : Math.max(disk, links);
  };
  return replicas
    .map(({ store }) => store)
    .filter((store) => store === self.store || peers.isStoreServing(store))
    .sort(
      (one, other) =>
        Number(isBootstrapped(other)) - Number(isBootstrapped(one)) ||
        gradeOf(one) - gradeOf(other) ||
        compareKeys(one, other),
    )[0];
}
