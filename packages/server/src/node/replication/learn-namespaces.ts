import { type NodeName, namespaceIdOf, type RecordKey } from '@meridian/core/base/ids';
import { definitionKey, namespaceNameOf } from '@meridian/core/cluster/definitions/namespace-definition';
import type { WireRows } from '@meridian/core/protocol/fields';
import { CallFailed } from '../cluster/calls.ts';
import { STREAM_STALL_MS } from '../runtime/limits.ts';
import type { NodeContext } from '../store/context.ts';
import type { RowToMerge } from '../store/rows/merge-rows.ts';

type Dependencies = Pick<NodeContext, 'calls' | 'catalog' | 'localStore' | 'peers'>;

/**
 * The maximum timeout for fetching namespace definitions. The response queues behind the peer's replication batches, so
 * this is longer than a full flow-control window of batches takes on the slowest usable link.
 */
const FETCH_TIMEOUT_MS_MAX = 16_000;

/**
 * Fetches from `sender` the namespace definitions that `rows` need and this node lacks. A record can arrive before the definition of its
 * namespace, because the definition may come in the stream of another store. `isFollowed` says whether this node still replicates from
 * `sender`.
 * @throws if a definition is still missing. The records cannot just be skipped, because the stream's position would move past them as if
 * they had been merged.
 */
export async function learnNamespaces(
  context: Dependencies,
  sender: NodeName,
  rows: readonly RowToMerge[],
  isFollowed: () => boolean,
): Promise<void> {
  const { catalog, localStore } = context;
  const rowsWithoutDefinition = rows.filter(({ key }) => !catalog.knowsNamespaceOf(key));
  if (rowsWithoutDefinition.length === 0) return;
  const unknown = new Set(rowsWithoutDefinition.map(({ key }) => definitionKey(namespaceNameOf(namespaceIdOf(key)))));
  const found = await fetchRecords(context, sender, [...unknown], isFollowed);
  await localStore.merge(found.map(([key, bytes]) => ({ key, bytes })));
  const missing = rows.find(({ key }) => !catalog.knowsNamespaceOf(key));
  if (missing)
    throw new Error(
      `no definition found for the namespace ${namespaceIdOf(missing.key)}, so its changes replicated from ${sender} cannot be applied yet; they will be requested again`,
    );
}

/**
 * Fetches records from a node, and retries with a doubled timeout. The response queues behind all batches that the node has
 * already sent, so it can be slow. Giving up early would force the node to resend the batches that are waiting here.
 */
async function fetchRecords(
  { calls, peers }: Dependencies,
  node: NodeName,
  keys: readonly RecordKey[],
  isFollowed: () => boolean,
): Promise<WireRows> {
  // The first timeout is the time after which a silent stream counts as stalled. 'catalog' labels the call in the logs.
  for (let timeoutMs = STREAM_STALL_MS; ; timeoutMs *= 2) {
    try {
      return await calls.call(node, 'catalog', timeoutMs, { kind: 'fetch', keys });
    } catch (error) {
      const isPeerAvailable = isFollowed() && peers.get(node)?.isUp;
      if (!(error instanceof CallFailed) || !isPeerAvailable || timeoutMs >= FETCH_TIMEOUT_MS_MAX) throw error;
    }
  }
}
