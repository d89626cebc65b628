import { MeridianError } from '@meridian/core/base/errors';
import type { StoreName } from '@meridian/core/base/ids';
import { regionsOf } from '@meridian/core/cluster/placement/by-distance';
import { satisfiesQuorum } from '@meridian/core/cluster/placement/quorum';
import { outcomeUnknown, quorumUnavailable } from '../../../runtime/errors.ts';
import type { ReplicaSet } from './replica-set.ts';

/** An operation that ended without a result. */
interface FailedOperation {
  readonly replicas: ReplicaSet;
  /** The replicas that responded. */
  readonly respondedStores: readonly StoreName[];
  readonly isRead: boolean;
  /** Whether a change may have been applied. */
  readonly isOutcomeUnknown: boolean;
  /** Whether this node's own store accepts writes. */
  readonly isWritableHere: boolean;
}

/**
 * Builds the error for a register operation that ended without a result: OUTCOME_UNKNOWN if a change may have been applied,
 * RATE_LIMITED if competing changes kept winning, and QUORUM_UNAVAILABLE if too few replicas responded.
 */
export function operationFailure(operation: FailedOperation): MeridianError {
  const { replicas, respondedStores: responded, isRead, isOutcomeUnknown, isWritableHere } = operation;
  const { quorum } = replicas;
  const unreachable = replicas.missingReplicas();
  const isReachable = replicas.hasQuorumWithout(unreachable);
  const hasQuorumResponded = satisfiesQuorum(quorum, new Set(responded));
  const missing = hasQuorumResponded ? unreachable : replicas.missingReplicas((store) => responded.includes(store));
  const reached = Math.min(replicas.size - missing.length, responded.length);
  const details = { required: quorum.required, reached, missingRegions: regionsOf(missing) };
  if (isOutcomeUnknown)
    return outcomeUnknown('The replicas that responded did not reach consensus on the change.', details);
  const outcome = isRead ? 'Nothing was read.' : 'Nothing was written.';
  if (hasQuorumResponded && isReachable) {
    const detail = `The request timed out because of contention on this key. ${outcome} Try again later.`;
    return new MeridianError('RATE_LIMITED', detail, details);
  }
  const localStoreNote = isRead || isWritableHere ? '' : 'The store of this node rejects writes. ';
  if (isReachable && localStoreNote === '') {
    const detail = `Enough replicas can be reached, but only ${reached} of ${quorum.required} responded before the request timed out. ${outcome} Try again later, or allow more time.`;
    return new MeridianError('QUORUM_UNAVAILABLE', detail, details);
  }
  return quorumUnavailable(quorum, reached, missing, localStoreNote + outcome);
}
