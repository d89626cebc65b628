import type { Mutation } from './mutation.ts';

const NODE = 'packages/server/src/node';
const PLACEMENT = 'packages/core/src/placement';

/** Seeds from here on change the layout while the cluster runs. */
export const LAYOUT_SEEDS = 1_000_000;

const seeds = (known: number) => ({
  firstSeed: LAYOUT_SEEDS + 1,
  seedsMax: LAYOUT_SEEDS + 30,
  knownSeed: LAYOUT_SEEDS + known,
});

/** Bugs in changing the layout of a running cluster. */
export const LAYOUT_MUTATIONS: Readonly<Record<string, Mutation>> = {
  'one-layout-decides': {
    rule: 'while two layouts are in force, a quorum has a majority of each',
    edits: [
      {
        file: `${PLACEMENT}/quorum.ts`,
        find: 'return layouts.every(',
        replacement: 'return layouts.some(',
      },
    ],
    ...seeds(1),
  },
  'no-phase-with-both': {
    rule: 'between the time of the old replicas and that of the new ones, both decide',
    edits: [
      {
        file: `${PLACEMENT}/layout-phases.ts`,
        find: "both: { stored: 'both', deciding: 'both' }",
        replacement: "both: { stored: 'both', deciding: 'after' }",
      },
      {
        file: `${PLACEMENT}/layout-phases.ts`,
        find: "rewriting: { stored: 'both', deciding: 'both' }",
        replacement: "rewriting: { stored: 'both', deciding: 'after' }",
      },
    ],
    ...seeds(1),
  },
  'nothing-copied': {
    rule: 'a store copies what it gains before anybody asks it',
    edits: [{ file: `${NODE}/connect/layout.ts`, find: '(await arrivals.copy(running))', replacement: 'true' }],
    ...seeds(11),
  },
  'arrivals-dropped-as-known': {
    rule: 'the claims of a store say nothing of keys that it has yet to copy',
    edits: [
      {
        file: `${NODE}/store/merge-rows.ts`,
        find: 'isArriving(row.key) ? EMPTY_VECTOR : view.applied',
        replacement: 'view.applied',
      },
    ],
    ...seeds(14),
  },
  'phase-of-one': {
    rule: 'a phase begins when all stores have done their part of the one before',
    edits: [
      {
        file: `${NODE}/rebalance/layout-changes.ts`,
        find: 'nowMs - this.#steppedAtMs < STEP_AGAIN_MS || this.waitsFor().length > 0',
        replacement: 'nowMs - this.#steppedAtMs < STEP_AGAIN_MS',
      },
    ],
    ...seeds(3),
  },
  'register-not-rewritten': {
    rule: 'a register is proposed to its new replicas before they decide alone',
    edits: [{ file: `${NODE}/connect/layout.ts`, find: 'await rewriteMoved(context, registers);', replacement: '' }],
    ...seeds(7),
    seedsMax: LAYOUT_SEEDS + 50,
  },
  'removed-in-change': {
    rule: 'no deleted record is removed while a store copies',
    edits: [
      {
        file: `${NODE}/removal/removal.ts`,
        find: 'this.#isStopped || catalog.layout.isChanging',
        replacement: 'this.#isStopped',
      },
    ],
    ...seeds(1),
  },
  'deleted-unconfirmed': {
    rule: 'a store deletes what it gives away only when the new replicas have it',
    edits: [
      {
        file: `${NODE}/rebalance/cleaning.ts`,
        find: 'if (records.length > 0) await confirm(context, records);',
        replacement: '',
      },
    ],
    ...seeds(13),
  },
};
