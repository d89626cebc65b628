import { BoundedMap } from '@meridian/core/base/bounded-map';
import type { RecordKey } from '@meridian/core/base/ids';
import { sameBallot } from '@meridian/core/consensus/paxos/ballot';
import type { Home } from '@meridian/core/consensus/paxos/lease-scope';
import type { Accept, PaxosReply, Question } from '@meridian/core/consensus/paxos/messages';

/** An entry is needed until its proposal is known to be chosen, so this limit exceeds the number of concurrent writes. */
const KEYS_MAX = 10_000;

/**
 * A value's *home* is the store that wrote it, and a read lease may cover only the values of certain homes. If Tokyo's
 * lease covers only values written in Tokyo, a write that replaces a value from Frankfurt need not wait for Tokyo.
 * So an accept names the home of the value that it replaces (`baseHome`).
 *
 * This class caches the `baseHome` of recent accepts, so that a read that finds the new value need not
 * wait for all lease holders either. Evicting an entry is safe, because the read then just waits for all of them.
 */
export class BaseHomes {
  readonly #latestAccepts = new BoundedMap<RecordKey, Pick<Accept, 'ballot' | 'baseHome'>>(KEYS_MAX);

  /**
   * Call this after the acceptor has replied to a Paxos message (`question`). Returns the `baseHome` of the proposal
   * that the reply accepts or reports, if this message or an earlier one carried it.
   */
  recordAndGetBaseHome(key: RecordKey, question: Question | undefined, reply: PaxosReply): Home | undefined {
    if (reply.kind === 'refused' || reply.kind === 'stale-member') return undefined;
    if (question?.kind === 'accept' && question.baseHome !== undefined)
      this.#latestAccepts.set(key, { ballot: question.ballot, baseHome: question.baseHome });
    const latest = this.#latestAccepts.get(key);
    const ballot = reply.kind === 'accepted' ? reply.ballot : reply.accepted?.ballot;
    return sameBallot(latest?.ballot, ballot) ? latest?.baseHome : undefined;
  }
}
