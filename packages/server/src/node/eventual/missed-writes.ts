// Fetches on demand the writes that this store missed while its node was down.

import { namespaceIdOf, type RecordKey } from '@meridian/core/base/ids';
import type { Replica } from '@meridian/core/cluster/placement/by-distance';
import type { RunningRequest } from '../runtime/deadline.ts';
import { storeTooSlow } from '../runtime/errors.ts';
import type { ClusterView, NodeContext } from '../store/context.ts';
import { sourcesOfMissedWrites, untilConnected } from '../store/freshness/missed-sources.ts';
import { fetchFrom, mergeFetched } from './neighbours.ts';

type Dependencies = ClusterView &
  Pick<NodeContext, 'calls' | 'catchUp' | 'clock' | 'lifecycle' | 'localStore' | 'status'>;
type Request = Pick<RunningRequest, 'requestId' | 'deadline'>;

/**
 * Whether this region's clients may have written a key of an eventual namespace while this node was
 * down, and this store lacks that write.
 */
export function mayHaveMissedWrites(context: Dependencies, key: RecordKey): boolean {
  if (!context.catchUp.isBehind) return false;
  const { catalog, status } = context;
  const namespace = catalog.byId(namespaceIdOf(key));
  if (namespace === 'dropped' || namespace?.mode !== 'eventual' || !catalog.isReplicaHere(key)) return false;
  // False if the store is stalled or its last write failed, so that it could not merge fetched writes promptly.
  if (!status.isStoreFitToCoordinate) return false;
  return sourcesOfMissedWrites(context, catalog.replicas(key)).stores.length > 0;
}

/** Merges the missed writes that can be fetched in half of the request's remaining time. Never rejects. */
export async function fetchMissedWrites(
  context: Dependencies,
  keys: readonly RecordKey[],
  request: Request,
): Promise<void> {
  const groups = Map.groupBy(keys, (key) => context.catalog.replicas(key));
  const merged = Promise.all(
    [...groups].map(([replicas, groupKeys]) => fetchGroup(context, replicas, groupKeys, request)),
  ).then((fetched) => mergeFetched(context, fetched.flat(), request));
  await request.deadline
    .subDeadline(1 / 2)
    .race(merged, storeTooSlow)
    .catch(() => undefined);
}

async function fetchGroup(
  context: Dependencies,
  replicas: readonly Replica[],
  keys: readonly RecordKey[],
  request: Request,
) {
  const { peers } = context;
  // `stores` may have writes that this store missed, and `needed` of them must respond.
  const { stores, needed } = sourcesOfMissedWrites(context, replicas);
  await untilConnected(context, stores, needed);
  return fetchFrom(
    context,
    stores.flatMap((store) => peers.bestNodeOfStore(store) ?? []),
    needed,
    keys,
    request,
  );
}
