import { MeridianError } from '@meridian/core/base/errors';
import { type NodeName, type RecordKey, storeNameOf } from '@meridian/core/base/ids';
import { EMPTY_VECTOR, sequenceIn, type VersionVector } from '@meridian/core/record/causality/version-vector';
import { decodeVector } from '@meridian/core/record/codec/record-codec';
import type { Peer } from '../cluster/peer.ts';
import { Deadline, type RunningRequest } from '../runtime/deadline.ts';
import { outcomeUnknown } from '../runtime/errors.ts';
import { PEER_TIMEOUT_MS, PING_MS } from '../runtime/limits.ts';
import { sleep } from '../runtime/timing.ts';
import type { NodeContext } from '../store/context.ts';
import { changedSinceReadError, type KeyAccess } from '../store/writes/next-record.ts';
import { type AnnouncementContext, Announcements } from './announcements.ts';
import { type DeciderContext, neighboursOf, replicasInDeciderOrder } from './deciders.ts';
import {
  fetchFrom,
  mayLagNeighbours,
  NEIGHBOUR_FETCH_TIMEOUT_MS,
  untilNeighboursConnect,
  withoutSlowNeighbours,
} from './neighbours.ts';

type Dependencies = DeciderContext & AnnouncementContext & Pick<NodeContext, 'lifecycle' | 'sleeps'>;

// In each region, one replica of a key is its *decider* (`deciders.ts`), which serializes the key's writes. The key's
// other replicas in the region are its *neighbours*. In a restart or a layout change, the role passes from store A to
// store B. Nodes learn of that at different times, so for a while both stores receive writes.
//
// So a store that may not be the only decider *announces* each write to its neighbours before committing it. When A
// announces, B finishes the commits that it has started, aborts the writes of the same keys that it has only
// announced, and responds with its records. Of two concurrent writes, at least one thus sees the other or is aborted,
// and restarts. Stores that cannot reach each other still both decide.

/** A write between its announcement and its commit. */
interface AnnouncedWrite {
  readonly keys: readonly RecordKey[];
  /** Set if the write must be announced again: a neighbour has announced one of the same keys, or has not responded. */
  mustRestart: boolean;
}

/** The timeout for a neighbour that is unlikely to be deciding, and may never respond: it has a stalled disk, no database or bad links. */
const SHORT_FETCH_TIMEOUT_MS = 50;
/** The minimum delay before a write is announced again. */
const REANNOUNCE_MS = 5;

/** Sends and handles announcements. */
export class Handover {
  readonly #context: Dependencies;
  readonly #announcements: Announcements;
  readonly #announced = new Set<AnnouncedWrite>();
  readonly #committing = new Set<Promise<unknown>>();

  constructor(context: Dependencies) {
    this.#context = context;
    this.#announcements = new Announcements(context);
  }

  /** Whether another store of this region may be deciding one of the keys. */
  isNeeded(accesses: readonly KeyAccess[]): boolean {
    return accesses.some(({ key }) => neighboursOf(this.#context, key).length > 0);
  }

  /**
   * Commits a write for which `isNeeded` holds, by calling `commitWrite`. The write is announced first only if a
   * neighbour may have decided something that this store lacks (`mayLagNeighbours`). The key's usual decider in a
   * stable, healthy region therefore commits at once.
   * @throws SHUTTING_DOWN, RATE_LIMITED. An update gets CONDITION_FAILED instead, so that it starts again
   */
  async commit<Result>(
    accesses: readonly KeyAccess[],
    request: RunningRequest,
    commitWrite: () => Promise<Result>,
  ): Promise<Result> {
    const { clock, lifecycle } = this.#context;
    const keys = accesses.map(({ key }) => key);
    const updated = accesses.find(({ update }) => update !== undefined);
    while (keys.some((key) => mayLagNeighbours(this.#context, key))) {
      const announced = { keys, mustRestart: false };
      this.#announced.add(announced);
      try {
        if (!(await this.#announce(keys, request))) announced.mustRestart = true;
      } finally {
        this.#announced.delete(announced);
      }
      if (!announced.mustRestart) break;
      if (updated) throw changedSinceReadError(updated.key);
      // Each store waits for a different time, or two writes would abort each other every time.
      await sleep(clock, REANNOUNCE_MS * this.#rankAmongNeighbours(keys));
      if (request.deadline.leftMs < request.timeoutMs / 4) throw announcementFailedError();
    }
    // The next decider may have taken over as soon as this node told its peers that it is stopping.
    if (lifecycle.isStopping && this.#neighboursOf(keys).length > 0)
      throw updated ? changedSinceReadError(updated.key) : stoppingError();
    const committing = commitWrite();
    this.#committing.add(committing);
    try {
      return await committing;
    } finally {
      this.#committing.delete(committing);
    }
  }

  /** Whether this node has missed so many pings during a request that its neighbours may have taken over. */
  wasFrozenDuring({ deadline: { startedAtMs } }: RunningRequest): boolean {
    const { clock, peers, sleeps } = this.#context;
    return peers.wasPausedSince(startedAtMs) || sleeps.sleptSinceMs(startedAtMs, clock.monotonicMs()) > PING_MS;
  }

  /**
   * Call this before a write is acknowledged, if `wasFrozenDuring` holds. A neighbour may have decided the key without
   * that write, and only one of the two clients may be told of success.
   * @throws OUTCOME_UNKNOWN if a neighbour has made a write of one of the keys that this one does not follow
   */
  async ensureNotReplaced(written: ReadonlyMap<RecordKey, VersionVector>, request: RunningRequest): Promise<void> {
    const keys = [...written.keys()];
    const neighbours = this.#neighboursOf(keys);
    const stores = new Set(keys.flatMap((key) => neighboursOf(this.#context, key).map(({ store }) => store)));
    // A neighbour's acknowledged write is on a majority of the region, and this store is not part of it.
    const needed = Math.ceil(stores.size / 2);
    const deadline = new Deadline(this.#context.clock, 4 * NEIGHBOUR_FETCH_TIMEOUT_MS);
    const responses = await fetchFrom(this.#context, neighbours, needed, keys, { ...request, deadline });
    for (const [key, bytes] of responses.flat())
      for (const [store, sequence] of decodeVector(bytes))
        if (stores.has(storeNameOf(store)) && sequence > sequenceIn(written.get(key) ?? EMPTY_VECTOR, store))
          throw outcomeUnknown(
            'This node was paused during the write, and another replica of its region has written the key meanwhile.',
            {},
          );
  }

  /** This store's position among its neighbours, in the order of their names, from 1. */
  #rankAmongNeighbours(keys: readonly RecordKey[]): number {
    return 1 + this.#neighboursOf(keys).filter(({ storeName }) => storeName < this.#context.self.store).length;
  }

  /**
   * Handles a neighbour's announcement: aborts this store's announced writes of the same keys, and resolves once the
   * commits that it has already started are done. Its records then include all writes that could not be aborted.
   */
  onAnnounced(from: NodeName, keys: readonly RecordKey[]): Promise<unknown> {
    this.#recordRival(from, keys);
    const announcedKeys = new Set(keys);
    for (const announced of this.#announced)
      if (announced.keys.some((key) => announcedKeys.has(key))) announced.mustRestart = true;
    return Promise.allSettled(this.#committing);
  }

  /**
   * Records that a peer is deciding keys, so that announcements go to it even if it is slow. If this store should be
   * the decider of one of those keys, the peer is also a *rival*: for a while, `mayLagNeighbours` makes this store
   * announce its own writes. An announcement of other keys makes no rival. Otherwise A's announcements would make B
   * announce, and B's would make A announce, forever.
   */
  #recordRival(from: NodeName, keys: readonly RecordKey[]): void {
    const { clock, peers, self } = this.#context;
    const peer = peers.get(from);
    if (peer) peer.lastSeenDecidingAtMs = clock.monotonicMs();
    if (peer && keys.some((key) => replicasInDeciderOrder(this.#context, key, self.region)[0]?.store === self.store))
      for (const node of peers.nodesOf(peer.storeName)) node.lastSeenAsRivalAtMs = clock.monotonicMs();
  }

  #neighboursOf(keys: readonly RecordKey[]): readonly Peer[] {
    const { peers } = this.#context;
    const stores = new Set(keys.flatMap((key) => neighboursOf(this.#context, key).map(({ store }) => store)));
    return [...stores]
      .flatMap((store) => peers.bestNodeOfStore(store) ?? [])
      .filter((peer) => peers.isLive(peer) && !peers.isPingOverdue(peer) && !peers.isRetired(peer));
  }

  /**
   * Announces the keys, and merges the neighbours' records into this store. Returns whether every neighbour that may be
   * deciding has responded. If a neighbour is down, the next attempt skips it.
   */
  async #announce(keys: readonly RecordKey[], request: RunningRequest): Promise<boolean> {
    const { clock } = this.#context;
    // If `isAwaited` is false, the neighbour gets the short timeout, and the write proceeds even without its response.
    const ask = (peer: Peer, isAwaited: boolean): Promise<boolean> => {
      const timeoutMs = Math.ceil(
        Math.min(isAwaited ? NEIGHBOUR_FETCH_TIMEOUT_MS : SHORT_FETCH_TIMEOUT_MS, request.deadline.leftMs / 4),
      );
      const responding = this.#announcements.announce(peer, keys, timeoutMs, request);
      return isAwaited ? responding : responding.then(() => true);
    };
    await untilNeighboursConnect(this.#context, keys, request);
    const neighbours = this.#neighboursOf(keys);
    // Slow neighbours that have announced nothing recently are not deciding, and may be omitted.
    const possibleDeciders = withoutSlowNeighbours(this.#context, neighbours, keys);
    const responses = neighbours.flatMap((peer) => {
      const { isServing, isShuttingDown, connectedAtMs } = peer;
      // Await a peer that can reach its store (`isServing`), or that is stopping and may still be finishing commits.
      if (possibleDeciders.includes(peer)) return ask(peer, isServing || isShuttingDown);
      // A reconnected neighbour may have decided alone while it was cut off. But a bad link reconnects all
      // the time, so use the short timeout.
      return clock.monotonicMs() - connectedAtMs <= PEER_TIMEOUT_MS ? ask(peer, false) : [];
    });
    return !(await Promise.all(responses)).includes(false);
  }
}

function stoppingError(): MeridianError {
  return new MeridianError('SHUTTING_DOWN', 'This node is stopping. Nothing was written. Try another node.');
}

/**
 * The error for a write whose announcements kept failing. Its code is not `REPLICA_UNAVAILABLE`, which would send the
 * write on to another region, whose copy lags behind the replicas that are writing here.
 */
function announcementFailedError(): MeridianError {
  return new MeridianError(
    'RATE_LIMITED',
    'Another replica in this region may be writing this key, and did not respond in time. Nothing was written. Try again later.',
  );
}
