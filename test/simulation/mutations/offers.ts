import { type Mutation, scenario } from './mutation.ts';

/** Writes in one round trip, and reservations on hot keys. */
export const OFFER_MUTATIONS: Readonly<Record<string, Mutation>> = {
  'no-near-promise': {
    rule: 'A: the near replica promises before the offer is made',
    edits: [
      {
        file: 'packages/core/src/consensus/paxos/acceptor.ts',
        find: 'return order === 0 ? unchanged(state, reply)',
        replacement: 'return accepted === undefined || order === 0 ? unchanged(state, reply)',
      },
    ],
    foundBy: scenario('offers', 'twoOffersCross'),
  },
  'base-ignored': {
    rule: 'B: a replica that holds a later value rejects an offer',
    edits: [
      {
        file: 'packages/core/src/consensus/paxos/acceptor.ts',
        find: 'if (hasLater || wallMs',
        replacement: 'if (wallMs',
      },
    ],
    foundBy: scenario('offers', 'writerBuildsOnOutdatedValue'),
  },
  'offer-revives-removed-value': {
    rule: 'B: a replica without a value rejects an offer whose base may have been removed there',
    edits: [
      {
        file: 'packages/core/src/consensus/paxos/acceptor.ts',
        find: 'base.ballot.round <= floor.round',
        replacement: 'false',
      },
      // This also keeps such an offer out, unless an earlier release has removed the key.
      {
        file: 'packages/core/src/consensus/paxos/removal.ts',
        find: 'round: promisedElsewhere',
        replacement: 'round: 0',
      },
    ],
    foundBy: scenario('offers', 'lateOfferMeetsRemovedKey'),
  },
  'near-replica-accepts-first': {
    rule: 'C: the near replica accepts only after another one has',
    edits: [
      {
        file: 'packages/core/src/consensus/paxos/proposal-rounds.ts',
        find: 'if (replies.some(isAcceptance)) {',
        replacement: 'if (replies.length > 0) {',
      },
    ],
    foundBy: scenario('offers', 'writerBuildsOnOutdatedValue'),
  },
  'unanswered-offer-forgotten': {
    rule: 'D: an offer is in doubt unless all have rejected it',
    edits: [
      {
        file: 'packages/core/src/consensus/paxos/proposal-rounds.ts',
        find: 'if (!isOfferRejectedByAll(accepts, offer)) return retryTransition(operation, replies);',
        replacement: '',
      },
    ],
    foundBy: scenario('offers', 'answersToOfferAreLost'),
  },
  'declined-offer-in-doubt': {
    rule: 'D: an offer that all have rejected is not in doubt',
    edits: [
      {
        file: 'packages/core/src/consensus/paxos/proposal-rounds.ts',
        find: 'if (!isOfferRejectedByAll(accepts, offer)) return',
        replacement: 'if (true) return',
      },
    ],
    foundBy: scenario('offers', 'newKeyBelowFloorOfOtherStores'),
  },
  'near-promise-is-cached': {
    rule: 'E: a ballot that only the near replica has promised is never cached',
    edits: [
      {
        file: 'packages/server/src/node/strong/registers/intents/intent-proposer.ts',
        find: 'isChosen && !offer &&',
        replacement: 'isChosen &&',
      },
    ],
    foundBy: scenario('offers', 'writerBuildsOnOutdatedValue'),
  },
  'base-answers-client': {
    rule: 'E: the value of the near replica alone is never returned to a client',
    edits: [
      {
        file: 'packages/core/src/consensus/paxos/proposal-rounds.ts',
        find: 'if (near && (decided ===',
        replacement: 'if (false && (decided ===',
      },
    ],
    foundBy: scenario('offers', 'deleteOfKeyThatNearReplicaLacks'),
  },
  'overtaken-means-dropped': {
    rule: '4: an attempt with an overtaken key is dropped only if that key lacks its marker',
    edits: [
      {
        file: 'packages/server/src/node/strong/transactions/coordinator.ts',
        find: 'if (first && !hasMarker(first, attempt.id))',
        replacement: 'if (first)',
      },
    ],
    foundBy: scenario('transactions', 'overtakenIntentIsKeptByAFence'),
  },
  'turn-never-grows': {
    rule: 'a caller that has outlasted its reservation gets a longer one',
    edits: [
      {
        file: 'packages/server/src/node/strong/contention/reservations.ts',
        find: 'if (caller.usedMs >= caller.reservationMs)\n      caller.reservationMs',
        replacement: 'if (false) caller.reservationMs',
      },
    ],
    foundBy: scenario('busy-keys', 'slowFunctionsCommit'),
  },
  'lock-waiter-loses-place': {
    rule: 'a waiter keeps its place between its requests',
    edits: [
      {
        file: 'packages/server/src/node/strong/contention/lock-waiters.ts',
        find: '      queue.get(name)?.wake();',
        replacement: '      queue.delete(name);',
      },
    ],
    foundBy: scenario('busy-keys', 'lockGoesToWaitersInOrder'),
  },
};
