import { MeridianError } from '@meridian/core/base/errors';
import type { NodeName } from '@meridian/core/base/ids';
import type { Call, Result } from '@meridian/core/protocol/calls';
import type { WireRows } from '@meridian/core/protocol/fields';
import { descends, type VersionVector } from '@meridian/core/record/causality/version-vector';
import { decodeVector } from '@meridian/core/record/codec/record-codec';
import { isReadable } from '@meridian/core/replication/stored-record';
import type { CallHandlers } from '../cluster/handlers.ts';
import type { Handover } from '../eventual/handover.ts';
import type { NodeContext } from '../store/context.ts';
import { handleLatestTransactionCall } from '../store/shared-store-nodes.ts';
import { buildDeltaResponse, fetchDifferences } from './fetch-differences.ts';
import type { StreamSender } from './sender.ts';

type Dependencies = Pick<
  NodeContext,
  'appliedSequences' | 'calls' | 'catalog' | 'clock' | 'hashes' | 'links' | 'localStore' | 'peers' | 'store'
>;

/**
 * Handles the calls by which peers push (`merge`) and fetch (`fetch`) single rows outside the replication streams. With
 * `latest`, a node that shares this store asks for the latest database transaction that this node knows.
 *
 * A large row can travel as a *delta*, as in rsync (`fetch-differences.ts`). The node that wants the row sends a
 * `fetch` with checksums of its own version of the row, and the response has only the bytes that differ.
 */
export function createRowCallHandlers(
  context: Dependencies,
  sender: Pick<StreamSender, 'onFetched'>,
  handover: Pick<Handover, 'onAnnounced'>,
): CallHandlers<'merge' | 'fetch' | 'latest'> {
  return {
    // For large rows the peer sends only the keys (`changedKeys`), and this node fetches the deltas from the peer.
    // That fetch belongs to no replication stream, so its stream number is `null`.
    merge: ({ rows, changedKeys }, from) =>
      changedKeys
        ? fetchDifferences(context, from, changedKeys, null).then((fetched) => merge(context, fetched))
        : merge(context, rows),
    // `isDeciding` announces that the peer is about to commit a write of these keys. This node may be
    // running one too, and if both incremented the same 5, both would return 6. So `handover` first finishes the
    // commits that this node has started, which the peer then sees in the rows, and restarts its competing writes.
    fetch: (call, from) =>
      call.isDeciding
        ? handover.onAnnounced(from, call.keys).then(() => read(context, sender, from, call))
        : read(context, sender, from, call),
    latest: (call, from) => handleLatestTransactionCall(context, from, call),
  };
}

async function merge({ catalog, localStore, store }: Dependencies, rows: WireRows): Promise<Result<'merge'>> {
  // Some rows may belong to the catalog, such as a namespace's definition. Apply them in memory first, because this
  // node must stop using the old definitions even if its disk is full and the merge fails.
  catalog.learnRows(rows);
  const replicatedRows = rows.filter(([key]) => catalog.isHeldHere(key));
  if (replicatedRows.length < rows.length)
    throw new MeridianError(
      'REPLICA_UNAVAILABLE',
      'This node holds no replica of one of the keys, or does not know its namespace yet. Try again in a moment.',
    );
  const { changed } = await localStore.merge(replicatedRows.map(([key, bytes]) => ({ key, bytes })));
  const conflicts = changed.filter(({ isConflict }) => isConflict).length;
  return { storeId: store.id, changed: changed.length, conflicts };
}

async function read(
  context: Dependencies,
  sender: Pick<StreamSender, 'onFetched'>,
  from: NodeName,
  { keys, knownWrites, heldRows }: Call<'fetch'>,
): Promise<WireRows> {
  const localRecords = await context.localStore.readAllBytes(keys);
  const rows = keys.flatMap((key, at) => {
    const bytes = localRecords[at];
    if (bytes && knownWrites && isCoveredOrCorrupt(bytes, knownWrites)) return [];
    // Omit a corrupt record, because the caller would fail to decode it.
    return bytes && isReadable(bytes) ? [[key, bytes] as const] : [];
  });
  // A caller that wants deltas has sent the checksums of its own rows.
  if (!heldRows) return rows;
  // The caller may be fetching for a replication stream from this store, whose number it then sends. Tell that stream
  // that the caller now has these rows, so that it can send later versions as deltas against them.
  sender.onFetched(from, heldRows.stream, rows);
  return buildDeltaResponse(context, keys, heldRows, rows);
}

function isCoveredOrCorrupt(bytes: Uint8Array, claims: VersionVector): boolean {
  try {
    return descends(claims, decodeVector(bytes));
  } catch {
    return true;
  }
}
