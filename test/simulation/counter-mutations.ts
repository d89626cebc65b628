import type { Mutation } from './mutation.ts';

const CORE = 'packages/core/src';

/** The model finds these, because its histories have resets, deletes and contexts of any age. */
function ofModel(rule: string, file: string, find: string, replacement: string): Mutation {
  const edits = [{ file: `${CORE}/${file}`, find, replacement }];
  return { rule, edits, module: `${CORE}/released/counter-model.testing.ts`, seedsMax: 20, knownSeed: 1 };
}

export const COUNTER_MUTATIONS: Readonly<Record<string, Mutation>> = {
  'mark-of-earlier-subtotal': ofModel(
    'a mark counts only for the subtotal that it has seen',
    'changes/counts.ts',
    'mark && mark.upTo >= start ?',
    'mark ?',
  ),
  'count-without-base': ofModel(
    'subtotals are added to the number that was written',
    'shown/shown-key.ts',
    'bodyOfAmount(amount + sum)',
    'bodyOfAmount(sum)',
  ),
  'update-without-context': {
    rule: 'an update writes only if the key is still as it has read it',
    edits: [
      {
        file: 'packages/server/src/node/requests/preparer.ts',
        find: 'found ? found.head.unsignedContext :',
        replacement: "found ? (namespace.mode === 'strong' ? undefined : found.head.unsignedContext) :",
      },
    ],
    firstSeed: 6,
    step: 10,
    seedsMax: 55,
    knownSeed: 5,
  },
  'increments-of-one-number': {
    rule: 'of increments that travel together, each adds to what the one before has made',
    edits: [
      {
        file: 'packages/core/src/coordination/paxos/change.ts',
        find: 'applyChange(value, request,',
        replacement: 'applyChange(current, request,',
      },
    ],
    // Clients count in 5, 15, 25 and so on.
    firstSeed: 6,
    step: 10,
    seedsMax: 55,
    knownSeed: 5,
  },
};
