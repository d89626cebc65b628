import type { RecordKey, StoreName } from '@meridian/core/ids';
import { SCAN, scanResult } from '@meridian/core/wire/calls';
import { MeridianError } from '@meridian/core/wire/errors';
import type { Peer } from '../cluster/peer.ts';
import type { NodeContext } from '../context.ts';
import { above } from '../store/pages.ts';
import { restAfter } from '../timing.ts';

const PAGE_ROWS_MAX = 1_000;
const PAGE_BYTES_MAX = 4 * 1024 * 1024;
const CALL_TIMEOUT_MS = 10_000;

export type Fingerprints = ReadonlyMap<RecordKey, Uint8Array>;

/**
 * The fingerprints of all records that a store has between two keys, page by page, with a pause after each for as long as the caller took.
 * @throws CallFailed, MeridianError
 */
export async function* fingerprintsAt(
  { calls, clock }: NodeContext,
  { node }: Peer,
  first: RecordKey,
  end: RecordKey,
): AsyncGenerator<Fingerprints> {
  for (let from = first; ; ) {
    const call = [SCAN, from, end, PAGE_ROWS_MAX, PAGE_BYTES_MAX, null, true] as const;
    const [, rows, isComplete] = await calls.call(node, 'layout', CALL_TIMEOUT_MS, call, scanResult);
    // This node has served requests while it waited for the answer.
    const startedAtMs = clock.monotonicMs();
    yield new Map(rows);
    const last = rows.at(-1);
    if (isComplete || !last) return;
    await restAfter(clock, startedAtMs);
    from = above(last[0]);
  }
}

/**
 * A node of each of these stores, without this one and retired ones.
 * @throws REPLICA_UNAVAILABLE if one cannot be reached
 */
export function reachable({ peers, self, catalog }: NodeContext, stores: Iterable<StoreName>): readonly Peer[] {
  const wanted = [...stores].filter((name) => name !== self.store && !catalog.layout.isWithout(name));
  return wanted.map((name) => {
    const peer = peers.ofStore(name);
    if (!peer || !peers.isLive(peer) || !peer.isFilled)
      throw new MeridianError('REPLICA_UNAVAILABLE', `The store ${name} cannot be reached, or is being filled.`);
    return peer;
  });
}
