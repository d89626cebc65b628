import * as fc from 'fast-check';
import { expect, it } from 'vitest';
import { merge, put, Replicas } from './replicas.testing.ts';

/** Writes of several fields at once, and of a field that is now a number and now an object. The laws of merging have neither. */
const BODIES = ['{"a":N}', '{"b":N}', '{"a":N,"b":N}', '{"a":{"x":N}}', '{"a":{"x":N,"y":N},"b":N}'];
const ACTIONS = ['send', 'send', 'heal', 'read', 'merge', 'merge', 'merge', 'put', 'save', 'save'];
const ALL = [0, 1, 2];

const replica = fc.constantFrom(...ALL);
const step = fc.tuple(fc.constantFrom(...ACTIONS), replica, replica, fc.constantFrom(...BODIES));
const numbersIn = (json: unknown) => JSON.stringify(json).match(/\d+/g) ?? [];

it('shows every number that was written, or has it in the ledger, unless somebody who saw it has replaced it', {
  tags: 'ci',
}, async () => {
  await fc.assert(
    fc.property(fc.array(step, { maxLength: 16, size: 'max' }), (steps) => {
      const replicas = new Replicas(true);
      replicas.write(0, put({ a: 0, b: 0 }));
      replicas.heal();
      const readAt = (at: number) => ({
        context: replicas.context(at),
        numbers: new Set(numbersIn(replicas.values(at))),
      });
      const reads = ALL.map(readAt);
      const due = new Set<string>();
      let count = 0;
      for (const [action, at, to, pattern] of steps) {
        if (action === 'send') replicas.send(at, to);
        else if (action === 'heal') replicas.heal();
        else if (action === 'read') reads[at] = readAt(at);
        else {
          const body = pattern.replaceAll('N', () => String(++count));
          const { context, numbers } = action === 'save' ? reads[at]! : { ...readAt(at), context: undefined };
          replicas.write(at, action === 'merge' ? merge(body) : put(body, undefined, context));
          for (const number of numbersIn(body)) due.add(number);
          for (const number of action === 'merge' ? numbers.difference(readAt(at).numbers) : numbers)
            due.delete(number);
        }
      }
      replicas.heal();
      expect(numbersIn([replicas.values(), replicas.hidden()])).toEqual(expect.arrayContaining([...due]));
    }),
    { numRuns: 1_000 },
  );
});
