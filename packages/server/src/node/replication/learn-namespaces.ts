import { definitionKey, namespaceNameOf } from '@meridian/core/definitions/namespace-definition';
import { type NodeName, namespaceIdOf, type RecordKey } from '@meridian/core/ids';
import { FETCH, fetchResult } from '@meridian/core/wire/calls';
import type { RowEntries } from '@meridian/core/wire/message-fields';
import { CallFailed } from '../cluster/calls.ts';
import type { NodeContext } from '../context.ts';
import { STREAM_STALL_MS } from '../limits.ts';
import type { RowToMerge } from '../store/merge-rows.ts';

/** Longer than a window of changes takes on the slowest link that makes sense. */
const FETCH_TIMEOUT_MS_MAX = 16_000;

/**
 * A record can arrive before the definition of its namespace, which another store may have to send. So the node that sent `rows` is
 * asked for the definitions that are missing here. `isFollowed`: whether that node's changes are still wanted.
 * @throws if a definition is still missing. Skipping its records would count them as merged.
 */
export async function learnNamespaces(
  context: NodeContext,
  sender: NodeName,
  rows: readonly RowToMerge[],
  isFollowed: () => boolean,
): Promise<void> {
  const { catalog, localStore } = context;
  const unknown = new Set<RecordKey>();
  for (const { key } of rows) if (!catalog.knows(key)) unknown.add(definitionKey(namespaceNameOf(namespaceIdOf(key))));
  if (unknown.size === 0) return;
  const found = await fetchRecords(context, sender, [...unknown], isFollowed);
  await localStore.merge(found.map(([key, bytes]) => ({ key, bytes })));
  const missing = rows.find(({ key }) => !catalog.knows(key));
  if (missing) throw new Error(`no definition found for the namespace ${namespaceIdOf(missing.key)}`);
}

/**
 * The answer arrives after everything that the node sent before, which may take long. So the call is repeated with a longer timeout.
 * Giving up would mean that the batches that wait here have to be sent again.
 */
async function fetchRecords(
  { calls, peers }: NodeContext,
  node: NodeName,
  keys: readonly RecordKey[],
  isFollowed: () => boolean,
): Promise<RowEntries> {
  for (let timeoutMs = STREAM_STALL_MS; ; timeoutMs *= 2) {
    try {
      return await calls.call(node, 'catalog', timeoutMs, [FETCH, keys], fetchResult);
    } catch (error) {
      const isThere = isFollowed() && peers.get(node)?.isUp;
      if (!(error instanceof CallFailed) || !isThere || timeoutMs >= FETCH_TIMEOUT_MS_MAX) throw error;
    }
  }
}
