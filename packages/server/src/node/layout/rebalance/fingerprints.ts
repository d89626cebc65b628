import type { RecordKey } from '@meridian/core/base/ids';
import type { Call } from '@meridian/core/protocol/calls';
import type { Peer } from '../../cluster/peer.ts';
import { pauseForElapsedTime } from '../../runtime/timing.ts';
import type { NodeContext } from '../../store/context.ts';
import { smallestKeyAfter } from '../../store/rows/pages.ts';

type Dependencies = Pick<NodeContext, 'calls' | 'clock'>;

const PAGE = { rowsMax: 1_000, bytesMax: 4 * 1024 * 1024 };
const CALL_TIMEOUT_MS = 10_000;

export type Fingerprints = ReadonlyMap<RecordKey, Uint8Array>;

/**
 * Yields the fingerprints (short hashes) of all records that a peer has between two keys, page by page. After each page it pauses for as
 * long as the caller took to process it, which leaves time for client requests.
 * @throws CallFailed, MeridianError
 */
export async function* scanPeerFingerprints(
  { calls, clock }: Dependencies,
  { node }: Peer,
  first: RecordKey,
  end: RecordKey,
): AsyncGenerator<Fingerprints> {
  for (let from = first; ;) {
    const call: Call<'scan'> = { kind: 'scan', from, to: end, ...PAGE, isFingerprints: true };
    const { rows, isComplete } = await calls.call(node, 'layout', { timeoutMs: CALL_TIMEOUT_MS }, call);
    // The pause after this page is as long as the caller's work on it. The wait for the peer's response is
    // not included, because client requests could run during that wait.
    const startedAtMs = clock.monotonicMs();
    yield new Map(rows);
    const [lastKey] = rows.at(-1) ?? [];
    if (isComplete || lastKey === undefined) return;
    await pauseForElapsedTime(clock, startedAtMs);
    from = smallestKeyAfter(lastKey);
  }
}
