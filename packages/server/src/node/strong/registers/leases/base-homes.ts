import { BoundedMap } from '@meridian/core/base/bounded-map';
import type { RecordKey } from '@meridian/core/base/ids';
import { sameBallot } from '@meridian/core/consensus/paxos/ballot';
import type { Home } from '@meridian/core/consensus/paxos/lease-scope';
import type { Accept, PaxosReply, Question } from '@meridian/core/consensus/paxos/messages';

/** An entry is needed until its proposal is known to be chosen, so this is more than the writes that are under way at once. */
const KEYS_MAX = 10_000;

/**
 * Remembers the `baseHome` of the proposals that an acceptor has accepted lately. Without it, a read that meets a write would wait for all
 * readers. Forgetting is safe, for the same reason.
 */
export class BaseHomes {
  readonly #latest = new BoundedMap<RecordKey, Pick<Accept, 'ballot' | 'baseHome'>>(KEYS_MAX);

  /** The `baseHome` of the proposal that the reply accepts or reports, if this question or an earlier one has told it. */
  after(key: RecordKey, question: Question | undefined, reply: PaxosReply): Home | undefined {
    if (reply.kind === 'refused' || reply.kind === 'stale-member') return undefined;
    if (question?.kind === 'accept' && question.baseHome !== undefined)
      this.#latest.set(key, { ballot: question.ballot, baseHome: question.baseHome });
    const latest = this.#latest.get(key);
    const ballot = reply.kind === 'accepted' ? reply.ballot : reply.accepted?.ballot;
    return sameBallot(latest?.ballot, ballot) ? latest?.baseHome : undefined;
  }
}
