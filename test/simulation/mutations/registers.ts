import { type Mutation, scenario, seeds } from './mutation.ts';

/** Bugs in consensus. */
export const REGISTER_MUTATIONS: Readonly<Record<string, Mutation>> = {
  'answer-before-sync': {
    rule: 'a replica stores a promise or an acceptance before it replies',
    edits: [
      {
        file: 'packages/server/src/node/strong/registers/durable-acceptor.ts',
        find: "if (question.kind === 'query' || changed.has(key))",
        replacement: "if (question.kind === 'query' || keys.includes(key))",
      },
      {
        file: 'packages/server/src/node/strong/registers/durable-acceptor.ts',
        find: 'return this.#decide(key, question);',
        replacement:
          'void this.#decide(key, question).catch(nothing);\n    const { localStore, store } = this.#context;\n    return Promise.resolve(localStore.readBytes(key)).then(\n      (bytes) => this.#step({ record: () => bytes, metadataEntry: (name) => store.metadataEntry(name) }, key, 0, question).reply,\n    );',
      },
    ],
    foundBy: seeds('registers+hot-key+usual-faults+plain'),
  },
  'overflow-leaves-no-mark': {
    rule: 'a register sends retries to the records of its further idempotency keys',
    edits: [
      {
        file: 'packages/core/src/consensus/paxos/overflowed-requests.ts',
        find: 'return mark !== undefined && !isIdempotencyKeyExpired(mark, agreedMs);',
        replacement: 'return false;',
      },
    ],
    foundBy: scenario('many-idempotency-keys', 'conditionalRetryIsRecognized'),
  },
  'overflow-ignores-the-register': {
    rule: 'a transaction in place of a write looks for its idempotency key in the register too',
    edits: [
      {
        file: 'packages/core/src/consensus/transactions/evaluate.ts',
        find: "if (overflowingId && findByIdempotencyKey(current, overflowingId)) return { kind: 'listed' };",
        replacement: '',
      },
    ],
    foundBy: scenario('many-idempotency-keys', 'eachOrderCountsOnce'),
  },
  'promise-not-stored': {
    rule: 'a replica stores a promise before it replies',
    edits: [
      {
        file: 'packages/server/src/node/strong/registers/durable-acceptor.ts',
        find: 'if (changed) writes.push',
        replacement: "if (changed && question.kind === 'accept') writes.push",
      },
    ],
    foundBy: seeds('registers+hot-key+usual-faults+plain'),
  },
  'ballot-check-skipped': {
    rule: 'a replica accepts nothing below the ballot that it has promised',
    edits: [
      {
        file: 'packages/core/src/consensus/paxos/acceptor.ts',
        find: 'if (!isRepeat && compareBallots(ballot, state.promised) < 0) return unchanged(state, rejection(ballot, state));',
        replacement: '',
      },
    ],
    foundBy: seeds('registers+hot-key+usual-faults+plain'),
  },
  'ballot-kept-after-doubt': {
    rule: 'a proposer uses a cached ballot once',
    edits: [
      {
        file: 'packages/server/src/node/strong/registers/proposer.ts',
        find: 'const entry = this.#cache.take(key);',
        replacement: 'const entry = this.#cache.take(key);\n    if (entry) this.#cache.put(key, entry);',
      },
    ],
    foundBy: seeds('registers+hot-key+usual-faults+plain'),
  },
  'ballot-reused': {
    rule: 'a proposer uses other ballots after a restart',
    edits: [
      {
        file: 'packages/server/src/node/strong/registers/proposing/proposer-identity.ts',
        find: 'random.id(INCARNATION_LENGTH)',
        replacement: "'the-same'",
      },
      {
        file: 'packages/server/src/node/strong/registers/proposing/replica-set.ts',
        find: 'this.#identity.rounds.allocateAbove(aboveRound)',
        replacement: 'aboveRound + 1',
      },
    ],
    foundBy: seeds('registers+hot-key+usual-faults+plain'),
  },
  'store-counted-twice': {
    rule: 'a quorum consists of distinct stores',
    edits: [
      {
        file: 'packages/core/src/consensus/paxos/tally.ts',
        find: 'return withResponse(tally, at, reply);',
        replacement:
          'const { responses, ...after } = withResponse(tally, at, reply);\n  return { ...after, responses: [...responses, reply] };',
      },
      {
        file: 'packages/server/src/node/strong/registers/proposing/rounds.ts',
        find: 'return count >= this.#repliesNeeded',
        replacement: 'return 2 * count >= this.#repliesNeeded',
      },
    ],
    foundBy: seeds('registers+hot-key+usual-faults+plain'),
  },
  'unchosen-returned': {
    rule: 'a read returns only what a majority has accepted',
    edits: [
      {
        file: 'packages/core/src/consensus/paxos/register-read.ts',
        find: 'let best: Proposal | undefined;',
        replacement: 'let best = highestAccepted(holdings);',
      },
    ],
    foundBy: seeds('registers+hot-key+usual-faults+plain'),
  },
  'absence-unsettled': {
    rule: 'a register is absent only where a majority has accepted nothing',
    edits: [
      {
        file: 'packages/core/src/consensus/paxos/register-read.ts',
        find: 'isQuorum(queries, hasNothing)',
        replacement: 'repliesOf(queries).some(hasNothing)',
      },
    ],
    foundBy: scenario('registers', 'readAtReplicaThatMissedFirstWrite'),
  },
  'relaxed-read-of-accepted': {
    rule: 'a relaxed read returns only what is known to be chosen',
    edits: [
      {
        file: 'packages/server/src/node/strong/registers/relaxed-reads.ts',
        find: 'return committed;',
        replacement: 'return accepted;',
      },
    ],
    foundBy: seeds('registers+hot-key+usual-faults+plain'),
  },
  'failed-condition-unsettled': {
    rule: 'a condition fails only because of a value that is chosen',
    edits: [
      {
        file: 'packages/core/src/consensus/paxos/proposal-rounds.ts',
        find: 'decided.value === stored && isSettled',
        replacement: 'decided.value === stored && (isSettled || changes.length > 0)',
      },
    ],
    foundBy: seeds('registers+hot-key+usual-faults+plain'),
  },
  'retry-applied-again': {
    rule: 'a change that is tried again is applied once',
    edits: [
      {
        file: 'packages/core/src/consensus/paxos/proposal-rounds.ts',
        find: 'if (made) return { verdicts: made.verdicts.map(repeated), value };',
        replacement: '',
      },
      {
        file: 'packages/core/src/consensus/paxos/change.ts',
        find: 'if (before && current) return { verdict: repeatedVerdict(before, current), value: current };',
        replacement:
          'if (before && current) {\n    const { version, writer, timeMs, body, contentType, expiresAtMs, session } = current;\n    const requests = current.requests.filter((applied) => applied !== before);\n    current = { version, writer, timeMs, body, contentType, expiresAtMs, session, requests };\n  }',
      },
    ],
    foundBy: seeds('registers+hot-key+usual-faults+plain'),
  },
  'doubt-told-as-failure': {
    rule: 'a change is reported as failed only where nothing can have happened',
    edits: [
      {
        file: 'packages/server/src/node/strong/registers/proposing/operation-failure.ts',
        find: 'if (isOutcomeUnknown)\n    return',
        replacement: 'if (isOutcomeUnknown && isRead) return',
      },
    ],
    foundBy: seeds('registers+hot-key+usual-faults+plain'),
  },
  'recovered-by-ballot-check': {
    rule: 'a store that was replaced takes over all that the lost one may have accepted',
    edits: [
      {
        file: 'packages/core/src/consensus/paxos/merge-register.ts',
        find: 'isBootstrap ? mergeForRecovery : mergeRespectingPromises',
        replacement: 'mergeRespectingPromises',
      },
    ],
    foundBy: scenario('lost-disk', 'witnessFillsNewDiskLast'),
  },
  'answers-before-filled': {
    rule: 'a store that is being bootstrapped takes part in no quorum',
    edits: [
      {
        file: 'packages/core/src/cluster/node-status.ts',
        find: "forbids: ['vote'],",
        replacement: 'forbids: [],',
      },
    ],
    foundBy: scenario('registers', 'emptyDiskMeetsOutdatedReplica'),
  },
  'register-removed-by-majority': {
    rule: 'a deleted register is removed only once all replicas agree, not only a majority',
    edits: [
      {
        file: 'packages/server/src/node/gc/register-gc.ts',
        find: 'tombstone.ballot === undefined || agreed.has(tombstone)',
        replacement: 'tombstone.ballot === undefined || agreed.size >= 0',
      },
    ],
    foundBy: scenario('registers', 'registerDeletedWhileReplicaIsAway'),
  },
  'removed-row-vouches': {
    rule: 'a reply without a value does not vouch for a ballot at or below its floor',
    edits: [
      {
        file: 'packages/core/src/consensus/paxos/register-read.ts',
        find: 'decodeFloor(committed).round < ballot.round',
        replacement: 'true',
      },
    ],
    foundBy: scenario('held-questions', 'registerIsReadWhileRemoved'),
  },
  'promises-elsewhere-forgotten': {
    rule: 'the floor of a store that removes a register covers what the others had promised',
    edits: [
      {
        file: 'packages/core/src/consensus/paxos/removal.ts',
        find: 'round: promisedElsewhere',
        replacement: 'round: 0',
      },
    ],
    foundBy: scenario('held-questions', 'registerIsChangedWhileRemoved'),
  },
  'bare-promise-proves-listing': {
    rule: 'a row with only a promise proves no value of a listing',
    edits: [
      {
        file: 'packages/core/src/replication/quorums/listing-proof.ts',
        find: 'accepted && compareBallots(accepted',
        replacement: '!accepted || compareBallots(accepted',
      },
    ],
    foundBy: scenario('held-questions', 'registerIsListedWhileRemoved'),
  },
  'late-absence-trusted': {
    rule: 'a quorum read makes sure that a missing record was not removed meanwhile',
    edits: [
      {
        file: 'packages/server/src/node/eventual/quorum-reads.ts',
        find: 'hasLateAbsence && first.merged',
        replacement: 'false',
      },
    ],
    foundBy: scenario('held-questions', 'recordIsReadWhileRemoved'),
  },
  'minority-listed': {
    rule: 'a quorum listing reads a value that only a minority shows',
    edits: [
      {
        file: 'packages/server/src/node/kv/listing/listed-items.ts',
        find: '!needsRead.includes(true)',
        replacement: 'true',
      },
    ],
    foundBy: scenario('held-questions', 'recordIsListedWhileRemoved'),
  },
  'floor-forgotten': {
    rule: 'a store promises for removed registers what it had promised for them',
    edits: [
      {
        file: 'packages/server/src/node/store/metadata/register-floors.ts',
        find: 'round > before.round || version > before.version',
        replacement: 'round < 0',
      },
    ],
    foundBy: seeds('registers+hot-key+usual-faults+plain'),
  },
  'missed-register-forgotten': {
    rule: 'a register that was not merged is read again',
    edits: [
      {
        file: 'packages/core/src/consensus/paxos/floor.ts',
        find: 'return { ...state, missed: committed.ballot };',
        replacement: 'return undefined;',
      },
    ],
    foundBy: scenario('registers', 'missedWriteArrivesAfterRemovalOfAnotherKey'),
  },
  'former-registers-stay': {
    rule: 'a store that was away removes registers that the others have removed',
    edits: [
      {
        file: 'packages/server/src/node/gc/removed-elsewhere.ts',
        find: 'readNamespaceFloor(store, id).round > 0',
        replacement: 'readNamespaceFloor(store, id).round < 0',
      },
    ],
    foundBy: scenario('retirement', 'retiredStoreRejoinsWithDeletedRegister'),
  },
  'versions-begin-again': {
    rule: 'a namespace that is made anew gives out versions above those of the dropped one',
    edits: [
      {
        file: 'packages/server/src/node/namespaces/namespaces.ts',
        find: 'if (former) marks.push(',
        replacement: 'if (!definition) marks.push(',
      },
    ],
    foundBy: scenario('registers', 'fencingTokensRiseInNamespaceMadeAnew'),
  },
  'erasure-ignores-lag': {
    rule: 'an erasure fails while another store lacks a write',
    edits: [
      { file: 'packages/server/src/node/gc/erasure.ts', find: 'behind.length > 0', replacement: 'behind.length < 0' },
    ],
    foundBy: scenario('erasure', 'erasureFailsWhileReplicaHasReplacedValue'),
  },
  'erasure-ignores-purge': {
    rule: 'an erasure removes the rows of purged namespaces',
    edits: [
      { file: 'packages/server/src/node/gc/erasure.ts', find: 'await purge.removeAll(id)', replacement: 'void id' },
    ],
    foundBy: scenario('erasure', 'erasureEndsPurgeThatHasFailed'),
  },
  'erasure-ignores-chosen-flags': {
    rule: 'an erasure waits until registers have dropped their former values',
    edits: [
      { file: 'packages/server/src/node/gc/erasure.ts', find: ', this.#collaborators.chosenFlags]', replacement: ']' },
    ],
    foundBy: scenario('erasure', 'replacedValuesAreErased'),
  },
  'erasure-keeps-ledgers': {
    rule: 'an erasure drops the ledger of a deleted key',
    edits: [
      {
        file: 'packages/server/src/node/gc/erasure.ts',
        find: 'record.ledger.length === 0',
        replacement: 'record.ledger.length >= 0',
      },
    ],
    foundBy: scenario('erasure', 'erasedKeysLeaveNoRow'),
  },
  'turn-at-one-node': {
    rule: 'a reservation holds at all nodes of a store',
    edits: [
      {
        file: 'packages/server/src/node/eventual/key-reservations.ts',
        find: '[self.node, ...siblings].sort()',
        replacement: '[self.node]',
      },
    ],
    foundBy: scenario('shared-turns', 'turnHoldsAtAllNodesOfStore'),
  },
  'default-served-unsettled': {
    rule: 'a node with a new disk serves "default" only when it knows where its keys lie',
    edits: [
      {
        file: 'packages/server/src/node/namespaces/default-namespace.ts',
        find: '(catalog.hasRegionOfSeveralStores || mayHaveShrunk)',
        replacement: 'false',
      },
    ],
    foundBy: scenario('defaults', 'newClusterKeepsThreeCopies'),
  },
  'disputed-dead-store-named': {
    rule: 'a question does not name a store that is down, if the replicas know different ids of it',
    edits: [
      {
        file: 'packages/server/src/node/strong/registers/proposing/replica-set.ts',
        find: '!this.#isDisputedAndAway(name)',
        replacement: 'true',
      },
    ],
    foundBy: scenario('registers', 'survivorsKnowDifferentIds'),
  },
  'retired-register-read': {
    rule: 'no register is read from a retired store, because it may have been deleted since',
    edits: [
      {
        file: 'packages/server/src/node/strong/registers/proposer.ts',
        find: 'isOfCatalog || !catalog.layout.isRetired(id)',
        replacement: 'isOfCatalog || id !== undefined',
      },
      {
        file: 'packages/server/src/node/strong/registers/durable-acceptor.ts',
        find: 'return layout.hasRetiredStores &&',
        replacement: 'return !layout &&',
      },
    ],
    foundBy: scenario('retirement', 'onlyRetiredStoreAnswersRead'),
  },
};
