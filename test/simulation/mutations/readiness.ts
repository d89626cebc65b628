import { type Mutation, scenario } from './mutation.ts';

const NODE = 'packages/server/src/node';

export const READINESS_MUTATIONS: Readonly<Record<string, Mutation>> = {
  'ready-while-cut-off': {
    rule: 'a node that is cut off from its region is not ready',
    edits: [{ file: `${NODE}/cluster/cut-off.ts`, find: 'beyond.length > here', replacement: 'false' }],
    foundBy: scenario('readiness', 'nodeLosesAllPeersAndComesBack'),
  },
  'yields-to-dead-nodes': {
    rule: 'a region that is cut off as a whole stays ready',
    edits: [{ file: `${NODE}/cluster/cut-off.ts`, find: '!hadGoneBefore(peers, peer)', replacement: 'true' }],
    foundBy: scenario('readiness', 'regionThatIsCutOffStaysReady'),
  },
  'ready-while-behind': {
    rule: 'a restarted node catches up before it is ready',
    edits: [{ file: `${NODE}/store/freshness/catch-up.ts`, find: 'applied >= backlog.to', replacement: 'true' }],
    foundBy: scenario('readiness', 'readyNodeHasCaughtUpUnderLoad'),
  },
  'missed-writes-of-dead-node': {
    rule: 'a node that was away serves what its region has written, even if the writer is down',
    edits: [{ file: `${NODE}/store/freshness/catch-up.ts`, find: 'this.#lacks(...claim)', replacement: 'false' }],
    foundBy: scenario('readiness', 'writerIsDownWhenNodeReturns'),
  },
  'fresh-without-majority': {
    rule: 'only a majority vouches for the watchers of a strong namespace',
    edits: [
      {
        file: `${NODE}/watch/majority-checks.ts`,
        find: 'quorumProblem(this.#context, { namespace }, stores)',
        replacement: 'undefined',
      },
    ],
    foundBy: scenario('watch-outages', 'watchersNodeIsInMinority'),
  },
};
