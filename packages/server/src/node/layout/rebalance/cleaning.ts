// Deletes the rows that have moved to other stores, in the phase `cleaning` or after a bootstrap.

import { sameBytes } from '@meridian/core/base/bytes';
import { MeridianError } from '@meridian/core/base/errors';
import type { NamespaceId, StoreName } from '@meridian/core/base/ids';
import { filterByAnyPartition } from '@meridian/core/cluster/placement/by-placement';
import { isRegisterBytes } from '@meridian/core/consensus/codec/register-codec';
import { descends, type VersionVector } from '@meridian/core/record/causality/version-vector';
import { decodeRowAsRecord, isReadable } from '@meridian/core/replication/stored-record';
import type { PageLimits, StoredRow } from '../../../ports/store.ts';
import { lastClaimReport, type Peer } from '../../cluster/peer.ts';
import { inParallel } from '../../runtime/timing.ts';
import { replicasPerRegion } from '../../store/catalog/catalog.ts';
import type { ClusterView, NodeContext } from '../../store/context.ts';
import { fingerprintOf } from '../../store/rows/fingerprint.ts';
import { scanNamespacePages, smallestKeyAfter } from '../../store/rows/pages.ts';
import { sendRows } from '../../store/rows/send-rows.ts';
import { scanPeerFingerprints } from './fingerprints.ts';
import type { LeftoverBytes } from './leftover-bytes.ts';
import { requireLivePeers } from './reachable-stores.ts';

type Dependencies = ClusterView & Pick<NodeContext, 'calls' | 'clock' | 'hashes' | 'incompleteStores' | 'storeChunks'>;

/** `concurrency` applies to the namespaces, and to the pages of each. */
interface Pace extends PageLimits {
  readonly concurrency: number;
}

/** An operator waits for the phase. Most of a page's time is spent waiting for other stores and for the disk. */
const IN_CHANGE: Pace = { rowsMax: 2_000, bytesMax: 4 * 1024 * 1024, concurrency: 4 };
/** Otherwise only clients wait, behind the page that is being processed. */
const IN_BACKGROUND: Pace = { rowsMax: 128, bytesMax: 256 * 1024, concurrency: 1 };
const OPTIONS = { requestId: 'layout', level: 'eventual', timeoutMs: 10_000 } as const;

/** A row as it was read. It is deleted only if its bytes have not changed since. */
type Row = Pick<StoredRow, 'key' | 'record'>;

/**
 * Deletes the rows for which this store is no longer a replica, including leftovers of earlier layouts. A record is deleted only after each
 * new replica is known to have it, or has been sent it. Namespaces that the store holds completely are not read.
 * @throws REPLICA_UNAVAILABLE, CallFailed; the caller must then retry
 */
export async function deleteMovedRows(context: Dependencies, leftoverBytes: LeftoverBytes): Promise<void> {
  const { catalog, self } = context;
  // `running.after` lists the regions of the new layout.
  const isLeaving = catalog.layout.latest?.running?.after.every(({ stores }) =>
    stores.every(({ name }) => name !== self.store),
  );
  // A deleted row leaves its bytes in the store's files. `leftoverBytes.markErasureDue` records that they must be
  // erased too, and `leftoverBytes.eraseIfDue` erases them.
  // A store that leaves the cluster always erases its data.
  if (isLeaving) await leftoverBytes.markErasureDue();
  // The retained namespaces are the live ones, and dropped ones that can still be restored.
  const namespaces = filterByAnyPartition(
    catalog.retainedNamespaces(),
    (namespace, partition) => !catalog.isPartitionHeldBy(self.store, namespace, partition),
  );
  const pace = catalog.layout.isChanging ? IN_CHANGE : IN_BACKGROUND;
  await inParallel(namespaces, pace.concurrency, ({ id, placement }) =>
    cleanNamespace(context, id, pace, replicasPerRegion({ placement }, self.region) > 0 ? undefined : leftoverBytes),
  );
  await leftoverBytes.eraseIfDue();
}

/**
 * Deletes the rows of one namespace for which this store is no longer a replica. `leftoverBytes` is passed if the namespace has no replicas
 * in this region, because the deleted data must then be erased from the store's files too.
 */
async function cleanNamespace(
  context: Dependencies,
  id: NamespaceId,
  { concurrency, ...limits }: Pace,
  leftoverBytes?: LeftoverBytes,
): Promise<void> {
  const pages = scanNamespacePages(context.store, id, limits, context.clock);
  await inParallel(Array.from({ length: concurrency }), concurrency, async () => {
    for await (const rows of pages) await cleanPage(context, rows, leftoverBytes);
  });
}

async function cleanPage(context: Dependencies, rows: readonly Row[], leftoverBytes?: LeftoverBytes): Promise<void> {
  let remainingRows: readonly Row[] = rows.filter(({ key }) => !context.catalog.isHeldHere(key));
  while (remainingRows.length > 0) {
    requireReplicas(context, remainingRows);
    // Only ordinary records are checked one by one. A register has reached its bootstrapped replicas in the phase
    // `rewriting`, or by their bootstrap.
    const records = remainingRows.filter(({ record }) => !isRegisterBytes(record));
    if (records.length > 0) await confirm(context, records);
    await leftoverBytes?.markErasureDue();
    remainingRows = await deleteRows(context, remainingRows);
  }
}

/**
 * Returns the replicas of these rows that are not retired. Each must be bootstrapped and have lost no rows, because the
 * rows here may otherwise be the last copies.
 * @throws REPLICA_UNAVAILABLE
 */
function requireReplicas(context: Dependencies, rows: readonly Row[]): readonly Peer[] {
  const { catalog, incompleteStores } = context;
  const stores = new Set<StoreName>(rows.flatMap(({ key }) => catalog.replicas(key).map(({ store }) => store)));
  const peers = requireLivePeers(context, stores);
  if (!rows.every(({ key }) => peers.some(({ storeName }) => catalog.isHeldBy(storeName, key))))
    throw new MeridianError(
      'REPLICA_UNAVAILABLE',
      'Some keys cannot be moved, because all their destination stores were retired. This store keeps the keys until one of those stores is back.',
    );
  const incomplete = peers.find(({ storeId }) => incompleteStores.has(storeId))?.storeName;
  if (incomplete)
    throw new MeridianError(
      'REPLICA_UNAVAILABLE',
      `The store ${incomplete} has lost rows, so this store keeps its copies of the keys that have moved there. See "meridian status".`,
    );
  return peers;
}

/** Makes sure that every new replica of these rows has them, unless that replica is retired (declared lost). */
async function confirm(context: Dependencies, rows: readonly Row[]): Promise<void> {
  const { catalog, self } = context;
  const peers = requireReplicas(context, rows);
  const peersInRegion = peers.filter(({ region }) => region === self.region);
  // Replicas in this region are always asked whether they have a row. A replica in another region is skipped if the row
  // also has a replica in this region, and the remote replica's claims cover the row's version vector. That saves a
  // round trip per page.
  const hasReplicaInRegion = ({ key }: Row): boolean =>
    peersInRegion.some(({ storeName }) => catalog.isHeldBy(storeName, key));
  const vectors = rows.map((row) =>
    hasReplicaInRegion(row) && isReadable(row.record) ? decodeRowAsRecord(row.record)?.vector : undefined,
  );
  const confirmations = peers.map((peer) => {
    const claims = peersInRegion.includes(peer) || !peer.isBootstrapped ? undefined : lastClaimReport(peer)?.claims;
    const isCoveredByClaims = (vector: VersionVector | undefined) =>
      claims !== undefined && vector !== undefined && descends(claims, vector);
    const rowsToConfirm = rows.filter(
      ({ key }, at) => catalog.isHeldBy(peer.storeName, key) && !isCoveredByClaims(vectors[at]),
    );
    return sendMissingRows(context, peer, rowsToConfirm);
  });
  await Promise.all(confirmations);
}

/**
 * Compares the rows with the peer's by their fingerprints (short hashes), and sends it those that are missing or
 * differ.
 */
async function sendMissingRows(context: Dependencies, peer: Peer, rows: readonly Row[]): Promise<void> {
  const [first, last] = [rows[0], rows.at(-1)];
  if (!first || !last) return;
  const unconfirmed = new Map(rows.map(({ key, record }) => [key, record]));
  for await (const page of scanPeerFingerprints(context, peer, first.key, smallestKeyAfter(last.key)))
    for (const [key, fingerprint] of page) {
      const record = unconfirmed.get(key);
      if (record && sameBytes(fingerprint, fingerprintOf(record, context.hashes))) unconfirmed.delete(key);
    }
  const missing = [...unconfirmed].map(([key, bytes]) => ({ key, bytes }));
  if (missing.length > 0) await sendRows(context.calls, peer.node, missing, OPTIONS);
}

/**
 * Deletes the rows that are unchanged since they were read, and returns the changed ones for another attempt. A row can still change here:
 * for example, a Paxos register is rewritten when the store learns late which value was chosen.
 */
async function deleteRows(
  { store, storeChunks, catalog }: Dependencies,
  rows: readonly Row[],
): Promise<readonly Row[]> {
  const keys = rows.map(({ key }) => key);
  const changed = await store.update(keys, (view) => {
    const remainingRows = rows.flatMap(({ key, record }, at) => {
      const currentRecord = view.record(at);
      return currentRecord === undefined || catalog.isHeldHere(key)
        ? []
        : [{ key, record: currentRecord, isSame: sameBytes(currentRecord, record) }];
    });
    const writes = remainingRows.filter(({ isSame }) => isSame).map(({ key }) => ({ key, record: null }));
    return { writes, result: remainingRows.filter(({ isSame }) => !isSame) };
  });
  storeChunks.onRemoved(keys);
  return changed;
}
