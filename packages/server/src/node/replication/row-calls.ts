import { MeridianError } from '@meridian/core/base/errors';
import type { NodeName, RecordKey } from '@meridian/core/base/ids';
import { flag } from '@meridian/core/base/shape';
import { FETCH, LATEST, MERGE } from '@meridian/core/protocol/calls';
import { changedKeys, EXTRA, heldRows, readExtraField } from '@meridian/core/protocol/extra-fields';
import type { WireRows } from '@meridian/core/protocol/message-fields';
import type { Request } from '@meridian/core/protocol/messages';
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
 * Handles the calls by which peers push (`MERGE`) and fetch (`FETCH`) single rows outside the replication streams, and
 * request the latest commit of a shared store (`LATEST`).
 */
export function createRowCallHandlers(
  context: Dependencies,
  sender: Pick<StreamSender, 'onFetched'>,
  handover: Pick<Handover, 'onAnnounced'>,
): CallHandlers<typeof MERGE | typeof FETCH | typeof LATEST> {
  return {
    // Instead of rows, the peer may send the keys of large records that have changed. This node then fetches the
    // differences from its own records (*deltas*). The `null` says that no replication stream is waiting for them.
    [MERGE]: ([, rows], from, request) => {
      const changed = readExtraField(request, EXTRA.changedKeys, changedKeys);
      if (!changed) return merge(context, rows);
      return fetchDifferences(context, from, changed, null).then((fetched) => merge(context, fetched));
    },
    // With `isDeciding`, the peer announces that it is about to commit an atomic update of these keys. Before the
    // keys are read, `handover` awaits this node's started commits and aborts its competing updates. Otherwise two
    // replicas could both commit an update from the same value.
    [FETCH]: ([, keys], from, request) =>
      readExtraField(request, EXTRA.isDeciding, flag)
        ? handover.onAnnounced(from, keys).then(() => read(context, sender, from, request, keys))
        : read(context, sender, from, request, keys),
    [LATEST]: (_call, from, request) => handleLatestTransactionCall(context, from, request),
  };
}

async function merge({ catalog, localStore, store }: Dependencies, rows: WireRows): Promise<readonly unknown[]> {
  // Learn new definitions before writing them. Even if the disk turns out to be full, this node must stop using the old ones.
  catalog.learnRows(rows);
  const replicatedRows = rows.filter(([key]) => catalog.isHeldHere(key));
  if (replicatedRows.length < rows.length)
    throw new MeridianError(
      'REPLICA_UNAVAILABLE',
      'This node holds no replica of one of the keys, or does not know its namespace yet. Try again in a moment.',
    );
  const { changed } = await localStore.merge(replicatedRows.map(([key, bytes]) => ({ key, bytes })));
  // The response: this store's id, how many rows changed, and how many of those had a conflict.
  return [store.id, changed.length, changed.filter(({ isConflict }) => isConflict).length];
}

async function read(
  context: Dependencies,
  sender: Pick<StreamSender, 'onFetched'>,
  from: NodeName,
  request: Request,
  keys: readonly RecordKey[],
): Promise<WireRows> {
  const localRecords = await context.localStore.readAllBytes(keys);
  const rows = keys.flatMap((key, at) => {
    const bytes = localRecords[at];
    // Omit a corrupt record, because the caller would fail to decode it.
    return bytes && isReadable(bytes) ? [[key, bytes] as const] : [];
  });
  // If the caller has sent checksums of the records that it already holds, respond with deltas against those.
  const callerChecksums = readExtraField(request, EXTRA.heldRows, heldRows);
  if (!callerChecksums) return rows;
  // The second argument is the number of the caller's stream that waits for these rows, or `null`. That stream's later
  // deltas are computed against them.
  sender.onFetched(from, callerChecksums[heldRows.field.stream], rows);
  return buildDeltaResponse(context, keys, callerChecksums, rows);
}
