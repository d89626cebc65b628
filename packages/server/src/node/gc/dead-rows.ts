// Decides which deleted or expired (*dead*) rows garbage collection may remove. Every replica must have reported that
// it has merged the row's writes. An expired row needs more, because another replica could still extend its TTL. So
// every replica must also have given an *expiry promise* that covers the row: it will never extend the TTL of a value
// that had expired by the time `pastMs`.

import { namespaceIdOf, type StoreId, type StoreName, storeNameOf } from '@meridian/core/base/ids';
import { isRegisterBytes } from '@meridian/core/consensus/codec/register-codec';
import { sequenceIn, type VersionVector } from '@meridian/core/record/causality/version-vector';
import { decodeVector } from '@meridian/core/record/codec/record-codec';
import { allowsRemoval } from '@meridian/core/replication/gc';
import { collectableFromMs } from '@meridian/core/replication/stored-record';
import type { StoredRow } from '../../ports/store.ts';
import type { NodeContext } from '../store/context.ts';
import { readExpiryPromise } from '../store/metadata/expiry-promise-entry.ts';
import type { ClaimReports } from './claim-reports.ts';

type Dependencies = Pick<NodeContext, 'appliedSequences' | 'catalog' | 'peers' | 'self' | 'store'>;

/** A dead row that may be removed from the store. */
export interface RemovableRow extends StoredRow {
  readonly vector: VersionVector;
}

/** A dead row that cannot be removed yet. */
export interface WaitingRow extends StoredRow {
  /** The replicas that have not yet reported all writes of the row, or not yet given an expiry promise for it. */
  readonly blockingStores: readonly StoreName[];
  /**
   * The row's writes of a lost disk (a store id that is no longer in use) beyond this store's claim for that
   * disk, such as write 50 with a claim of 40. The disk cannot send the writes in between, so the wait will be long.
   */
  readonly unclaimedWrites?: VersionVector;
}

/**
 * Divides deleted and expired rows into those that may be removed and those that must wait. It skips Paxos registers,
 * which `RegisterGc` handles, and rows of dropped namespaces, which are purged separately.
 */
export function classifyDeadRows(
  { catalog, store, appliedSequences, self, peers }: Dependencies,
  reports: ClaimReports,
  rows: readonly StoredRow[],
) {
  const ownClaims = appliedSequences.claimsIncludingOwn();
  const ownReport = { id: store.id, claims: ownClaims, pastMs: readExpiryPromise(store).pastMs };
  const isLostDisk = (id: StoreId) =>
    id !== store.id && peers.nodesOf(storeNameOf(id)).every(({ storeId }) => storeId !== id);
  const unclaimedIn = (vector: VersionVector): VersionVector =>
    new Map([...vector].filter(([id, sequence]) => sequenceIn(ownClaims, id) < sequence && isLostDisk(id)));
  const removable: RemovableRow[] = [];
  const waiting: WaitingRow[] = [];
  for (const row of rows) {
    const namespace = catalog.byId(namespaceIdOf(row.key));
    if (isRegisterBytes(row.record) || !namespace || namespace === 'dropped') continue;
    const vector = decodeVector(row.record);
    // When the row expired. 0 for a deleted row, which needs no expiry promise.
    const expiryMs = collectableFromMs(row.record) ?? Number.POSITIVE_INFINITY;
    // `replicasRequiredForGc` omits retired replicas, which do not block removal. `reports` gets the full list, to
    // check whether a store that is down holds the key. It may still count a store that was just retired as down.
    const replicas = catalog.replicas(row.key);
    const blockingStores = catalog
      .replicasRequiredForGc(row.key)
      .map(({ store: name }) => name)
      .filter(
        (name) =>
          !allowsRemoval(
            name === self.store ? ownReport : reports.latestUsableReport(name, replicas),
            vector,
            expiryMs,
          ),
      );
    if (blockingStores.length === 0) removable.push({ ...row, vector });
    else waiting.push({ ...row, blockingStores, unclaimedWrites: unclaimedIn(vector) });
  }
  return { removable, waiting };
}
