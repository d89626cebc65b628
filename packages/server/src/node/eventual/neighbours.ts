// In each region, one replica of a key is its *decider*, which serializes the key's writes (`deciders.ts`).
// The key's other replicas in that region are the decider's *neighbours*. While the decider is down or slow, a
// neighbour decides in its place. So a store that has just taken over, or has just returned, may lack recent writes.
// This file detects that case, and fetches the key from the neighbours. Asking a majority of the region is enough,
// because a majority has stored every acknowledged write. See "The decider of a key" in docs/internals/placement.md.

import { sameBytes } from '@meridian/core/base/bytes';
import type { RecordKey } from '@meridian/core/base/ids';
import type { Replica } from '@meridian/core/cluster/placement/by-distance';
import { majoritySize } from '@meridian/core/cluster/placement/by-distance';
import type { WireRows } from '@meridian/core/protocol/fields';
import { UNAVAILABLE, WELL } from '../cluster/grade.ts';
import type { Peer } from '../cluster/peer.ts';
import type { RunningRequest } from '../runtime/deadline.ts';
import { CATALOG_STALE_AFTER_MS, PEER_TIMEOUT_MS } from '../runtime/limits.ts';
import { pollUntil } from '../runtime/timing.ts';
import type { NodeContext } from '../store/context.ts';
import { withSharedStoreTimeout } from '../store/health/readiness.ts';
import { type DeciderContext, hasChoiceOfDecider, neighboursOf, replicasInDeciderOrder } from './deciders.ts';

type Dependencies = DeciderContext & Pick<NodeContext, 'calls' | 'clock' | 'lifecycle' | 'localStore' | 'sleeps'>;

// `CATALOG_STALE_AFTER_MS` (1 s) is how long a peer's last report counts as current. It is named after the catalog, but
// applies to keys here. `PEER_TIMEOUT_MS` (2 s) is the silence after which a peer counts as down.

/** A neighbour that takes longer is about to count as down, and the decider continues without it. */
export const NEIGHBOUR_FETCH_TIMEOUT_MS = CATALOG_STALE_AFTER_MS / 2;

/** Whether a neighbour may have decided a write that this store does not have yet. */
export function mayLagNeighbours(context: Dependencies, key: RecordKey): boolean {
  const { catalog, clock, peers, self, sleeps } = context;
  if (catalog.layout.isChanging) return neighboursOf(context, key).length > 0;
  if (!hasChoiceOfDecider(context, key)) return false;
  const order = replicasInDeciderOrder(context, key, self.region);
  if (order.length < 2) return false;
  const nowMs = clock.monotonicMs();
  // A neighbour may be deciding if this store is not the key's first choice, or if other nodes may be avoiding it.
  if (order[0]?.store !== self.store || nowMs < peers.ownHealth.mayBeAvoidedUntilMs) return true;
  // A neighbour may also have taken over while this machine was suspended. The check below would miss that: the
  // monotonic clock stops during a suspension, so reports from before it still look current.
  if (sleeps.sleptSinceMs(nowMs - CATALOG_STALE_AFTER_MS - PEER_TIMEOUT_MS, nowMs) > 0) return true;
  // Otherwise this store is up to date if, for each neighbour:
  // 1. It is connected, and has all writes that the neighbour had made as of less than a second ago (`caughtUpAsOfMs`).
  // 2. It has kept up like this for two seconds (`caughtUpSinceMs`), in which it has not seen the neighbour decide in
  //    its place (`lastSeenAsRivalAtMs`). That gives other nodes time to notice that this store is back, and to stop
  //    sending their writes to the neighbour.
  const isCaughtUpWith = ({ isUp, caughtUpAsOfMs, caughtUpSinceMs = nowMs, lastSeenAsRivalAtMs }: Peer): boolean =>
    isUp &&
    caughtUpAsOfMs !== undefined &&
    nowMs - caughtUpAsOfMs < CATALOG_STALE_AFTER_MS &&
    nowMs - Math.max(caughtUpSinceMs, lastSeenAsRivalAtMs) > PEER_TIMEOUT_MS;
  return !order.every(({ store }) => store === self.store || peers.nodesOf(store).some(isCaughtUpWith));
}

/**
 * A decider that may lag *announces* each write to its neighbours before committing it, and waits for their records
 * (`handover.ts`). This function omits the slow neighbours from that wait, where that is safe. With replicas A (this
 * store), B and slow C, it omits C if:
 * 1. A and B are a majority, and so together have every acknowledged write.
 * 2. C is not deciding too. A node that knows that it is slow announces all that it decides, so A would have noticed.
 */
export function withoutSlowNeighbours(
  context: Dependencies,
  neighbours: readonly Peer[],
  keys: readonly RecordKey[],
): readonly Peer[] {
  const { catalog, clock, peers } = context;
  const nowMs = clock.monotonicMs();
  // The neighbour itself reports that it is slow (not `WELL`), and has shown no recent sign of deciding.
  const isSlowAndIdle = ({ reportedGrades, lastSeenDecidingAtMs }: Peer): boolean =>
    reportedGrades.links !== WELL && nowMs - lastSeenDecidingAtMs > PEER_TIMEOUT_MS;
  const remainingNeighbours = neighbours.filter(({ storeName }) => !peers.nodesOf(storeName).every(isSlowAndIdle));
  // While this node may appear slow, it must announce to all neighbours, because they rely on that for condition 2.
  if (
    remainingNeighbours.length === neighbours.length ||
    nowMs < peers.ownHealth.mayAppearSlowUntilMs ||
    catalog.layout.isChanging
  )
    return neighbours;
  const hasMajority = (key: RecordKey): boolean => {
    const all = neighboursOf(context, key);
    const askedNeighbours = all.filter(({ store }) =>
      remainingNeighbours.some((peer) => peer.storeName === store && peer.isBootstrapped && peer.isServing),
    );
    return askedNeighbours.length + 1 >= majoritySize(all.length + 1);
  };
  return keys.every(hasMajority) ? remainingNeighbours : neighbours;
}

/** Waits briefly for the neighbours to connect. A node that has just started can be asked to decide before they have. */
export function untilNeighboursConnect(
  context: Dependencies,
  keys: readonly RecordKey[],
  { deadline }: RunningRequest,
): Promise<unknown> | undefined {
  const { clock, lifecycle, peers, self } = context;
  const leftMs = (lifecycle.startedAtMs ?? 0) + CATALOG_STALE_AFTER_MS - clock.monotonicMs();
  if (leftMs <= 0) return undefined;
  // `true`: a live node is enough, even if it cannot reach its database.
  const isConnected = ({ store }: Replica): boolean => store === self.store || peers.isStoreServing(store, true);
  const areConnected = (): boolean =>
    keys.every((key) => replicasInDeciderOrder(context, key, self.region).every(isConnected));
  return pollUntil(clock, Math.min(leftMs, deadline.leftMs / 2), areConnected);
}

/**
 * Merges into this store the records of some keys from a majority of its region, or from as many replicas as respond.
 * @throws if this store cannot write the rows
 */
export async function catchUpWithNeighbours(
  context: Dependencies,
  keys: readonly RecordKey[],
  request: RunningRequest,
): Promise<void> {
  const { catalog, self } = context;
  await untilNeighboursConnect(context, keys, request);
  const groups = Map.groupBy(keys, (key) => catalog.replicas(key));
  const fetched = await Promise.all(
    [...groups].map(([replicas, groupKeys]) => {
      const inRegion = replicas.filter(({ region }) => region === self.region);
      const neighbours = inRegion.flatMap(({ store }) =>
        store === self.store ? [] : (context.peers.bestNodeOfStore(store) ?? []),
      );
      return fetchFrom(context, neighbours, majoritySize(inRegion.length) - 1, groupKeys, request);
    }),
  );
  await mergeFetched(context, fetched.flat(), request);
}

/** Merges the rows that each neighbour has returned. */
export async function mergeFetched(
  context: Pick<NodeContext, 'clock' | 'localStore' | 'store'>,
  responses: readonly WireRows[],
  request: Pick<RunningRequest, 'deadline'>,
): Promise<void> {
  const { localStore } = context;
  const merge = async (rows: WireRows): Promise<void> => {
    const local = await localStore.readAllBytes(rows.map(([key]) => key));
    const differing = rows.filter(([, bytes], at) => !local[at] || !sameBytes(local[at], bytes));
    if (differing.length > 0) await localStore.merge(differing.map(([key, bytes]) => ({ key, bytes })));
  };
  // The rows of one neighbour are merged together, because they may belong to one atomic multi-key write.
  await withSharedStoreTimeout(context, request.deadline.leftMs, Promise.all(responses.map(merge)));
}

/** Resolves with the first `needed` responses, or with fewer once all neighbours have responded or failed. */
export function fetchFrom(
  { calls, peers }: Pick<NodeContext, 'calls' | 'peers'>,
  neighbours: readonly Peer[],
  needed: number,
  keys: readonly RecordKey[],
  { requestId, deadline }: Pick<RunningRequest, 'requestId' | 'deadline'>,
): Promise<readonly WireRows[]> {
  const askedNeighbours = neighbours.filter((peer) => peer.isBootstrapped && peers.gradeOf(peer) !== UNAVAILABLE);
  const timeoutMs = Math.ceil(Math.min(NEIGHBOUR_FETCH_TIMEOUT_MS, deadline.leftMs / 4));
  const responses: WireRows[] = [];
  return new Promise((resolve) => {
    const asking = askedNeighbours.map(async ({ node }) => {
      const rows = await calls.call(node, requestId, timeoutMs, { kind: 'fetch', keys });
      if (responses.push(rows) === needed) resolve([...responses]);
    });
    void Promise.allSettled(asking).then(() => resolve(responses));
  });
}
