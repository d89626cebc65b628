import { type ExpiryPromise, lowerExpiryPromise } from '@meridian/core/replication/expiry-promise';
import type { UpdateView } from '../../ports/store.ts';
import { Job } from '../runtime/job.ts';
import { EXPIRED_KEPT_MS } from '../runtime/limits.ts';
import type { NodeContext } from '../store/context.ts';
import { encodeExpiryPromiseEntry, readExpiryPromise } from '../store/metadata/expiry-promise-entry.ts';

type Dependencies = Pick<NodeContext, 'clock' | 'clusterClock' | 'log' | 'peers' | 'status' | 'store'>;

/**
 * Maintains this store's expiry promise: a time T such that the store will never extend the TTL of a value that had
 * expired by T (`replication/expiry-promise.ts`). Pings carry T to the other stores, which need it before they remove
 * an expired record.
 * The code calls T `pastMs`. Raising T costs a disk write. So T is raised only when this store has expired records to
 * remove, or when another store has announced a higher T for the same reason. An idle cluster writes nothing.
 */
export class ExpiryPromises {
  readonly job: Job;
  readonly #context: Dependencies;

  constructor(context: Dependencies) {
    this.#context = context;
    this.job = new Job(context, {
      name: 'expiry-promise',
      isDue: () => this.#isDue(),
      pass: () => this.#alignWithPeers(),
    });
  }

  /**
   * This store's expiry promise, as saved on disk: the store will never extend the TTL of a value that had expired by
   * this time.
   */
  get promisedPastMs(): number {
    return readExpiryPromise(this.#context.store).pastMs;
  }

  /**
   * The current upper limit for this store's expiry promise. It is `EXPIRED_KEPT_MS` in the past, so that even a node
   * with a slower clock has stopped returning the values that the promise covers. It is 0 while the cluster time is
   * unknown.
   */
  get expiryCutoffMs(): number {
    const { clusterClock } = this.#context;
    return clusterClock.knowsMajorityOfClocks ? clusterClock.wallMs() - EXPIRED_KEPT_MS : 0;
  }

  /**
   * Keeps this store's expiry promise in step with its peers, which need it to remove expired records.
   * Raises the promised time to the highest of any peer, but not beyond `expiryCutoffMs`. If the promised time is
   * in the future because the clock was set back, lowers it instead.
   */
  #alignWithPeers(): Promise<void> {
    return this.#isPromiseInFuture ? this.#lowerTo(this.expiryCutoffMs) : this.raiseTo(this.#targetPastMs);
  }

  #isDue(): boolean {
    const { clusterClock, status } = this.#context;
    // Wait until the cluster time is known, and peers may rely on this store to be complete (`mayVote`).
    if (!clusterClock.knowsMajorityOfClocks || !status.mayVote) return false;
    return this.#isPromiseInFuture || this.#targetPastMs > this.promisedPastMs;
  }

  get #isPromiseInFuture(): boolean {
    return this.promisedPastMs > this.#context.clusterClock.wallMs();
  }

  get #targetPastMs(): number {
    return Math.min(this.#highestPeerPromiseMs(), this.expiryCutoffMs);
  }

  /**
   * Promises that this store will never extend the TTL of a value that had expired by `pastMs`. Does
   * nothing if that is already promised. The promise is durable when this resolves.
   * @throws StoreFailedError
   */
  async raiseTo(pastMs: number): Promise<void> {
    if (pastMs <= this.promisedPastMs) return;
    await this.#updatePromise((currentPromise) =>
      pastMs > currentPromise.pastMs ? { ...currentPromise, pastMs } : undefined,
    );
  }

  /**
   * Makes a newly bootstrapped store honor the expiry promise of the lost disk that it may replace. Peers may have
   * relied on that promise to remove records. Each such peer has itself made a promise that covers those records. So
   * this store adopts the highest promise of any peer, regardless of this node's clock.
   */
  adoptHighestPromise(): Promise<void> {
    return this.raiseTo(this.#highestPeerPromiseMs());
  }

  /** The old, higher promise stays in force for the writes that this store has merged so far (`view.claims`). */
  #lowerTo(pastMs: number): Promise<void> {
    return this.#updatePromise((currentPromise, view) =>
      pastMs < currentPromise.pastMs ? lowerExpiryPromise(currentPromise, pastMs, view.claims) : undefined,
    );
  }

  #highestPeerPromiseMs(): number {
    let highestMs = 0;
    for (const { expiryPromiseMs } of this.#context.peers.all()) highestMs = Math.max(highestMs, expiryPromiseMs);
    return highestMs;
  }

  /**
   * Updates the expiry promise on disk in one transaction. `change` returns the new promise, or `undefined` to leave it
   * as it is.
   */
  #updatePromise(
    change: (currentPromise: ExpiryPromise, view: UpdateView) => ExpiryPromise | undefined,
  ): Promise<void> {
    return this.#context.store.update([], (view) => {
      const newPromise = change(readExpiryPromise(view), view);
      return {
        writes: [],
        metadataEntries: newPromise ? encodeExpiryPromiseEntry(newPromise) : new Map(),
        // Lets this update succeed on a full disk, because removals that free space are waiting for it.
        leadsToRemoval: true,
        result: undefined,
      };
    });
  }
}
