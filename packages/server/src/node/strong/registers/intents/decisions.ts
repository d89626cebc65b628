import { namespaceIdOf, recordKey } from '@meridian/core/base/ids';
import type { TransactionAttempt } from '@meridian/core/consensus/paxos/register';
import {
  type AttemptStatus,
  hasCommitMarker,
  hasMarker,
  intentBallotAt,
} from '@meridian/core/consensus/transactions/markers';
import type { OperationCall } from '../proposing/operation-run.ts';
import type { IntentProposer } from './intent-proposer.ts';
import type { StatusCache } from './status-cache.ts';

/**
 * Determines the outcome of an *attempt*: one try to commit a transaction. An attempt proposes an *intent* (provisional
 * write) for each of its keys, and has committed once all are chosen. Each intent is then applied, and leaves a *commit
 * marker* until no key has its intent any more. Intents and commit markers are both called *markers*.
 *
 * Suppose that key A has the intent and key B does not. That proves nothing, because B's intent may be in flight. So
 * each key is first *fenced*: some value must be chosen at or above the ballot of the attempt's intent, so that a late
 * intent is rejected. If every key then has a marker, or any key has a commit marker, the attempt has committed.
 * Otherwise it is *dropped*: its intents may be discarded.
 *
 * Any node may do this at any time, without the attempt's coordinator and without waiting for a timeout
 * (rule 4 in docs/internals/transactions.md).
 */
export class AttemptDecider {
  readonly #intentProposer: IntentProposer;
  readonly #statusCache: StatusCache;
  readonly #running = new Map<string, Promise<AttemptStatus>>();

  constructor(intentProposer: IntentProposer, statusCache: StatusCache) {
    this.#intentProposer = intentProposer;
    this.#statusCache = statusCache;
  }

  /** `call.key` may be any key in the attempt's namespace. @throws QUORUM_UNAVAILABLE, RATE_LIMITED */
  decide(attempt: TransactionAttempt, call: OperationCall): Promise<AttemptStatus> {
    const { id } = attempt;
    const cachedStatus = this.#statusCache.statusOf(id);
    if (cachedStatus) return Promise.resolve(cachedStatus);
    // Join a running decision, because the fences of two concurrent decisions would preempt each other's ballots.
    const running = this.#running.get(id);
    if (running) return call.deadline.race(running, () => new Error('late')).catch(() => this.#decide(attempt, call));
    const deciding = this.#decide(attempt, call).finally(() => this.#running.delete(id));
    this.#running.set(id, deciding);
    return deciding;
  }

  async #decide(attempt: TransactionAttempt, call: OperationCall): Promise<AttemptStatus> {
    const namespace = namespaceIdOf(call.key);
    const values = await Promise.all(
      attempt.keys.map((key, at) =>
        this.#intentProposer.fenceAndRead({ ...call, key: recordKey(namespace, key) }, intentBallotAt(attempt, at)),
      ),
    );
    // An interrupted cleanup leaves commit markers on only some keys. The attempt must still count as committed,
    // because nothing removes the commit markers of a dropped attempt.
    const isProven = values.some((value) => hasCommitMarker(value, attempt.id));
    const status = isProven || values.every((value) => hasMarker(value, attempt.id)) ? 'committed' : 'dropped';
    this.#statusCache.recordStatus(attempt.id, status);
    return this.#statusCache.statusOf(attempt.id) ?? status;
  }
}
