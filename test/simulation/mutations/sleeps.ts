import { type Mutation, seeds } from './mutation.ts';

const NODE = 'packages/server/src/node';

/** Bugs of a node whose machine has slept. */
export const SLEEP_MUTATIONS: Readonly<Record<string, Mutation>> = {
  'staleness-misses-sleep': {
    rule: 'the time that a machine has slept counts toward its staleness',
    edits: [{ file: `${NODE}/store/staleness.ts`, find: ' + sleptMs', replacement: '' }],
    foundBy: seeds('bounded-reads+sleeps+plain'),
  },
  'sleep-noticed-at-tick': {
    rule: 'a sleep is noticed before the first request after it is answered',
    edits: [
      {
        file: `${NODE}/runtime/sleeps.ts`,
        find: '> JUMP_MS_MAX) this.onTick();',
        replacement: '> JUMP_MS_MAX) return;',
      },
    ],
    foundBy: seeds('bounded-reads+sleeps+plain'),
  },
};
