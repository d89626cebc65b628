import { BoundedMap } from '@meridian/core/base/bounded-map';
import type { RecordKey } from '@meridian/core/base/ids';
import { type Ballot, compareBallots, type ProposerId, sameBallot } from '@meridian/core/consensus/paxos/ballot';

/** Each is needed only for a round trip. */
const KEYS_MAX = 1_000;
/** How much longer than half a round trip a notice may take to arrive. */
const SLACK_MS = 20;

/**
 * The latest writes of other proposers to the keys that this node is changing. They tell two kinds of losses apart. A write that had ended
 * before the loser began was no rival: the news of it was only under way. One that has ended later was, and more are likely to follow.
 */
export class Winners {
  readonly #latest = new BoundedMap<RecordKey, { readonly ballot: Ballot; readonly atMs: number }>(KEYS_MAX);
  readonly #rivals = new BoundedMap<RecordKey, ProposerId>(KEYS_MAX);

  /** Notes the ballot that a replica had promised when it refused one of this node. */
  onRejected(key: RecordKey, promised: Ballot): void {
    this.#rivals.set(key, promised.proposer);
  }

  /** The proposer against which this node has last lost on the key. */
  rivalOf(key: RecordKey): ProposerId | undefined {
    return this.#rivals.get(key);
  }

  /** `atMs` is about when its proposer found the ballot chosen, by this node's monotonic clock. */
  onChosen(key: RecordKey, ballot: Ballot, atMs: number): void {
    this.#latest.set(key, { ballot, atMs });
  }

  hasWon(key: RecordKey, ballot: Ballot): boolean {
    const latest = this.#latest.get(key);
    return latest !== undefined && sameBallot(latest.ballot, ballot);
  }

  /** Whether an offer that all have declined was only outdated, for a request that began at `sinceMs`. */
  wasOfferOnlyStale(key: RecordKey, sinceMs: number): boolean {
    const latest = this.#latest.get(key);
    return !latest || latest.atMs <= sinceMs + SLACK_MS;
  }

  /** The same for a cached ballot. A rival's prepare refuses that too, so the winner must be known. */
  wasCachedBallotOnlyStale(key: RecordKey, sinceMs: number, ballot: Ballot): boolean {
    const latest = this.#latest.get(key);
    return latest !== undefined && compareBallots(latest.ballot, ballot) > 0 && this.wasOfferOnlyStale(key, sinceMs);
  }
}
