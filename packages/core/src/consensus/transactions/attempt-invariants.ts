import { invariant } from '../../base/invariant.ts';
import { type Ballot, compareBallots } from '../paxos/ballot.ts';
import type { TransactionAttempt } from '../paxos/register.ts';
import type { ValuesByKey } from './evaluate.ts';
import { intentBallotAt } from './markers.ts';

/**
 * Validates an attempt (one try to commit a transaction) before its first intent (a provisional write to one key) is
 * sent, because afterwards any node may commit the attempt. `ballots` are the ballots under which the intents will be
 * proposed, in the order of the attempt's keys.
 * The rule numbers refer to docs/internals/transactions.md.
 */
export function assertProposable(
  attempt: TransactionAttempt,
  ballots: readonly Ballot[],
  valuesRead: ValuesByKey,
  valuesWritten: ValuesByKey,
): void {
  invariant(
    ballots.length === attempt.keys.length && valuesRead.size === attempt.keys.length,
    'rule 2 of transactions: an attempt lists every key that it has read, and has a ballot for each',
  );
  invariant(
    ballots.every((ballot, at) => compareBallots(ballot, intentBallotAt(attempt, at)) === 0),
    'rule 1 of transactions: an intent is proposed under the ballot that its attempt lists',
  );
  for (const [key, value] of valuesRead) {
    invariant(!value.markers?.intent, 'rule 3 of transactions: no attempt builds on a value that has an intent');
    const next = valuesWritten.get(key);
    if (!next) continue;
    invariant(
      next.markers?.commitMarkers.length === value.markers?.commitMarkers.length,
      'rule 5 of transactions: a write keeps the commit markers of its key',
    );
    invariant(
      next.version > value.version,
      'rule 7 of transactions: a write raises the version that snapshots compare',
    );
  }
}
