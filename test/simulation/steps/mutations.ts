import type { Mutation } from '../mutation.ts';
import { STRONG_STEP_SEEDS } from '../transactions/seeds.ts';
import { EVENTUAL_STEP_SEEDS } from './seeds.ts';

const NODE = 'packages/server/src/node';
const SEEDS_MAX = 30;

/** `knownSeed` counts from `base`. */
function bug(base: number, rule: string, file: string, find: string, replacement: string, knownSeed = 1): Mutation {
  return {
    rule,
    edits: [{ file, find, replacement }],
    firstSeed: base + 1,
    seedsMax: base + SEEDS_MAX,
    knownSeed: base + knownSeed,
  };
}

/** Bugs in steps on several keys. */
export const STEP_MUTATIONS: Readonly<Record<string, Mutation>> = {
  'step-skips-read-keys': bug(
    EVENTUAL_STEP_SEEDS,
    'a step also checks the keys that it has only read',
    `${NODE}/requests/preparer.ts`,
    'if (!checks) return operations;',
    'return operations;',
    1,
  ),
  'step-stored-key-by-key': bug(
    EVENTUAL_STEP_SEEDS,
    'the writes of a step are one transaction of the store',
    `${NODE}/eventual/record-writes.ts`,
    'localStore.writeTogether(all, countRead)',
    'Promise.all(all.map((one) => localStore.writeTogether([one]))).then((each) => each.flat())',
    4,
  ),
  'step-read-key-by-key': bug(
    EVENTUAL_STEP_SEEDS,
    'a step reads its keys at one moment',
    `${NODE}/eventual/record-reads.ts`,
    'localStore.readTogether(keys, count)',
    'keys.reduce(async (all, key) => [...(await all), ...(await localStore.readTogether([key], count))], Promise.resolve([]))',
  ),
  'strong-step-skips-read-keys': bug(
    STRONG_STEP_SEEDS,
    'a step in a strong namespace also checks the keys that it has only read',
    `${NODE}/requests/preparer.ts`,
    'if (!checks) return operations;',
    'return operations;',
    2,
  ),
  'pipeline-out-of-order': bug(
    EVENTUAL_STEP_SEEDS,
    'the commands of a connection take effect in their order',
    'packages/server/src/resp/command-order.ts',
    '#byKey: KeyOrder | undefined;',
    '#byKey: KeyOrder | undefined = new KeyOrder();',
  ),
  'watch-ignores-versions': bug(
    EVENTUAL_STEP_SEEDS,
    'EXEC does nothing if a watched key has changed',
    'packages/server/src/resp/commands/exec.ts',
    'hasChanged ? NO_LIST :',
    'hasChanged && !mayWrite ? NO_LIST :',
    1,
  ),
};
