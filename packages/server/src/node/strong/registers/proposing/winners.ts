import { BoundedMap } from '@meridian/core/base/bounded-map';
import type { RecordKey } from '@meridian/core/base/ids';
import { type Ballot, compareBallots, type ProposerId, sameBallot } from '@meridian/core/consensus/paxos/ballot';

/** Each entry is needed for only one round trip. */
const KEYS_MAX = 1_000;
/** How much longer than half a round trip the notice that a write was chosen may take to arrive. */
const SLACK_MS = 20;

/**
 * Tracks other proposers' latest writes to the keys that this node is changing, to tell why a proposal was rejected.
 * Suppose that a request starts here at 100 ms, and its proposal loses to a write from Tokyo.
 * - If Tokyo's write finished at 50 ms, the news was merely still in flight. This node was stale, and can retry at
 *   once.
 * - If it finished at 150 ms, the two writes competed, and more contention is likely to follow.
 */
export class RivalWrites {
  readonly #latestWrites = new BoundedMap<RecordKey, { readonly ballot: Ballot; readonly atMs: number }>(KEYS_MAX);
  readonly #rivals = new BoundedMap<RecordKey, ProposerId>(KEYS_MAX);

  /** Records the ballot that a replica had promised when it rejected one of this node's ballots. */
  onRejected(key: RecordKey, promised: Ballot): void {
    this.#rivals.set(key, promised.proposer);
  }

  /** The proposer against which this node last lost on the key. */
  rivalOf(key: RecordKey): ProposerId | undefined {
    return this.#rivals.get(key);
  }

  /** `atMs` is approximately when the ballot's proposer found it chosen, by this node's monotonic clock. */
  onChosen(key: RecordKey, ballot: Ballot, atMs: number): void {
    this.#latestWrites.set(key, { ballot, atMs });
  }

  hasWon(key: RecordKey, ballot: Ballot): boolean {
    const latest = this.#latestWrites.get(key);
    return latest !== undefined && sameBallot(latest.ballot, ballot);
  }

  /**
   * Whether an offer that all replicas declined was merely stale rather than contended, for a request that started at
   * `requestStartMs`. An *offer* is a proposal that skips the prepare at remote replicas, and builds on the local
   * value.
   */
  wasOfferOnlyStale(key: RecordKey, requestStartMs: number): boolean {
    const latest = this.#latestWrites.get(key);
    return !latest || latest.atMs <= requestStartMs + SLACK_MS;
  }

  /**
   * Like `wasOfferOnlyStale`, for a rejected ballot that this node had cached from its previous write. A rival's
   * unfinished prepare causes such a rejection too, so a higher ballot must also be known to be chosen.
   */
  wasCachedBallotOnlyStale(key: RecordKey, requestStartMs: number, ballot: Ballot): boolean {
    const latest = this.#latestWrites.get(key);
    return (
      latest !== undefined && compareBallots(latest.ballot, ballot) > 0 && this.wasOfferOnlyStale(key, requestStartMs)
    );
  }
}
