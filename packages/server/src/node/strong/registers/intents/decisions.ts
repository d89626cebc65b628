import { namespaceIdOf, recordKey } from '@meridian/core/base/ids';
import type { TransactionAttempt } from '@meridian/core/consensus/paxos/register';
import { ballotOf, type Fate, hasTrace } from '@meridian/core/consensus/transactions/traces';
import type { OperationCall } from '../proposing/operation-run.ts';
import type { Errands } from './intent-proposer.ts';
import type { Fates } from './status-cache.ts';

/**
 * Determines whether an attempt has committed, and fences its keys so that the outcome can no longer change. Any node may do this at any
 * time, without the attempt's coordinator and without waiting for a timeout (rule 4 in docs/internals/transactions.md).
 */
export class Decisions {
  readonly #errands: Errands;
  readonly #fates: Fates;
  readonly #running = new Map<string, Promise<Fate>>();

  constructor(errands: Errands, fates: Fates) {
    this.#errands = errands;
    this.#fates = fates;
  }

  /** `call.key` may be any key in the attempt's namespace. @throws QUORUM_UNAVAILABLE, RATE_LIMITED */
  decide(attempt: TransactionAttempt, call: OperationCall): Promise<Fate> {
    const { id } = attempt;
    const known = this.#fates.of(id);
    if (known) return Promise.resolve(known);
    // Join a decision that is already running, because two concurrent decisions on one node would preempt each other's fences.
    const running = this.#running.get(id);
    if (running) return call.deadline.race(running, () => new Error('late')).catch(() => this.#decide(attempt, call));
    const deciding = this.#decide(attempt, call).finally(() => this.#running.delete(id));
    this.#running.set(id, deciding);
    return deciding;
  }

  async #decide(attempt: TransactionAttempt, call: OperationCall): Promise<Fate> {
    const namespace = namespaceIdOf(call.key);
    const values = await Promise.all(
      attempt.keys.map((key, at) =>
        this.#errands.fenced({ ...call, key: recordKey(namespace, key) }, ballotOf(attempt, at)),
      ),
    );
    const fate = values.every((value) => hasTrace(value, attempt.id)) ? 'committed' : 'dropped';
    this.#fates.learn(attempt.id, fate);
    return this.#fates.of(attempt.id) ?? fate;
  }
}
