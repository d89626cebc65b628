import { type Mutation, scenario, seeds } from './mutation.ts';

const NODE = 'packages/server/src/node';
const CHANGING = 'packages/core/src/cluster/placement/changing-placement.ts';

/** Bugs that undo a change of the metadata, or block it, once only some stores vote. */
export const VOTER_MUTATIONS: Readonly<Record<string, Mutation>> = {
  'all-stores-vote': {
    rule: 'only the voters form the quorums for the metadata',
    edits: [
      {
        file: `${NODE}/store/catalog/catalog.ts`,
        find: '?? votersOf(this.#placement.layout.regions)',
        replacement: '?? this.#everyStore',
      },
    ],
    foundBy: scenario('voters', 'regionWithFourthStoreIsLost'),
  },
  'voters-change-unnoticed': {
    rule: 'the metadata is proposed again when the voters change, even if the stores stay',
    edits: [
      {
        file: CHANGING,
        find: 'this.#voters.before, this.#voters.after',
        replacement: 'this.#everyStore.before, this.#everyStore.after',
      },
    ],
    foundBy: scenario('voters', 'formerVoterHasAbandonedProposal'),
  },
  'former-ballots-not-outbid': {
    rule: 'new replicas go on above all ballots that the former ones have promised',
    edits: [{ file: `${NODE}/strong/registers/proposer.ts`, find: ' && round + 1 >= promised.round', replacement: '' }],
    foundBy: scenario('abandoned-proposals', 'retiredReplicaHasAbandonedWrite'),
  },
  'new-disk-skips-voters': {
    rule: 'a voter with a new disk reads enough of the other voters',
    edits: [{ file: `${NODE}/store/bootstrap/bootstrap.ts`, find: '[catalog.voters, ', replacement: '[' }],
    foundBy: scenario('voters', 'voterGetsNewDisk'),
  },
  'old-disk-skips-voters': {
    rule: 'a voter that was rolled back reads enough of the other voters',
    edits: [
      {
        file: `${NODE}/store/bootstrap/bootstrap.ts`,
        find: 'hasReadEveryQuorum(voters, unreadSources, ownName)',
        replacement: 'true',
      },
    ],
    foundBy: scenario('voters', 'voterIsRolledBack'),
  },
  'non-voter-keeps-no-change': {
    rule: 'a store that does not vote saves its own change of the metadata before it responds',
    edits: [
      {
        file: `${NODE}/namespaces/definition-registers.ts`,
        find: 'race(this.#saveUnlessVoter(row),',
        replacement: 'race(Promise.resolve(),',
      },
    ],
    foundBy: scenario('voters', 'nonVoterRevokesAndRestarts'),
  },
  'non-voter-keeps-no-read': {
    rule: 'a store that does not vote saves the metadata that it reads',
    edits: [
      { file: `${NODE}/namespaces/definition-registers.ts`, find: 'if (isNew && ', replacement: 'if (false && ' },
    ],
    foundBy: scenario('voters', 'nonVoterMissesRevocation'),
  },
  'retired-stores-get-votes': {
    rule: 'a layout change leaves a majority of voters that are not retired',
    edits: [{ file: `${NODE}/layout/voter-choice.ts`, find: ' - absent.length <', replacement: ' <' }],
    foundBy: scenario('voters', 'retiredStoresWouldBeMostVoters'),
  },
  'non-voters-form-majority': {
    rule: 'a store that does not vote counts in no quorum',
    edits: [
      {
        file: `${NODE}/store/catalog/catalog.ts`,
        find: 'if (id === CATALOG_NAMESPACE) return this.voters;',
        replacement:
          'if (id === CATALOG_NAMESPACE) return this.voters.some(({ store }) => store === this.#ownStoreName) ? this.voters : this.#everyStore;',
      },
    ],
    foundBy: seeds('metadata'),
  },
  'lost-voters-unreported': {
    rule: "the loss of most voters' disks is reported",
    edits: [
      {
        file: `${NODE}/repair/lost-majority.ts`,
        find: 'isLost(catalog.voters, /* isStrong */ false)',
        replacement: 'false',
      },
    ],
    foundBy: scenario('voters', 'mostVotersLoseTheirDisks'),
  },
};
