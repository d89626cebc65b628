import type { NodeName, RecordKey } from '@meridian/core/base/ids';
import type { HeldRows } from '@meridian/core/protocol/calls/rows';
import type { WireRows } from '@meridian/core/protocol/fields';
import { computeBlockSums, computeDeltaFromSums } from '@meridian/core/replication/block-sums';
import { applyDelta } from '@meridian/core/replication/delta';
import { MESSAGE_BYTES_MAX } from '../../ports/transport.ts';
import { LARGE_BYTES, STREAM_STALL_MS } from '../runtime/limits.ts';
import type { NodeContext } from '../store/context.ts';

type Dependencies = Pick<NodeContext, 'calls' | 'hashes' | 'localStore' | 'peers'>;

const NO_ROW = new Uint8Array(0);

/**
 * Fetches a peer's records without transferring the parts that this store already has. As in rsync, the request carries
 * block checksums of the local records (`HeldRows`), and the peer responds with deltas against those records. Any
 * record may be missing from the result.
 *
 * There are two uses:
 * - The replication stream from the peer has brought deltas that this node cannot apply, and is stuck without the
 *   records. `stream` is that stream's number. All records are fetched, and the peer bases the stream's next deltas on
 *   them.
 * - The peer has announced that some large records have changed. `stream` is `null`. Only records that exist here and
 *   have a small delta are fetched, because the stream will bring the others later.
 * @throws CallFailed, MeridianError
 */
export async function fetchDifferences(
  { calls, hashes, localStore, peers }: Dependencies,
  node: NodeName,
  keys: readonly RecordKey[],
  stream: number | null,
): Promise<WireRows> {
  const localRows = await localStore.readAllBytes(keys);
  const bases = new Map(
    keys.flatMap((key, at) => (localRows[at] || stream !== null ? [[key, localRows[at] ?? NO_ROW] as const] : [])),
  );
  if (bases.size === 0) return [];
  const heldRows = { stream, sums: [...bases.values()].map(computeBlockSums) };
  const timeout = { timeoutMs: STREAM_STALL_MS + (peers.get(node)?.rttMs ?? 0) };
  const deltas = await calls.call(node, 'stream', timeout, { kind: 'fetch', keys: [...bases.keys()], heldRows });
  return deltas.flatMap(([key, delta]) => {
    const row = applyDelta(bases.get(key) ?? NO_ROW, delta, hashes.bytes, MESSAGE_BYTES_MAX);
    return row ? [[key, row] as const] : [];
  });
}

/**
 * Builds the response to a `fetchDifferences` call, from this store's rows for the requested keys.
 * @throws MalformedBytes
 */
export function buildDeltaResponse(
  { hashes }: Pick<NodeContext, 'hashes'>,
  keys: readonly RecordKey[],
  { stream, sums }: HeldRows,
  rows: WireRows,
): WireRows {
  const sumsByKey = new Map(keys.map((key, at) => [key, sums[at]]));
  return rows
    .map(([key, row]) => [key, computeDeltaFromSums(sumsByKey.get(key) ?? NO_ROW, row, hashes.bytes)] as const)
    .filter(([, delta]) => stream !== null || delta.length < LARGE_BYTES);
}
