import { describe, expect, it } from 'vitest';
import { CONTEXT_TALLIES_MAX, contextOfWholeRecord } from '../view/contexts.ts';
import { type Act, add, merge, put, Replicas, remove } from '../write/replicas.testing.ts';

const MANY = Object.fromEntries(Array.from({ length: CONTEXT_TALLIES_MAX }, (_none, at) => [`page${at}`, 1]));

/** A client reads a credit of 1,100 at replica 0, which then counts on. Replica 1 has none of these counts. */
function afterRead(increments: number, others = {}, isLww = false) {
  const replicas = new Replicas(isLww);
  replicas.write(0, put({ credit: 1_000 }));
  replicas.heal();
  replicas.write(0, add({ credit: 100, ...others }));
  const context = replicas.context();
  replicas.write(0, ...Array<Act>(increments).fill(add({ credit: 1 })));
  return { replicas, context };
}

describe('a write at a replica that lacks the counts which its client has read', () => {
  it.each([
    [0, {}, false],
    [20, {}, false],
    [20, {}, true],
    [0, MANY, false],
    [8, MANY, false],
  ])('keeps exactly the %i later increments', (increments, others, isLww) => {
    const { replicas, context } = afterRead(increments, others, isLww);
    replicas.write(1, put({ ...others, credit: 1_100, name: 'Ada' }, undefined, context));
    replicas.heal();
    expect(replicas.values(2)).toEqual([{ ...others, credit: 1_100 + increments, name: 'Ada' }]);
    replicas.write(0, ...Array<Act>(10).fill(add({ credit: 1 })));
    replicas.heal();
    expect(replicas.values(2)).toMatchObject([{ credit: 1_110 + increments }]);
    expect(replicas.record(2)?.changes?.pagesOfFields('#')).toEqual([]);
  });

  it('deletes only what was read', () => {
    const { replicas, context } = afterRead(20);
    replicas.write(1, remove(context));
    replicas.heal();
    expect(replicas.values()).toEqual([{ credit: 20 }]);
  });

  it('shows a count that nobody can divide as a conflict, until the field is set', () => {
    const { replicas, context } = afterRead(9, MANY);
    replicas.write(1, put({ ...MANY, credit: 1_100 }, undefined, context));
    replicas.heal();
    replicas.write(0, add({ credit: 1 }));
    expect(replicas.values()).toMatchObject([{ credit: 1_101 }, { credit: 110 }]);
    expect(replicas.shown()[0]?.conflicts).toEqual([['credit']]);
    replicas.write(0, merge({ credit: 1_110 }));
    expect(replicas.values()).toMatchObject([{ credit: 1_110 }]);
  });
});

it('does not take a total for 0 that was hidden from a client without read permission', () => {
  const { replicas } = afterRead(0);
  replicas.heal();
  replicas.write(1, put({ credit: 5 }));
  replicas.write(0, add({ credit: 1 }), put({ credit: 6 }, undefined, contextOfWholeRecord(replicas.record(1), false)));
  expect(replicas.values()).toEqual([{ credit: 6 }, { credit: 1_101 }]);
});

describe.each([false, true])(
  'an increment that was written back before a client read it (last writer wins: %s)',
  (isLww) => {
    it.each([
      ['a field', (n: number) => ({ n })],
      ['a counter', (n: number) => n],
    ])('is not added to %s again when an older record brings it', (_name, holding) => {
      const replicas = new Replicas(isLww);
      replicas.write(0, put(holding(0)));
      replicas.heal();
      replicas.write(0, add(holding(3)));
      replicas.send(0, 2);
      replicas.write(0, put(holding(3)));
      replicas.write(1, put(holding(4), undefined, replicas.context(0)));
      replicas.send(2, 1);
      expect(replicas.values(1)).toEqual([holding(4)]);
      replicas.write(1, add(holding(1)));
      replicas.heal();
      expect(replicas.values(2)).toEqual([holding(5)]);
    });
  },
);
