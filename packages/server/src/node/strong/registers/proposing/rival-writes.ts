import { BoundedMap } from '@meridian/core/base/bounded-map';
import type { RecordKey } from '@meridian/core/base/ids';
import { type Ballot, compareBallots, type ProposerId, sameBallot } from '@meridian/core/consensus/paxos/ballot';

/** The maps can be small, because each entry is needed for only one round trip. */
const KEYS_MAX = 1_000;
/** The margin for error in a write's finishing time, which is estimated as half a round trip before its notice came. */
const SLACK_MS = 20;

/**
 * Remembers the *winners*: the writes that other proposers (*rivals*) got chosen on keys that this node is changing.
 * They show whether a rejected proposal met real contention.
 *
 * To save a round trip, a proposer may build on the value that it knows, without first preparing at a majority. It does
 * so in two ways. It reuses a *cached ballot*, which the replicas promised during its previous write of the key. Or it
 * sends an *offer*, which asks remote replicas to promise and accept in one step. Both are rejected if a rival has
 * written in the meantime. Suppose that a request starts here at 100 ms, and loses to a write from Tokyo:
 * - If Tokyo's write finished at 50 ms, the news was merely still in flight. This node was *stale*, and can retry at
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

  /** Records a rival's notice that its `ballot` was chosen, at about `atMs` on this node's monotonic clock. */
  onChosen(key: RecordKey, ballot: Ballot, atMs: number): void {
    this.#latestWrites.set(key, { ballot, atMs });
  }

  /** Whether `ballot` is the one that a rival last reported as chosen for the key. */
  hasWon(key: RecordKey, ballot: Ballot): boolean {
    const latest = this.#latestWrites.get(key);
    return latest !== undefined && sameBallot(latest.ballot, ballot);
  }

  /**
   * For an offer that all replicas declined: whether this node was only stale. It was, unless a rival's write is known
   * to have finished after the request started.
   */
  wasOfferOnlyStale(key: RecordKey, requestStartMs: number): boolean {
    const latest = this.#latestWrites.get(key);
    return !latest || latest.atMs <= requestStartMs + SLACK_MS;
  }

  /**
   * The same question for a rejected cached `ballot`. A rival that has only prepared, and so is still competing, causes
   * that rejection too. So this node was only stale if a higher ballot is also known to be chosen.
   */
  wasCachedBallotOnlyStale(key: RecordKey, requestStartMs: number, ballot: Ballot): boolean {
    const latest = this.#latestWrites.get(key);
    return (
      latest !== undefined && compareBallots(latest.ballot, ballot) > 0 && this.wasOfferOnlyStale(key, requestStartMs)
    );
  }
}
