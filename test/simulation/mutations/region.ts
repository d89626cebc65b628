import { type Mutation, scenario, seeds } from './mutation.ts';

/** Bugs that keep the stores of a region from acting as one. */
export const REGION_MUTATIONS: Readonly<Record<string, Mutation>> = {
  'each-replica-decides': {
    rule: 'one replica of a key decides in each region',
    edits: [
      {
        file: 'packages/server/src/node/eventual/deciders.ts',
        find: 'const here = ranked.indexOf(undefined);',
        replacement: 'const here = ranked.includes(undefined) ? 0 : -1;',
      },
    ],
    foundBy: scenario('region', 'allNodesWriteAtOneDecider'),
  },
  'replica-keeps-its-writes': {
    rule: "every write goes to the key's decider",
    edits: [
      {
        file: 'packages/server/src/node/eventual/record-writes.ts',
        find: 'const needsDecider = mustChooseDecider(this.#context, key);',
        replacement: 'const needsDecider = false;',
      },
    ],
    foundBy: seeds('one-server'),
  },
  'replica-takes-over-alone': {
    rule: 'a replica does not take over while a neighbour reaches the decider',
    edits: [
      {
        file: 'packages/server/src/node/eventual/deciders.ts',
        find: 'mustYield(context, store, order) ? 2 : ',
        replacement: '',
      },
    ],
    foundBy: scenario('one-decider', 'aSilentLinkGivesNoLockTwoHolders'),
  },
  'overlap-counts-one-store': {
    rule: 'a context is checked against the writes of all stores of the region',
    edits: [
      {
        file: 'packages/core/src/record/write/record-writer.ts',
        find: 'isInRegion?.(store)',
        replacement: '!isInRegion',
      },
    ],
    foundBy: scenario('one-decider', 'aContextFromBeforeAStandInsPutIsRejected'),
  },
  'distant-read-avoids-decider': {
    rule: 'a region without replicas reads where it writes',
    edits: [
      { file: 'packages/server/src/node/eventual/record-reads.ts', find: ', this.#deciderOf(key))', replacement: ')' },
    ],
    foundBy: scenario('one-decider', 'aRegionWithoutReplicasReadsItsWrites'),
  },
  'second-replica-asks-nobody': {
    rule: 'one of two replicas asks the decider if another region can stand in for it',
    edits: [
      {
        file: 'packages/server/src/node/eventual/regional-majority.ts',
        find: 'nearCount < 2 ||',
        replacement: 'nearCount < 3 ||',
      },
    ],
    foundBy: scenario('one-decider', 'aBypassedReplicaReadsItsRegionsWrite'),
  },
  'thawed-decider-confirms': {
    rule: 'a write that has outlasted a takeover ends in doubt',
    edits: [
      {
        file: 'packages/server/src/node/eventual/record-writes.ts',
        find: 'hasNeighbours && this.handover.wasFrozenDuring(request)',
        replacement: 'false',
      },
    ],
    foundBy: scenario('one-decider', 'aThawedDeciderConfirmsNoSecondHolder'),
  },
  'decider-asks-nobody': {
    rule: 'a decider that may lag asks its neighbours first',
    edits: [
      {
        file: 'packages/server/src/node/eventual/neighbours.ts',
        find: 'if (order.length < 2) return false;',
        replacement: 'if (order.length >= 0) return false;',
      },
    ],
    foundBy: scenario('region', 'aDeciderThatLostItsNeighboursKnowsTheLocks'),
  },
  'no-handover': {
    rule: 'while two stores decide, each announces its updates to the other',
    edits: [
      {
        file: 'packages/server/src/node/eventual/handover.ts',
        find: 'while (keys.some((key) => mayLagNeighbours(this.#context, key))) {',
        replacement: 'while (keys.length === 0) {',
      },
    ],
    foundBy: scenario('region', 'aRestartLosesNoUpdate'),
  },
  'no-handover-in-a-move': {
    rule: 'the old and the new replica of a moving key announce their updates to each other',
    edits: [
      {
        file: 'packages/server/src/node/eventual/deciders.ts',
        find: 'return catalog.holders(key).filter(',
        replacement: 'return catalog.replicas(key).filter(',
      },
    ],
    foundBy: scenario('region', 'aMoveLosesNoUpdate'),
  },
  'edits-skip-handover': {
    rule: 'two deciders announce their increments to each other',
    edits: [
      {
        file: 'packages/server/src/node/eventual/handover.ts',
        find: 'accesses.some(({ key }) => neighboursOf(',
        replacement: "accesses.some(({ key, mutation }) => mutation?.kind !== 'edit' && neighboursOf(",
      },
    ],
    foundBy: scenario('region', 'aNeighbourDecidesOnce'),
  },
  'decider-ignores-rival': {
    rule: 'a decider announces its updates once a neighbour has decided in its place',
    edits: [
      {
        file: 'packages/server/src/node/eventual/handover.ts',
        find: 'this.#recordRival(from, keys);',
        replacement: '',
      },
    ],
    foundBy: scenario('region', 'aNeighbourDecidesOnce'),
  },
  'leaver-is-not-awaited': {
    rule: 'the next decider waits for the last commits of a node that stops',
    edits: [
      {
        file: 'packages/server/src/node/eventual/handover.ts',
        find: 'isServing || isShuttingDown',
        replacement: 'isServing',
      },
    ],
    foundBy: scenario('region', 'aDeciderStopsDuringACommit'),
  },
  'forwarded-writes-overtake': {
    rule: "one request's forwarded writes of a key start in the order in which they were sent",
    edits: [
      {
        file: 'packages/server/src/node/cluster/calls.ts',
        find: 'follows === undefined || this.#hasStarted(from, follows)',
        replacement: 'true',
      },
    ],
    foundBy: scenario('forwarded-order', 'writesOfOneRequestKeepTheirOrder'),
  },
  'permit-counts-from-arrival': {
    rule: 'the time of a forwarded write counts from when it was sent',
    edits: [
      {
        file: 'packages/server/src/node/cluster/write-permits.ts',
        find: 'Math.min(nowMs, sent.sentAtMs ?? this.#openedAtMs)',
        replacement: 'nowMs',
      },
    ],
    foundBy: scenario('late-writes', 'aWriteArrivesAfterItsTimeout'),
  },
  'pong-revives-write': {
    rule: 'no pong renews the permit of a write that was given up',
    edits: [
      {
        file: 'packages/server/src/node/cluster/write-permits.ts',
        find: ' || id <= this.#givenUpThere',
        replacement: '',
      },
    ],
    foundBy: scenario('late-writes', 'aWriteArrivesAfterASilence'),
  },
  'sender-gives-up-early': {
    rule: 'after a broken connection, the sender waits until the permit has ended',
    edits: [
      {
        file: 'packages/server/src/node/cluster/calls.ts',
        find: 'if (hasPermit && wasSent)',
        replacement: 'if (false)',
      },
    ],
    foundBy: scenario('late-writes', 'aConnectionBreaksBehindAWrite'),
  },
  'commit-ignores-permit': {
    rule: 'the store checks the permit in its transaction',
    edits: [
      {
        file: 'packages/server/src/node/store/local-store.ts',
        find: 'if (write.permit?.leftMs() === 0) throw permitExpired();',
        replacement: '',
      },
    ],
    foundBy: scenario('late-writes', 'aWriteWaitsForASlowDisk'),
  },
  'proposal-ignores-permit': {
    rule: 'a change that was given up is not proposed again',
    edits: [
      {
        file: 'packages/server/src/node/strong/registers/proposing/operation-run.ts',
        find: 'if (this.#withholds(step)) return;',
        replacement: '',
      },
    ],
    foundBy: scenario('late-writes', 'aStrongWriteIsNotTriedAgain'),
  },
  'transaction-ignores-permit': {
    rule: 'a transaction that was given up is not proposed',
    edits: [
      {
        file: 'packages/server/src/node/strong/transactions/coordinator.ts',
        find: 'if (group.isAbandonedBySender?.()) throw new MustReroute();',
        replacement: '',
      },
    ],
    foundBy: scenario('late-writes', 'aLateWriteLeavesItsBatch'),
  },
  'writes-ignore-turns': {
    rule: 'writes wait for an update that holds a reservation',
    edits: [
      {
        file: 'packages/server/src/node/eventual/key-reservations.ts',
        find: 'if (this.#reservations.size === 0) return store();',
        replacement: 'if (reservation === undefined) return store();',
      },
    ],
    foundBy: scenario('region', 'everyNodeGetsItsTurn'),
  },
  'nobody-stands-in': {
    rule: 'a distant replica confirms a write if the region has no majority',
    edits: [
      {
        file: 'packages/server/src/node/eventual/replicate-write.ts',
        find: 'isEverywhere ? undefined : withStandIns(context, key, quorum)',
        replacement: 'undefined as ConfirmingReplicas | undefined',
      },
    ],
    foundBy: scenario('region', 'aZoneIsLost'),
  },
};
