import { type Mutation, seeds } from './mutation.ts';

/** Bugs that show only with the default placement, in few regions, or once pages, caches and memos are full. */
export const SETTING_MUTATIONS: Readonly<Record<string, Mutation>> = {
  'default-without-hash-tags': {
    rule: 'the namespace default of a new cluster keeps the keys of one hash tag together',
    edits: [
      {
        file: 'packages/server/src/node/namespaces/default-namespace.ts',
        find: "generation, partitionBy: 'tag',",
        replacement: 'generation,',
      },
    ],
    foundBy: seeds('eventual+crashes+two-stores+plain'),
  },
  'one-copy-in-each-of-two-regions': {
    rule: 'by default, each of two regions holds two copies if it can',
    edits: [
      {
        file: 'packages/core/src/cluster/placement/default-placement.ts',
        find: 'Math.ceil(COPIES',
        replacement: 'Math.floor(COPIES',
      },
    ],
    foundBy: seeds('sessions+usual-faults+two-stores+two-regions+plain'),
  },
  'deciders-by-key-on-equal-stores': {
    rule: 'where each store of a region has all keys, these have one decider',
    edits: [
      {
        file: 'packages/server/src/node/eventual/deciders.ts',
        find: 'inDeciderOrder(context, namespaceIdOf(key),',
        replacement: 'inDeciderOrder(context, key as never,',
      },
    ],
    foundBy: seeds('mixed+usual-faults+one-region+plain'),
  },
  'only-the-first-page': {
    rule: 'a walk through a namespace goes on until a page is complete',
    edits: [
      {
        file: 'packages/server/src/node/store/rows/pages.ts',
        find: 'if (isComplete || !last) return;',
        replacement: 'if (isComplete || last) return;',
      },
    ],
    foundBy: seeds('sessions+layout-changes+small-pages+plain'),
  },
  'forgotten-attempt-is-dropped': {
    rule: 'an attempt that a full cache lacks may have any outcome',
    edits: [
      {
        file: 'packages/server/src/node/strong/registers/intents/status-cache.ts',
        find: '?? this.#older.get(id);',
        replacement: "?? this.#older.get(id) ?? (this.#older.size > 0 ? 'dropped' : undefined);",
      },
    ],
    foundBy: seeds('transactions+usual-faults+small-caches+plain'),
  },
  'memo-hides-conflicts': {
    rule: 'an object that was remembered without its losers does not serve a read that wants them',
    edits: [
      {
        file: 'packages/core/src/record/view/object-versions.ts',
        find: 'withLosers} $',
        replacement: "''} $",
      },
    ],
    foundBy: seeds('mixed+usual-faults+small-memos+plain'),
  },
};
