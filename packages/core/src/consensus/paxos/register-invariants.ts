import { invariant } from '../../base/invariant.ts';
import { compareBallots, ZERO_BALLOT } from './ballot.ts';
import { EMPTY_REGISTER, type RegisterState } from './register.ts';

/** Validates a register's new state before it is stored. A replica that violated one of these invariants could let two values be chosen. */
export function assertValidTransition(stored: RegisterState | undefined, newState: RegisterState): void {
  const oldState = stored ?? EMPTY_REGISTER;
  const accepted = newState.accepted?.ballot ?? ZERO_BALLOT;
  const committed = newState.committed?.ballot ?? ZERO_BALLOT;
  invariant(compareBallots(newState.promised, oldState.promised) >= 0, 'the promised ballot of a register never falls');
  invariant(
    compareBallots(accepted, oldState.accepted?.ballot ?? ZERO_BALLOT) >= 0,
    'the accepted ballot of a register never falls',
  );
  invariant(
    compareBallots(committed, oldState.committed?.ballot ?? ZERO_BALLOT) >= 0,
    'a replica never forgets that a value was chosen',
  );
  invariant(compareBallots(committed, accepted) <= 0, 'a replica has accepted every value that it knows to be chosen');
  invariant(
    compareBallots(accepted, newState.promised) <= 0,
    'a replica has promised every ballot that it has accepted',
  );
}
