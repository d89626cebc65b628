import { type Mutation, seeds } from './mutation.ts';

/** Bugs in counting. */
export const COUNTER_MUTATIONS: Readonly<Record<string, Mutation>> = {
  'mark-of-earlier-subtotal': {
    rule: 'a mark counts only for the subtotal that it has seen',
    edits: [
      {
        file: 'packages/core/src/record/entries/counts.ts',
        find: 'mark && mark.upTo >= start ?',
        replacement: 'mark ?',
      },
    ],
    foundBy: seeds('counter-model'),
  },
  'count-without-base': {
    rule: 'subtotals are added to the number that was written',
    edits: [
      {
        file: 'packages/core/src/record/view/key-view.ts',
        find: 'bodyOfAmount(amount + sum)',
        replacement: 'bodyOfAmount(sum)',
      },
    ],
    foundBy: seeds('counter-model'),
  },
  'update-without-context': {
    rule: 'an update writes only if the key is still as it has read it',
    edits: [
      {
        file: 'packages/server/src/node/kv/preparer.ts',
        find: 'found ? found.head.unsignedContext :',
        replacement: "found ? (namespace.mode === 'strong' ? undefined : found.head.unsignedContext) :",
      },
    ],
    foundBy: seeds('counters+usual-faults+plain'),
  },
  'increments-of-one-number': {
    rule: 'of increments that travel together, each adds to what the one before has made',
    edits: [
      {
        file: 'packages/core/src/consensus/paxos/change.ts',
        find: 'applyChange(value, request,',
        replacement: 'applyChange(current, request,',
      },
    ],
    foundBy: seeds('counters+usual-faults+plain'),
  },
};
