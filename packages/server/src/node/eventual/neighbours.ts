import { sameBytes } from '@meridian/core/base/bytes';
import type { RecordKey } from '@meridian/core/base/ids';
import type { Replica } from '@meridian/core/cluster/placement/by-distance';
import { majoritySize } from '@meridian/core/cluster/placement/by-distance';
import { FETCH, fetchResult } from '@meridian/core/protocol/calls';
import type { WireRows } from '@meridian/core/protocol/message-fields';
import { UNAVAILABLE, WELL } from '../cluster/grade.ts';
import type { Peer } from '../cluster/peer.ts';
import type { RunningRequest } from '../runtime/deadline.ts';
import { CATALOG_STALE_AFTER_MS, PEER_TIMEOUT_MS } from '../runtime/limits.ts';
import { pollUntil } from '../runtime/timing.ts';
import type { NodeContext } from '../store/context.ts';
import { withSharedStoreTimeout } from '../store/health/readiness.ts';
import { type DeciderContext, hasChoiceOfDecider, neighboursOf, replicasInDeciderOrder } from './deciders.ts';

type Dependencies = DeciderContext & Pick<NodeContext, 'calls' | 'clock' | 'lifecycle' | 'localStore' | 'sleeps'>;

/**
 * In each region, one replica of a key is its *decider*, which serializes the key's read-modify-writes (`deciders.ts`).
 * Its *neighbours* are the key's other replicas in that region. A majority of the region has every acknowledged write,
 * but a store that has just taken over or just returned may not be part of that majority. So the store fetches the key
 * from its neighbours before it decides.
 */

// Two limits on a peer's silence are used here. After `CATALOG_STALE_AFTER_MS` (1 s), this node no longer assumes that
// it has the peer's latest changes, of the catalog or of any key. After `PEER_TIMEOUT_MS` (2 s), the peer is down.

/** A neighbour that takes longer is about to count as down, and the decider continues without it. */
export const NEIGHBOUR_FETCH_TIMEOUT_MS = CATALOG_STALE_AFTER_MS / 2;

/** Whether a neighbour may have decided a write that this store does not have yet. */
export function mayLagNeighbours(context: Dependencies, key: RecordKey): boolean {
  const { catalog, clock, peers, self, sleeps } = context;
  if (catalog.layout.isChanging) return neighboursOf(context, key).length > 0;
  if (!hasChoiceOfDecider(context, key)) return false;
  const [first, ...others] = replicasInDeciderOrder(context, key, self.region);
  if (others.length === 0) return false;
  // This store may lag if it is not the first choice, or if other nodes may be routing around it because it is slow.
  if (first?.store !== self.store || clock.monotonicMs() < peers.ownHealth.mayBeAvoidedUntilMs) return true;
  const nowMs = clock.monotonicMs();
  // This store may also lag after its machine was suspended. The check below would miss that, because the neighbours'
  // reports from before the suspension still look recent for `CATALOG_STALE_AFTER_MS`.
  if (sleeps.sleptSinceMs(nowMs - CATALOG_STALE_AFTER_MS - PEER_TIMEOUT_MS, nowMs) > 0) return true;
  // This store must have kept up with each neighbour for `PEER_TIMEOUT_MS`, with no sign that the neighbour decides in
  // its place. Other nodes may keep sending updates to the neighbour until they have noticed that this node is back.
  // This store has every write that the neighbour had made by `caughtUpAsOfMs`, and has kept up without a break since
  // `caughtUpSinceMs`. A *rival* is a neighbour that was seen deciding in this store's place.
  const isCaughtUpWith = ({ caughtUpAsOfMs, caughtUpSinceMs = nowMs, lastSeenAsRivalAtMs }: Peer): boolean =>
    caughtUpAsOfMs !== undefined &&
    nowMs - caughtUpAsOfMs < CATALOG_STALE_AFTER_MS &&
    nowMs - Math.max(caughtUpSinceMs, lastSeenAsRivalAtMs) > PEER_TIMEOUT_MS;
  return !others.every(({ store }) => peers.nodesOf(store).some(isCaughtUpWith));
}

/**
 * Omits the neighbours that respond slowly, where that is safe. With replicas A (this store), B and slow C, asking B is
 * enough: A and B are a majority, and so have every acknowledged write. But C may be acting as decider itself. A slow
 * decider announces each write to the others before it commits, so C is omitted only if it has announced none recently.
 */
export function withoutSlowNeighbours(
  context: Dependencies,
  neighbours: readonly Peer[],
  keys: readonly RecordKey[],
): readonly Peer[] {
  const { catalog, clock, peers } = context;
  const nowMs = clock.monotonicMs();
  // `reportedGrades.links` is the neighbour's own rating of its links, and `WELL` means healthy.
  const isSlowAndIdle = ({ reportedGrades, lastSeenDecidingAtMs }: Peer): boolean =>
    reportedGrades.links !== WELL && nowMs - lastSeenDecidingAtMs > PEER_TIMEOUT_MS;
  const remainingNeighbours = neighbours.filter(({ storeName }) => !peers.nodesOf(storeName).every(isSlowAndIdle));
  // Omit nobody while the others may consider this node itself slow (`mayAppearSlowUntilMs`), or during a layout
  // change.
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
  // The rows of one neighbour are merged together, because they may belong to one atomic multi-key step.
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
      const rows = await calls.call(node, requestId, timeoutMs, [FETCH, keys], fetchResult);
      if (responses.push(rows) === needed) resolve([...responses]);
    });
    void Promise.allSettled(asking).then(() => resolve(responses));
  });
}
