import { type Mutation, scenario } from './mutation.ts';

const NODE = 'packages/server/src/node';

/** Bugs in how the nodes of a shared store stay on one database. */
export const PROMOTION_MUTATIONS: Readonly<Record<string, Mutation>> = {
  'timeline-not-told-before-write': {
    rule: 'the other nodes of a store leave the former primary before a node writes to the new one',
    edits: [
      {
        file: `${NODE}/store/shared-store-nodes.ts`,
        find: 'followReportedTimeline(context, from, call);',
        replacement: '',
      },
    ],
    foundBy: scenario('promotions', 'readerLeavesFormerPrimary'),
  },
  'empty-database-used': {
    rule: 'a node does not start on an empty database while another node of its store reaches the real one',
    edits: [
      { file: `${NODE}/store/identity/empty-database.ts`, find: 'report?.reachesStore &&', replacement: 'false &&' },
    ],
    foundBy: scenario('two-databases', 'nodeStartsOnEmptyDatabase'),
  },
  'timeline-not-in-pings': {
    rule: 'a node that has missed a promotion learns of it from the next ping',
    edits: [{ file: `${NODE}/heartbeat/own-state.ts`, find: '    timeline,\n    unusedTimeline,\n', replacement: '' }],
    foundBy: scenario('promotions', 'readerMissesPromotion'),
  },
};
