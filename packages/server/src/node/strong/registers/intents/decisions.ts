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
 * Determines whether an *attempt* (one try to commit a transaction) has committed, or is *dropped* (aborted).
 * An attempt proposes an intent for each of its keys, and has committed once all are chosen.
 *
 * Suppose that key A has the intent and key B does not. B's intent may still be in flight. So each key is first
 * *fenced*: a value is found or made chosen at or above the attempt's ballot, after which a late intent is rejected.
 * The attempt has committed if every key then has its *marker*: the intent, or the *commit marker* that replaces it.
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
    // Join a decision that is already running, because two concurrent decisions on one node would preempt each other's fences.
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
    // After an interrupted cleanup, only some commit markers are left, so one marker proves the commit. If
    // the attempt counted as dropped, nothing would remove those markers.
    const isProven = values.some((value) => hasCommitMarker(value, attempt.id));
    const status = isProven || values.every((value) => hasMarker(value, attempt.id)) ? 'committed' : 'dropped';
    this.#statusCache.recordStatus(attempt.id, status);
    return this.#statusCache.statusOf(attempt.id) ?? status;
  }
}
