import { MeridianError } from '@meridian/core/base/errors';
import type { Watch } from '../service/watch.ts';
import type { Watcher } from './watcher.ts';

/** One namespace's use of the node's watcher slots. */
interface Share {
  readonly watchers: Set<Watcher>;
  /** The slots in use: watchers, plus waiting reads that poll because no watcher could be opened. */
  slotsInUse: number;
}

/** Limits the watchers per node. One namespace may take all slots, but must yield them to namespaces with fewer. */
export class WatcherLimit {
  /** The slots in use, in all namespaces together. */
  slotsInUse = 0;
  readonly #max: number;
  readonly #shares = new Map<string, Share>();

  constructor(max: number) {
    this.#max = max;
  }

  *watchers(): Generator<Watcher> {
    for (const { watchers } of this.#shares.values()) yield* watchers;
  }

  /** @throws RATE_LIMITED */
  add(watcher: Watcher): void {
    this.#take(watcher.namespace).watchers.add(watcher);
  }

  remove(watcher: Watcher): void {
    if (this.#shares.get(watcher.namespace)?.watchers.delete(watcher)) this.#free(watcher.namespace);
  }

  /** @throws RATE_LIMITED */
  addPolling(namespace: string): Watch {
    this.#take(namespace);
    return { close: () => this.#free(namespace) };
  }

  #take(namespace: string): Share {
    const share = this.#shares.get(namespace) ?? { watchers: new Set(), slotsInUse: 0 };
    if (this.slotsInUse >= this.#max) this.#makeRoomFor(share);
    this.#shares.set(namespace, share);
    share.slotsInUse += 1;
    this.slotsInUse += 1;
    return share;
  }

  #free(namespace: string): void {
    const share = this.#shares.get(namespace) as Share;
    this.slotsInUse -= 1;
    if (--share.slotsInUse === 0) this.#shares.delete(namespace);
  }

  /** Ends the newest watcher of the namespace with the most slots. Throws unless that has two more than `requester`. */
  #makeRoomFor(requester: Share): void {
    const watchersMax = this.#max;
    const limitError = new MeridianError(
      'RATE_LIMITED',
      `This node has ${watchersMax} watchers and waiting reads, which is its limit (--watchers-max). Try again later, or at another node.`,
      { watchersMax },
    );
    const largestShare = [...this.#shares.values()].reduce(
      (one, other) => (other.slotsInUse > one.slotsInUse ? other : one),
      requester,
    );
    // If a lead of one sufficed, two namespaces would take the same slot from each other forever.
    const newestWatcher =
      largestShare.slotsInUse > requester.slotsInUse + 1 ? [...largestShare.watchers].at(-1) : undefined;
    if (!newestWatcher) throw limitError;
    newestWatcher.fail(limitError);
  }
}
