import { type Mutation, scenario } from './mutation.ts';

const NODE = 'packages/server/src/node';

export const LOSS_MUTATIONS: Readonly<Record<string, Mutation>> = {
  'serves-by-own-file': {
    rule: 'a node serves only by a placement that its cluster has agreed on',
    edits: [{ file: `${NODE}/store/readiness.ts`, find: 'if (bootstrap.isFileDisputed)', replacement: 'if (false)' }],
    foundBy: scenario('cluster-files', 'oneNodeHasAnotherFile'),
  },
  'filled-across-files': {
    rule: 'a store is not filled by nodes that place keys otherwise',
    edits: [{ file: `${NODE}/wiring/heartbeat.ts`, find: 'this.#placesOtherwise(peer)', replacement: 'false' }],
    foundBy: scenario('cluster-files', 'allNodesGetAnotherFileInTurn'),
  },
};
