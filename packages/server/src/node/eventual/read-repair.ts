import type { RecordKey } from '@meridian/core/base/ids';
import { encodeRecord } from '@meridian/core/record/codec/record-codec';
import { type QuorumRead, staleReplicas } from '@meridian/core/replication/quorums/read';
import { REPAIR_WAIT_MS } from '../runtime/limits.ts';
import type { NodeContext } from '../store/context.ts';

type Dependencies = Pick<NodeContext, 'calls' | 'localStore' | 'log' | 'metrics' | 'peers' | 'self'>;

/** Read repair: sends the merged record of a quorum read to the replicas that returned stale data. Runs in the background. */
export function repairReplicas(
  { self, localStore, peers, calls, log, metrics }: Dependencies,
  key: RecordKey,
  read: QuorumRead,
  requestId: string,
): void {
  const stale = staleReplicas(read);
  if (!read.merged || stale.length === 0) return;
  const bytes = encodeRecord(read.merged);
  for (const store of stale) {
    metrics.readRepairs += 1;
    const peer = peers.bestNodeOfStore(store);
    const repaired =
      store === self.store
        ? localStore.merge([{ key, bytes }])
        : peer && calls.call(peer.node, requestId, REPAIR_WAIT_MS, { kind: 'merge', rows: [[key, bytes]] });
    repaired?.catch((error: unknown) =>
      log.debug(
        { event: 'repair.read_repair_failed', requestId, store, reason: (error as Error).message },
        'read repair failed to update a stale replica; replication will update it later',
      ),
    );
  }
}
