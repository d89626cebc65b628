import * as fc from 'fast-check';
import { expect, it } from 'vitest';
import { add, merge, put, Replicas, remove } from './replicas.testing.ts';

const leaf = fc.constantFrom('LEAF', 'gone', 1);
const objectOf = (member: fc.Arbitrary<unknown>) => fc.record({ a: member, b: member }, { requiredKeys: [] });
const step = fc.record({
  at: fc.nat(2),
  kind: fc.constantFrom('merge', 'merge', 'merge', 'put', 'add', 'remove'),
  fields: objectOf(fc.oneof(leaf, objectOf(leaf))),
  heals: fc.boolean(),
});

it('a field that is null meets other writes as one that is true does', async () => {
  const isAlike = fc.property(fc.array(step), (steps) => {
    const shownWith = (value: string): string => {
      const replicas = new Replicas();
      for (const { at, kind, fields, heals } of steps) {
        if (heals) replicas.heal();
        const json = JSON.stringify(fields).replaceAll('"LEAF"', value);
        const acts = {
          merge: merge(json, { create: true, removeWith: 'gone' }),
          put: put(json),
          add: add({ a: 1 }),
          remove: remove(),
        };
        replicas.write(at, acts[kind]);
      }
      replicas.heal();
      return JSON.stringify(replicas.values());
    };
    expect(shownWith('null')).toBe(shownWith('true').replaceAll('true', 'null'));
  });
  await fc.assert(isAlike, { numRuns: 60 });
});
