import { type Mutation, scenario, seeds } from './mutation.ts';

/** Bugs in changing the layout of a running cluster. */
export const LAYOUT_MUTATIONS: Readonly<Record<string, Mutation>> = {
  'one-layout-decides': {
    rule: 'while two layouts are in force, a quorum has a majority of each',
    edits: [
      {
        file: 'packages/core/src/cluster/placement/quorum.ts',
        find: 'return layouts.every(',
        replacement: 'return layouts.some(',
      },
    ],
    foundBy: seeds('registers+layout-changes+plain'),
  },
  'floor-holds-back-gained-keys': {
    rule: 'a store serves all strong keys that it has gained',
    edits: [
      {
        file: 'packages/server/src/node/layout/rebalance/gained-keys.ts',
        find: '!keys.some(isInCatalog)',
        replacement: 'false',
      },
    ],
    foundBy: scenario('gained-registers', 'storeThatGainsStrongKeysServesThemAll'),
  },
  'no-phase-with-both': {
    rule: 'between the time of the old replicas and that of the new ones, both decide',
    edits: [
      {
        file: 'packages/core/src/cluster/placement/layout-phases.ts',
        find: "both: { stored: 'both', deciding: 'both' }",
        replacement: "both: { stored: 'both', deciding: 'after' }",
      },
      {
        file: 'packages/core/src/cluster/placement/layout-phases.ts',
        find: "rewriting: { stored: 'both', deciding: 'both' }",
        replacement: "rewriting: { stored: 'both', deciding: 'after' }",
      },
    ],
    foundBy: seeds('registers+layout-changes+plain'),
  },
  'nothing-copied': {
    rule: 'a store copies what it gains before anybody asks it',
    edits: [
      {
        file: 'packages/server/src/node/layout/layout.ts',
        find: '(await gainedKeys.copy(running))',
        replacement: 'true',
      },
    ],
    foundBy: scenario('layout', 'namespaceGainsRegion'),
  },
  'arrivals-dropped-as-known': {
    rule: 'the claims of a store say nothing of keys that it has yet to copy',
    edits: [
      {
        file: 'packages/server/src/node/store/rows/merge-rows.ts',
        find: 'isArriving(row.key) || ',
        replacement: '',
      },
    ],
    foundBy: scenario('layout', 'namespaceGainsRegion'),
  },
  'phase-of-one': {
    rule: 'a phase begins when all stores have done their part of the one before',
    edits: [
      {
        file: 'packages/server/src/node/layout/rebalance/layout-changes.ts',
        find: 'isFirst && this.unfinishedStores().length === 0',
        replacement: 'isFirst',
      },
    ],
    foundBy: seeds('registers+layout-changes+plain'),
  },
  'register-not-rewritten': {
    rule: 'a register is proposed to its new replicas before they decide alone',
    edits: [
      {
        file: 'packages/server/src/node/layout/layout.ts',
        find: 'await rewriteMovedRegisters(context, proposer);',
        replacement: '',
      },
    ],
    foundBy: scenario('layout', 'strongNamespaceMovesUnderWrites'),
  },
  'removed-in-change': {
    rule: 'no deleted record is removed while a store copies',
    edits: [
      {
        file: 'packages/server/src/node/gc/garbage-collector.ts',
        find: 'this.job.isStopped || catalog.layout.isChanging',
        replacement: 'this.job.isStopped',
      },
    ],
    foundBy: seeds('registers+layout-changes+plain', 200),
  },
  'deleted-unconfirmed': {
    rule: 'a store deletes what it gives away only when the new replicas have it',
    edits: [
      {
        file: 'packages/server/src/node/layout/rebalance/cleaning.ts',
        find: 'if (records.length > 0) await confirm(context, records);',
        replacement: '',
      },
      {
        file: 'packages/server/src/node/layout/rebalance/cleaning.ts',
        find: 'requireReplicas(context, remainingRows);',
        replacement: '',
      },
    ],
    foundBy: scenario('layout', 'newReplicaLosesDiskBeforeCleaning'),
  },
};
