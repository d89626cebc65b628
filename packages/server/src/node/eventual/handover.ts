import { MeridianError } from '@meridian/core/base/errors';
import type { NodeName, RecordKey } from '@meridian/core/base/ids';
import type { WireRows } from '@meridian/core/protocol/fields';
import { CallFailed } from '../cluster/calls.ts';
import type { Peer } from '../cluster/peer.ts';
import type { RunningRequest } from '../runtime/deadline.ts';
import { PEER_TIMEOUT_MS } from '../runtime/limits.ts';
import { sleep } from '../runtime/timing.ts';
import type { NodeContext } from '../store/context.ts';
import { changedSinceReadError, type KeyAccess } from '../store/writes/next-record.ts';
import { type DeciderContext, neighboursOf, replicasInDeciderOrder } from './deciders.ts';
import {
  mayLagNeighbours,
  mergeFetched,
  NEIGHBOUR_FETCH_TIMEOUT_MS,
  untilNeighboursConnect,
  withoutSlowNeighbours,
} from './neighbours.ts';

type Dependencies = DeciderContext &
  Pick<NodeContext, 'calls' | 'clock' | 'clusterClock' | 'lifecycle' | 'localStore' | 'sleeps'>;

// In each region, one replica of a key is its *decider* (`deciders.ts`), which serializes the key's read-modify-writes
// (*updates*). The key's other replicas in the region are its *neighbours*. In a restart or a layout change, the role
// passes from store A to store B. Nodes learn of that at different times, so for a while both stores receive updates.
//
// So a store that may not be the only decider *announces* each update to its neighbours before committing it. When A
// announces, B finishes the commits that it has started, aborts the updates of the same keys that it has only
// announced, and responds with its records. Of two concurrent updates, at least one thus sees the other or is aborted,
// and restarts. Stores that cannot reach each other still both decide.

/** An update between its announcement and its commit. */
interface AnnouncedUpdate {
  readonly keys: readonly RecordKey[];
  /** Set if the update must restart: a neighbour has announced one of the same keys, or has not responded. */
  mustRestart: boolean;
}

/** The timeout for a neighbour that is unlikely to be deciding, and may never respond: it has a stalled disk, no database or bad links. */
const SHORT_FETCH_TIMEOUT_MS = 50;
/** The minimum delay before a create or an edit (a partial update) is announced again. */
const REANNOUNCE_MS = 5;

/**
 * Sends and handles announcements. They are needed for updates, and also for creates and ordered edits
 * (`isOrderedEdit`), whose results depend on the key's current state too.
 */
export class Handover {
  readonly #context: Dependencies;
  readonly #announced = new Set<AnnouncedUpdate>();
  readonly #committing = new Set<Promise<unknown>>();

  constructor(context: Dependencies) {
    this.#context = context;
  }

  /** Whether a write depends on the current state of its keys, and another store of this region may be deciding them. */
  isNeeded(accesses: readonly KeyAccess[], request: RunningRequest): boolean {
    return accesses.some(
      (one) =>
        (dependsOnRead(one) || one.mutation?.kind === 'create' || isOrderedEdit(one.mutation, request)) &&
        neighboursOf(this.#context, one.key).length > 0,
    );
  }

  /**
   * Commits a write for which `isNeeded` holds, by calling `commitWrite`. The write is announced first only if a
   * neighbour may have decided something that this store lacks (`mayLagNeighbours`). The key's usual decider in a
   * stable, healthy region therefore commits at once.
   * @throws CONDITION_FAILED if the write's keys must be read again. A write that has read no key gets
   * SHUTTING_DOWN or RATE_LIMITED instead.
   */
  async commit<Result>(
    accesses: readonly KeyAccess[],
    request: RunningRequest,
    commitWrite: () => Promise<Result>,
  ): Promise<Result> {
    const { clock, lifecycle } = this.#context;
    const keys = accesses.map(({ key }) => key);
    const accessWithRead = accesses.find(dependsOnRead);
    while (keys.some((key) => mayLagNeighbours(this.#context, key))) {
      const announced = { keys, mustRestart: false };
      this.#announced.add(announced);
      try {
        if (!(await this.#announce(keys, request))) announced.mustRestart = true;
      } finally {
        this.#announced.delete(announced);
      }
      if (!announced.mustRestart) break;
      if (accessWithRead) throw changedSinceReadError(accessWithRead.key);
      // Any other write has nothing to reread, so it is only announced again. Each store waits for a different time, or
      // two such writes would abort each other every time.
      await sleep(clock, REANNOUNCE_MS * this.#rankAmongNeighbours(keys));
      if (request.deadline.leftMs < request.timeoutMs / 4) throw announcementFailedError();
    }
    // The next decider may have taken over as soon as this node told its peers that it is stopping.
    if (lifecycle.isStopping && this.#neighboursOf(keys).length > 0)
      throw accessWithRead ? changedSinceReadError(accessWithRead.key) : stoppingError();
    const committing = commitWrite();
    this.#committing.add(committing);
    return await committing.finally(() => this.#committing.delete(committing));
  }

  /** This store's position among its neighbours, in the order of their names, from 1. */
  #rankAmongNeighbours(keys: readonly RecordKey[]): number {
    return 1 + this.#neighboursOf(keys).filter(({ storeName }) => storeName < this.#context.self.store).length;
  }

  /**
   * Handles a neighbour's announcement: aborts this store's announced updates of the same keys, and resolves once the
   * commits that it has already started are done. Its records then include all updates that could not be aborted.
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
   * announce its own updates. An announcement of other keys makes no rival. Otherwise A's announcements would make B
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
    const { calls, clock } = this.#context;
    let haveAllResponded = true;
    // An announcement is a `fetch` of the keys' rows, marked `isDeciding`. If `isAwaited` is false, the neighbour gets
    // the short timeout, and the update proceeds even without its response.
    const ask = ({ node }: Peer, isAwaited: boolean): Promise<WireRows> => {
      const timeoutMs = Math.ceil(
        Math.min(isAwaited ? NEIGHBOUR_FETCH_TIMEOUT_MS : SHORT_FETCH_TIMEOUT_MS, request.deadline.leftMs / 4),
      );
      return calls
        .call(node, request.requestId, timeoutMs, { kind: 'fetch', keys, isDeciding: true })
        .catch((error: unknown) => {
          if (isAwaited && error instanceof CallFailed) haveAllResponded = false;
          return [];
        });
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
    await mergeFetched(this.#context, await Promise.all(responses), request);
    return haveAllResponded;
  }
}

/** Whether a write is valid only if its key is unchanged since it was read. */
function dependsOnRead({ update, rejectsOverlap }: KeyAccess): boolean {
  return update !== undefined || Boolean(rejectsOverlap);
}

/**
 * Whether this is an edit such as `INCR` whose request asks to be ordered with updates, as Redis commands do. Its
 * effect merges with any other edit, but its result is correct only if it has seen the earlier edits.
 */
export function isOrderedEdit(mutation: KeyAccess['mutation'], { isOrderedWithUpdates }: RunningRequest): boolean {
  return isOrderedWithUpdates === true && mutation?.kind === 'edit';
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
