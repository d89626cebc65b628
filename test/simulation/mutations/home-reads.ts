import { type Mutation, scenario, seeds } from './mutation.ts';

const PAXOS = 'packages/core/src/consensus/paxos';
const LEASES = 'packages/server/src/node/strong/registers/leases';

/** Bugs in reading at home. */
export const HOME_MUTATIONS: Readonly<Record<string, Mutation>> = {
  'writer-ignores-home': {
    rule: 'a write waits for the home of its base',
    edits: [
      { file: `${PAXOS}/lease-scope.ts`, find: '|| scopeCovers(scope, baseHome)', replacement: "|| scope === 'all'" },
    ],
    foundBy: seeds('registers+home-reads+missed-registers'),
  },
  'reader-ignores-home': {
    rule: 'a reader serves local reads only for the values of its region',
    edits: [{ file: `${LEASES}/confirmed-keys.ts`, find: '=> scopeCovers(scope, home)', replacement: '=> true' }],
    foundBy: seeds('home-leases'),
  },
  'transaction-ignores-home': {
    rule: 'an intent waits for the home of its base',
    edits: [
      {
        file: `${PAXOS}/proposer.ts`,
        find: 'baseHomeOf(proposer, reservation.proposal, reservation.isSettled)',
        replacement: 'baseHomeOf(proposer, { ballot: reservation.ballot, value }, reservation.isSettled)',
      },
    ],
    foundBy: scenario('home-reads', 'homeMissesTransaction'),
  },
  'base-not-known': {
    rule: 'a write waits for all readers unless its base is known to be chosen',
    edits: [{ file: `${PAXOS}/proposal-rounds.ts`, find: 'sendsBaseHome && isSettled', replacement: 'sendsBaseHome' }],
    foundBy: scenario('home-reads', 'writeOnAbandonedWrite'),
  },
  'base-held-by-majority': {
    rule: 'a base that a majority merely holds is not known to be chosen',
    edits: [
      {
        file: `${PAXOS}/proposal-rounds.ts`,
        find: 'baseHomeOf(proposer, found, isSettled)',
        replacement:
          'baseHomeOf(proposer, found, isSettled || promised.every(({ accepted }) => accepted?.ballot.round === found?.ballot.round))',
      },
    ],
    foundBy: scenario('home-reads', 'writeOnAbandonedWrite'),
  },
  'tombstone-has-home': {
    rule: 'a tombstone has no home',
    edits: [{ file: `${PAXOS}/lease-scope.ts`, find: 'value?.body ?', replacement: 'value?.writer ?' }],
    foundBy: scenario('home-reads', 'keyCreatedAfterRemoval'),
  },
  'home-ignores-intent': {
    rule: 'reader and proposer take the home of a value with an intent from one function',
    edits: [
      {
        file: `${LEASES}/confirmed-keys.ts`,
        find: 'homeStoreOf(value)',
        replacement: 'homeStoreOf(value && ({ body: value.body, writer: value.writer } as RegisterValue))',
      },
    ],
    foundBy: scenario('home-reads', 'intentOfAnotherRegion'),
  },
  'confirmed-under-later-lease': {
    rule: 'a write confirms its key only under leases from before it was sent',
    edits: [
      {
        file: `${LEASES}/confirmed-keys.ts`,
        find: 'const confirming = leases.filter(',
        replacement: 'const confirming = this.leasesFor(key).filter(',
      },
      {
        file: 'packages/server/src/node/strong/registers/proposer.ts',
        find: ' && leases.length > 0',
        replacement: '',
      },
    ],
    foundBy: scenario('home-reads', 'leaseBeginsDuringWrite'),
  },
  'no-confirmation': {
    rule: 'a home reads alone only what was confirmed under its present leases',
    edits: [
      {
        file: `${LEASES}/confirmed-keys.ts`,
        find: 'this.#newer.get(key) ?? this.#older.get(key);',
        replacement: '{ ballot: undefined, leases };',
      },
    ],
    foundBy: scenario('home-reads', 'writeBetweenLeases'),
  },
  'scope-forgotten': {
    rule: 'after a restart, a grantor takes each lease to cover all keys',
    edits: [{ file: `${LEASES}/grants.ts`, find: "reader, undefined, 'all')", replacement: 'reader, undefined, [])' }],
    foundBy: seeds('lease-scenarios', 140),
  },
};
