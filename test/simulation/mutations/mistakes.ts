import { type Mutation, scenario } from './mutation.ts';

const NODE = 'packages/server/src/node';
const IDENTITY = 'packages/core/src/cluster/cluster-identity.ts';
const MEMBERSHIP = `${NODE}/cluster/membership.ts`;

export const MISTAKE_MUTATIONS: Readonly<Record<string, Mutation>> = {
  'cluster-id-ignored': {
    rule: 'stores with different cluster ids exchange nothing',
    edits: [{ file: IDENTITY, find: 'one.id === other.id && namesFit', replacement: 'namesFit' }],
    foundBy: scenario('other-cluster', 'storeOfClusterWithSameName'),
  },
  'clone-taken-for-original': {
    rule: 'a renamed clone is another cluster',
    edits: [{ file: IDENTITY, find: 'outdatedStore.name !== nameInFile && ', replacement: '' }],
    foundBy: scenario('other-cluster', 'diskOfRenamedClone'),
  },
  'unconfirmed-store-used': {
    rule: 'a store that remembers another cluster name serves only once a peer has confirmed it',
    edits: [{ file: MEMBERSHIP, find: 'this.#witnesses().length > 0', replacement: 'false' }],
    foundBy: scenario('other-cluster', 'storeOfStagingWhileCutOff'),
  },
  'blank-stores-confirm-rename': {
    rule: 'with emptyNodesWait, a new cluster does not take over the store of another',
    edits: [{ file: MEMBERSHIP, find: 'mayRename && ', replacement: '' }],
    foundBy: scenario('other-cluster', 'storeOfStagingInNewCluster'),
  },
  'former-names-forgotten': {
    rule: 'a snapshot from before a rename belongs to the cluster',
    edits: [{ file: IDENTITY, find: 'renamed.formerNames.includes(outdatedStore.name)', replacement: 'false' }],
    foundBy: scenario('same-cluster', 'snapshotFromBeforeRename'),
  },
  'common-history-ignored': {
    rule: 'stores without a cluster id or former names recognize each other by their history',
    edits: [{ file: IDENTITY, find: 'other.storeIds.includes(id)', replacement: 'false' }],
    foundBy: scenario('same-cluster', 'halfRenamedWithoutId'),
  },
  'old-cluster-gets-new-defaults': {
    rule: 'a cluster whose stores predate the current defaults keeps the placement of `default`',
    edits: [
      {
        file: 'packages/core/src/protocol/protocol.ts',
        find: 'DEFAULTS_SINCE = 14',
        replacement: 'DEFAULTS_SINCE = 0',
      },
    ],
    foundBy: scenario('defaults', 'clusterOfFirstReleaseKeepsItsKeys'),
  },
  'swapped-database-used': {
    rule: 'a running node does not follow its database address to another cluster',
    edits: [
      {
        file: 'packages/server/src/adapters/shared-store/known-state.ts',
        find: 'theirs !== ours',
        replacement: 'false',
      },
    ],
    foundBy: scenario('other-cluster', 'databaseIsSwappedWhileRunning'),
  },
  'silence-founds-cluster': {
    rule: 'an empty node that hears nobody serves nothing',
    edits: [
      { file: `${NODE}/store/bootstrap/empty-start.ts`, find: 'majoritySize(1 + others.length)', replacement: '1' },
    ],
    foundBy: scenario('empty-node', 'emptyNodeWaitsForItsCluster'),
  },
  'early-writes-purged': {
    rule: 'what a new store has acknowledged alone is kept until it is carried over',
    edits: [{ file: `${NODE}/admin/early-writes.ts`, find: 'id === BUILT_IN &&', replacement: 'false &&' }],
    foundBy: scenario('empty-node', 'earlyWritesWaitForQuota'),
  },
  'replaced-values-carried-over': {
    rule: 'values that a restore has replaced do not come back with early writes',
    edits: [{ file: `${NODE}/admin/early-writes.ts`, find: 'writers.includes(dot.store)', replacement: 'true' }],
    foundBy: scenario('empty-node', 'earlyWritesAreCarriedOver'),
  },
};
