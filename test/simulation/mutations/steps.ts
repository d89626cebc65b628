import { type Mutation, scenario, seeds } from './mutation.ts';

/** Bugs in steps on several keys, and in the order of a pipeline. */
export const STEP_MUTATIONS: Readonly<Record<string, Mutation>> = {
  'step-skips-read-keys': {
    rule: 'a step also checks the keys that it has only read',
    edits: [
      {
        file: 'packages/server/src/node/kv/preparer.ts',
        find: 'if (!checks) return operations;',
        replacement: 'return operations;',
      },
    ],
    foundBy: seeds('eventual-steps+shared-store+usual-faults+plain'),
  },
  'step-stored-key-by-key': {
    rule: 'the writes of a step are one transaction of the store',
    edits: [
      {
        file: 'packages/server/src/node/eventual/record-writes.ts',
        find: 'localStore.writeAtomically(accesses, countRead)',
        replacement: 'Promise.all(all.map((one) => localStore.writeAtomically([one]))).then((each) => each.flat())',
      },
    ],
    foundBy: seeds('eventual-steps+shared-store+usual-faults+plain'),
  },
  'step-read-key-by-key': {
    rule: 'a step reads its keys at one moment',
    edits: [
      {
        file: 'packages/server/src/node/eventual/record-reads.ts',
        find: 'localStore.readAtomically(keys, count)',
        replacement:
          'keys.reduce(async (all, key) => [...(await all), ...(await localStore.readAtomically([key], count))], Promise.resolve([]))',
      },
    ],
    foundBy: seeds('eventual-steps+shared-store+usual-faults+plain'),
  },
  'strong-step-skips-read-keys': {
    rule: 'a step in a strong namespace also checks the keys that it has only read',
    edits: [
      {
        file: 'packages/server/src/node/kv/preparer.ts',
        find: 'if (!checks) return operations;',
        replacement: 'return operations;',
      },
    ],
    foundBy: seeds('strong-steps+calm+plain'),
  },
  'pipeline-out-of-order': {
    rule: 'the commands of a connection take effect in their order',
    edits: [
      {
        file: 'packages/server/src/redis/execution/command-order.ts',
        find: '#byKey: PerKeySerializer | undefined;',
        replacement: '#byKey: PerKeySerializer | undefined = new PerKeySerializer();',
      },
    ],
    foundBy: scenario('pipelines', 'aFlagFollowsItsPage'),
  },
  'watch-ignores-versions': {
    rule: 'EXEC does nothing if a watched key has changed',
    edits: [
      {
        file: 'packages/server/src/redis/commands/exec.ts',
        find: 'hasChanged ? NULL_ARRAY :',
        replacement: 'hasChanged && !mayWrite ? NULL_ARRAY :',
      },
    ],
    foundBy: seeds('eventual-steps+shared-store+usual-faults+plain'),
  },
};
