import { type Mutation, scenario, seeds } from './mutation.ts';

/** Bugs in reading by lease. */
export const LEASE_MUTATIONS: Readonly<Record<string, Mutation>> = {
  'writer-ignores-readers': {
    rule: 'an acceptance counts once its readers have accepted too',
    edits: [
      {
        file: 'packages/core/src/consensus/paxos/proposal-rounds.ts',
        find: ' && haveReadersAccepted(reply, proposal.ballot, accepts)',
        replacement: '',
      },
    ],
    foundBy: seeds('leases'),
  },
  'reader-ignores-readers': {
    rule: 'a majority proves nothing to a read before the readers have accepted',
    edits: [
      {
        file: 'packages/core/src/consensus/paxos/register-read.ts',
        find: 'haveReadersAccepted(reply, ballot, replies)',
        replacement: 'true',
      },
    ],
    foundBy: seeds('leases'),
  },
  'settle-ignores-readers': {
    rule: 'a read that settles waits for the readers',
    edits: [
      {
        file: 'packages/core/src/consensus/paxos/reading.ts',
        find: ' && haveReadersAccepted(reply, proposal.ballot, accepts, queries)',
        replacement: '',
      },
    ],
    foundBy: seeds('leases'),
  },
  'refusal-informs': {
    rule: 'a reader that rejects a proposal has not accepted it',
    edits: [
      {
        file: 'packages/core/src/consensus/paxos/readers.ts',
        find: "reply?.kind !== 'promised') return false;",
        replacement: "reply?.kind !== 'promised') return reply?.kind === 'refused';",
      },
    ],
    foundBy: seeds('lease-scenarios', 120),
  },
  'higher-acceptance-confirms': {
    rule: 'a replica that has accepted something above the result confirms nothing',
    edits: [
      {
        file: 'packages/core/src/consensus/paxos/local-read.ts',
        find: 'return !reply.accepted || (readBallot',
        replacement: 'return true || (readBallot',
      },
    ],
    foundBy: seeds('lease-scenarios', 120),
  },
  'open-value-shown': {
    rule: 'a value that is only accepted is not shown',
    edits: [
      {
        file: 'packages/core/src/consensus/paxos/local-read.ts',
        find: 'if (accepted !== committed) return false;',
        replacement: '',
      },
    ],
    foundBy: seeds('leases'),
  },
  'open-value-hidden': {
    rule: 'a value that is only accepted may be chosen',
    edits: [
      {
        file: 'packages/core/src/consensus/paxos/local-read.ts',
        find: 'if (accepted !== committed) return false;',
        replacement: '',
      },
      {
        file: 'packages/server/src/node/strong/registers/leases/leased-reads.ts',
        find: 'row.accepted?.value',
        replacement: 'row.committed?.value',
      },
    ],
    foundBy: seeds('leases'),
  },
  'own-row-behind': {
    rule: 'the row of the reader has what was confirmed',
    edits: [
      {
        file: 'packages/core/src/consensus/paxos/local-read.ts',
        find: 'if (ballot && compareBallots(accepted.ballot, ballot) < 0) return false;',
        replacement: '',
      },
    ],
    foundBy: seeds('lease-scenarios', 120),
  },
  'leases-noted-late': {
    rule: 'only leases from before a read confirm it',
    edits: [
      {
        file: 'packages/server/src/node/strong/registers/leases/leased-reads.ts',
        find: 'confirmed.doLeasesCoverValue(key, leases, result.value))\n      void this.#confirm(key, result.readEvidence, leases, requestId);',
        replacement: 'true) void this.#confirm(key, result.readEvidence, confirmed.leasesFor(key), requestId);',
      },
    ],
    foundBy: seeds('lease-scenarios', 120),
  },
  'any-grant-counts': {
    rule: 'a new lease does not stand for the one that has confirmed',
    edits: [
      {
        file: 'packages/server/src/node/strong/registers/leases/confirmed-keys.ts',
        find: 'leases.includes(lease)',
        replacement: 'leases.some(({ grantor }) => grantor === lease.grantor)',
      },
    ],
    foundBy: seeds('lease-scenarios', 120),
  },
  'counted-from-answer': {
    rule: 'a reader counts from when it has asked',
    edits: [
      {
        file: 'packages/server/src/node/strong/registers/leases/held-leases.ts',
        find: 'askedAtMs + LEASE_HOLDER_MS',
        replacement: 'clock.monotonicMs() + LEASE_HOLDER_MS',
      },
    ],
    foundBy: seeds('lease-scenarios', 120),
  },
  'no-margin': {
    rule: 'a grantor keeps its word for longer than the reader counts on it',
    edits: [
      {
        file: 'packages/server/src/node/runtime/limits.ts',
        find: 'LEASE_GRANTOR_MS = 2_500',
        replacement: 'LEASE_GRANTOR_MS = 2_000',
      },
    ],
    foundBy: seeds('lease-scenarios', 120),
  },
  'grant-numbers-repeat': {
    rule: 'the number of a lease is never used again',
    edits: [
      {
        file: 'packages/server/src/node/strong/registers/leases/grants.ts',
        find: 'this.#random.id(16)',
        replacement: "'1'",
      },
    ],
    foundBy: seeds('lease-scenarios', 120),
  },
  'grant-number-kept': {
    rule: 'a lease that has lapsed is not renewed',
    edits: [
      {
        file: 'packages/server/src/node/strong/registers/leases/grants.ts',
        find: 'if (!grant || grant.untilMs <= this.#nowMs) return',
        replacement: 'if (!grant) return',
      },
      {
        file: 'packages/server/src/node/strong/registers/leases/grants.ts',
        find: '<= this.#nowMs) grants.delete(reader);',
        replacement: '<= 0) grants.delete(reader);',
      },
    ],
    foundBy: seeds('lease-scenarios', 120),
  },
  'grants-forgotten': {
    rule: 'a store keeps its word over a restart',
    edits: [
      {
        file: 'packages/server/src/node/strong/registers/leases/grants.ts',
        find: 'of this.#durableList.pairs())',
        replacement: 'of [])',
      },
    ],
    foundBy: seeds('lease-scenarios', 120),
  },
  'ended-lease-renewed': {
    rule: 'a lease that a proposer waits for is not renewed',
    edits: [
      {
        file: 'packages/server/src/node/strong/registers/leases/grants.ts',
        find: 'grant.isEnding = true;',
        replacement: '',
      },
    ],
    foundBy: seeds('leases'),
  },
  'lease-over-at-once': {
    rule: 'a lease is over only when it has run out',
    edits: [
      {
        file: 'packages/server/src/node/strong/registers/leases/grants.ts',
        find: '      await this.#untilOver(grant);\n    }\n    return',
        replacement: '    }\n    return',
      },
    ],
    foundBy: seeds('lease-scenarios', 120),
  },
  'readers-before-commit': {
    rule: 'readers are named once the acceptance can be read',
    edits: [
      {
        file: 'packages/server/src/node/strong/registers/durable-acceptor.ts',
        find: '    const changed = new Set<RecordKey>();',
        replacement: '    const changed = new Set<RecordKey>();\n    const early = keys.map(this.#readersOf);',
      },
      {
        file: 'packages/server/src/node/strong/registers/durable-acceptor.ts',
        find: 'this.#readersOf(keys[at] as RecordKey)',
        replacement: 'early[at]',
      },
    ],
    foundBy: seeds('lease-scenarios', 120),
  },
  'replaced-at-once': {
    rule: 'a new disk is bootstrapped only when the leases from before are over',
    edits: [
      {
        file: 'packages/server/src/node/strong/registers/leases/grants.ts',
        find: 'for (const grant of this.#all()) await this.#untilOver(grant);',
        replacement: '',
      },
    ],
    foundBy: seeds('lease-scenarios', 120),
  },
  'new-disk-at-once': {
    rule: 'a new disk gets nothing from a store that has not recorded its id',
    edits: [
      {
        file: 'packages/server/src/node/replication/sender.ts',
        find: 'this.#collaborators.saveStoreId(follower.storeId).then(',
        replacement: 'Promise.race([this.#collaborators.saveStoreId(follower.storeId), undefined]).then(',
      },
    ],
    foundBy: seeds('lease-scenarios', 120),
  },
  'shared-lease-over-at-once': {
    rule: 'a lease of a shared store is over only when it has run out',
    edits: [
      {
        file: 'packages/server/src/node/strong/registers/leases/shared-grants.ts',
        find: 'if (lease) await this.#sleep(',
        replacement: 'if (lease) void this.#sleep(',
      },
    ],
    foundBy: seeds('lease-scenarios', 120),
  },
  'shared-ended-lease-renewed': {
    rule: 'a shared store renews no lease that a proposer waits for',
    edits: [
      {
        file: 'packages/server/src/node/strong/registers/leases/shared-grants.ts',
        find: '{ ...one, isEnding: true }',
        replacement: 'one',
      },
    ],
    foundBy: seeds('lease-scenarios', 120),
  },
  'shared-replaced-at-once': {
    rule: 'a shared store bootstraps a new disk only when the leases from before are over',
    edits: [
      {
        file: 'packages/server/src/node/strong/registers/leases/shared-grants.ts',
        find: 'await this.#sleep(this.#leftAfterMs(id));',
        replacement: '',
      },
    ],
    foundBy: seeds('lease-scenarios', 120),
  },
  'ended-lease-unchanged': {
    rule: 'a renewal says "unchanged" only if no lease of its list has ended',
    edits: [
      {
        file: 'packages/server/src/node/strong/registers/leases/lease-lists.ts',
        find: '!areListsEqual(kept.response.numbers, numbers)',
        replacement: 'numbers.some((number, at) => number && number !== kept.response?.numbers[at])',
      },
    ],
    foundBy: scenario('lease-renewals', 'oneLeaseEndsAndTheOtherLasts'),
  },
  'list-keeps-its-id': {
    rule: 'a list of other namespaces has another id',
    edits: [
      {
        file: 'packages/server/src/node/strong/registers/leases/lease-requests.ts',
        find: '!sent || !isSameLeaseList(sent.list, list)',
        replacement: '!sent',
      },
    ],
    foundBy: scenario('lease-renewals', 'readerWantsAnotherNamespace'),
  },
  'any-list-renewed': {
    rule: 'a renewal stands only for the list that it names',
    edits: [
      {
        file: 'packages/server/src/node/strong/registers/leases/lease-lists.ts',
        find: '!kept || kept.id !== listId',
        replacement: '!kept',
      },
    ],
    foundBy: scenario('lease-renewals', 'formerListArrivesLate'),
  },
  'forgotten-list-renewed': {
    rule: 'a grantor that has forgotten a list says so',
    edits: [
      {
        file: 'packages/server/src/node/strong/registers/leases/lease-lists.ts',
        find: 'return { answerId: null, numbers: [] };',
        replacement: 'return null;',
      },
    ],
    foundBy: scenario('lease-renewals', 'grantorForgetsTheList'),
  },
  'shared-end-stops-all': {
    rule: 'a shared store ends only the lease that a proposer waits for',
    edits: [
      {
        file: 'packages/server/src/node/strong/registers/leases/shared-grants.ts',
        find: 'this.#pausedUntilMs.get(pairOf({ namespace, reader }))',
        replacement: 'Math.max(0, ...this.#pausedUntilMs.values())',
      },
    ],
    foundBy: scenario('lease-renewals', 'oneLeaseOfASharedStoreEnds'),
  },
  'lost-grants-count': {
    rule: 'what a lost disk has granted counts no more',
    edits: [
      {
        file: 'packages/server/src/node/strong/registers/leases/leases.ts',
        find: 'if (write) heldLeases.dropAll();',
        replacement: '',
      },
      {
        file: 'packages/server/src/node/strong/registers/leases/held-leases.ts',
        find: 'if (view !== this.#term?.view) this.dropAll();',
        replacement: '',
      },
    ],
    foundBy: seeds('lease-scenarios', 120),
  },
};
