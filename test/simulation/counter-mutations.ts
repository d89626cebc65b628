import type { Mutation } from './mutation.ts';

const CORE = 'packages/core/src';

/** The model finds these, because its histories have resets, deletes and contexts of any age. */
function ofModel(rule: string, file: string, find: string, replacement: string): Mutation {
  const edits = [{ file: `${CORE}/${file}`, find, replacement }];
  return { rule, edits, module: `${CORE}/released/counter-model.testing.ts`, seedsMax: 20, knownSeed: 1 };
}

export const COUNTER_MUTATIONS: Readonly<Record<string, Mutation>> = {
  'subtotal-forgets-total': ofModel(
    'an increment adds to the subtotal of its store',
    'released/counter.ts',
    'total: subtotal.total + by',
    'total: by',
  ),
  'subtotal-of-another-store': ofModel(
    'an increment replaces no subtotal of another store',
    'released/counter.ts',
    'contentType === SUBTOTAL && held.store === dot.store',
    'contentType === SUBTOTAL',
  ),
  'overwrite-without-marks': ofModel(
    'a write notes what the subtotals had counted',
    'released/counter.ts',
    '[marksIn(before), totals]',
    '[marksIn(before)]',
  ),
  'earlier-marks-dropped': ofModel(
    'a write keeps the marks of earlier ones',
    'released/counter.ts',
    '[marksIn(before), totals]',
    '[totals]',
  ),
  'mark-of-earlier-subtotal': ofModel(
    'a mark counts only for the subtotal that it has seen',
    'changes/counts.ts',
    'mark && mark.upTo >= start ?',
    'mark ?',
  ),
  'overwrite-of-unseen-count': ofModel(
    'a write replaces only the count that its writer has seen',
    'released/counter.ts',
    'context ? (context.totals ?? totalsWithin(before, seen.vector)) : totalsIn(before)',
    'totalsIn(before)',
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
        file: 'packages/server/src/node/requests/key-update.ts',
        find: 'updated), head.context,',
        replacement: 'updated), undefined,',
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
