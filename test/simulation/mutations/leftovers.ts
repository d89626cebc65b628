import { type Mutation, scenario, seeds } from './mutation.ts';

const NODE = 'packages/server/src/node';

/** No oracle of a workload notices these. The checks at the end of each run do. */
export const LEFTOVER_MUTATIONS: Readonly<Record<string, Mutation>> = {
  'questions-stay-counted': {
    rule: 'a count of pending work falls by as much as it has risen',
    edits: [
      {
        file: `${NODE}/strong/registers/proposing/replica-caller.ts`,
        find: 'this.#pending -= keys.length',
        replacement: 'this.#pending -= 1',
      },
    ],
    foundBy: seeds('counters+crashes', 3),
  },
  'timeout-outlives-request': {
    rule: 'a request that has ended cancels its timer',
    edits: [{ file: `${NODE}/runtime/shared-timeouts.ts`, find: '    timer.cancel();\n', replacement: '' }],
    foundBy: seeds('counters+crashes', 3),
  },
  'listing-goes-far': {
    rule: 'an eventual listing is served by the nearest region',
    edits: [
      {
        file: `${NODE}/kv/listing/listed-stores.ts`,
        find: 'region === self.region ? -1 :',
        replacement: 'region === self.region ? Infinity :',
      },
    ],
    foundBy: seeds('counters+crashes', 3),
  },
  'stored-intents-unnoticed': {
    rule: 'a node that starts resolves the intents on its disk',
    edits: [
      {
        file: `${NODE}/strong/strong.ts`,
        find: 'onScanned: (rows) => markerSweep.onRows(rows)',
        replacement: 'onScanned: () => {}',
      },
    ],
    foundBy: scenario('leftovers', 'intentsOutliveRestart'),
  },
  'stream-to-former-node': {
    rule: 'a node that has left the layout is no follower',
    edits: [
      {
        file: `${NODE}/replication/sender.ts`,
        find: 'onLeft(node: NodeName): void {',
        replacement: 'onLeft(node: NodeName): void {\n    if (node) return;',
      },
    ],
    foundBy: scenario('leftovers', 'nodeLeavesLayout'),
  },
  'chunks-outlive-namespace': {
    rule: 'a node keeps no chunks of a namespace that it has purged',
    edits: [{ file: `${NODE}/node.ts`, find: 'context.storeChunks.onDrop(id);', replacement: '' }],
    foundBy: scenario('leftovers', 'namespaceIsPurged'),
  },
};
