// What edits do to a key that has several values already, or traces of former ones.

import { describe, expect, it } from 'vitest';
import { withoutCollectedByPeer } from '../../replication/gc.ts';
import { EMPTY_CONTEXT } from '../causality/context.ts';
import { encodeRecord } from '../codec/record-codec.ts';
import type { VersionedRecord } from '../entries/record.ts';
import { mergeRecords } from '../merge/merge.ts';
import { showingAt } from '../view/showing.testing.ts';
import { shownValues } from '../view/whole-values.ts';
import { type Act, add, merge, put, Replicas, remove } from './replicas.testing.ts';

/** All replicas have `before`. Then each step is taken at its replica without the others, and they meet again. */
function after(before: readonly Act[], ...steps: readonly (readonly [at: number, act: Act])[]): Replicas {
  const replicas = new Replicas();
  replicas.write(0, ...before);
  replicas.heal();
  for (const [at, act] of steps) replicas.write(at, act);
  replicas.heal();
  return replicas;
}

describe('an increment of concurrent numbers', () => {
  it('leaves the winner the winner', () => {
    const replicas = after([], [1, put(10)], [0, put(20)]);
    expect(replicas.write(2, add(1))).toMatchObject({ counter: '21' });
    expect(replicas.values(2)).toEqual([21, 11]);
  });

  it('leaves each its own end', () => {
    const replicas = after([], [0, put(10, 500)], [1, put(20)]);
    replicas.write(0, add(1));
    expect(replicas.shown().map(({ expiresAtMs }) => expiresAtMs)).toEqual([null, 1_501]);
  });
});

describe('a conflict in a field', () => {
  it('ends if the removal that has won it is repeated', () => {
    const replicas = after([put({ a: 1 })], [0, put({ a: 2 })], [1, merge({ a: null })]);
    expect(replicas.values()).toEqual([{}, { a: 2 }]);
    replicas.write(0, merge({ a: null }));
    expect(replicas.values()).toEqual([{}]);
  });

  it('still shows a text that has lost after its store has counted in the winner', () => {
    const replicas = after([put({})], [0, merge({ a: 'text' })], [1, merge({ a: 2 })]);
    replicas.write(0, add({ a: 1 }));
    expect(replicas.values()).toEqual([{ a: 3 }, { a: 'text' }]);
  });

  it('never shows the blank that stands for an overwritten field of another value', () => {
    const replicas = after([put({ n: { x: 3 } }), merge({ n: 'text' }), merge({ n: { x: 1 } })]);
    replicas.write(0, put({ n: 5 }, undefined, EMPTY_CONTEXT), merge({ n: {} }));
    expect(replicas.values()).toEqual([{ n: { x: 1 } }, { n: 5 }, { n: { x: 1 } }]);
  });

  it.each([
    ['does not come from the order of members', { y: [1, { p: 1, q: '},' }], x: 1 }, 1],
    ['comes from the order of an array', { x: 1, y: [{ q: '},', p: 1 }, 1] }, 2],
  ])('%s', (_name, a, count) => {
    const before = put({ a: { x: 1, y: [1, { q: '},', p: 1 }] } });
    expect(after([before], [0, merge({ a: 5 })], [1, put({ a })]).values()).toHaveLength(count);
  });

  it('goes to an object over a put if any of its members was changed later', () => {
    const replicas = after(
      [put({ a: {} })],
      [0, merge({ a: { x: 1 } })],
      [1, put({ a: 0 })],
      [0, merge({ a: { y: 2 } })],
    );
    expect(replicas.values()).toEqual([{ a: { x: 1, y: 2 } }, { a: 0 }]);
  });
});

describe('a merge that makes an object', () => {
  it('writes all its members, also those that a losing object has', () => {
    const replicas = after([put({})], [0, merge({ a: { x: {} } })], [1, put({ a: 0 })]);
    expect(replicas.values()).toEqual([{ a: 0 }, { a: { x: {} } }]);
    replicas.write(0, merge({ a: { x: {} } }));
    expect(replicas.values()).toEqual([{ a: { x: {} } }]);
  });

  it('shares it with a concurrent put, also if it has lost its last member before', () => {
    const replicas = after([put({ a: { x: 0 } })], [0, merge({ a: { x: 1 } })], [1, merge({ a: null })]);
    replicas.write(0, merge({ a: { x: null } }), merge({ a: { y: 2 } }));
    replicas.write(1, put({ a: { x: 1, z: 3 } }, undefined, replicas.context(1)));
    replicas.heal();
    expect(replicas.values()).toEqual([{ a: { y: 2, z: 3 } }]);
  });
});

describe('a write on an expired record that another store has removed', () => {
  it('leaves the same bytes at both stores, though its client has not seen the value', () => {
    const replicas = after([put(1, 200)]);
    const expired = replicas.record(2) as VersionedRecord;
    replicas.nowMs += 200;
    replicas.write(2, put(2, undefined, EMPTY_CONTEXT));
    const written = replicas.record(2) as VersionedRecord;
    expect(encodeRecord(mergeRecords(undefined, written, expired.vector).record)).toEqual(encodeRecord(written));
  });
});

describe('a write on a deleted record that another store has removed', () => {
  it.each([
    ['a put, which keeps marks', put(1)],
    ['an edit, which keeps tombstones too', add(1)],
  ])('leaves the same bytes at both stores after %s', (_name, act) => {
    const replicas = after([add({ a: 1 })], [1, remove()]);
    const deleted = replicas.record(2) as VersionedRecord;
    replicas.write(2, act);
    const written = replicas.record(2) as VersionedRecord;
    expect(encodeRecord(mergeRecords(undefined, written, deleted.vector).record)).toEqual(encodeRecord(written));
    expect(withoutCollectedByPeer(written, deleted.vector)).toBe(written);
    expect(mergeRecords(undefined, deleted, deleted.vector).changed).toBe(false);
  });
});

describe('a put and a merge that each lose a field, where the last writer wins', () => {
  it('both stay in the ledger, if a store has moved the merge there before it got the put', () => {
    const replicas = new Replicas(true);
    replicas.write(0, put({ a: 0, b: 0 }));
    replicas.heal();
    const read = replicas.context(0);
    replicas.write(1, merge({ b: 1 }), merge({ a: 1, b: 2 }));
    replicas.write(2, merge({ a: 2 }));
    replicas.heal();
    replicas.write(0, put({ a: 0, b: 3 }, undefined, read));
    replicas.write(2, merge({ a: 4 }));
    replicas.heal();
    replicas.write(2, merge({ b: 5 }));
    expect(replicas.values(2)).toEqual([{ a: 4, b: 5 }]);
    expect(replicas.hidden(2)).toContainEqual({ a: 1, b: 2 });
    expect(replicas.hidden(2)).toContainEqual({ a: 4, b: 3 });
  });
});

describe('a put that has lost fields to a merge, where the last writer wins', () => {
  /** Each of `puts` is written at its own replica, and has missed two changes of each field. */
  function afterStale(...puts: readonly object[]): Replicas {
    const replicas = new Replicas(true);
    replicas.write(0, put({ a: 0, b: 0 }));
    const read = replicas.context(0);
    replicas.write(0, merge({ a: 1, b: 1 }), merge({ a: 2, b: 2 }));
    replicas.heal();
    // With clocks that are behind the record, all puts get the same time.
    replicas.nowMs -= 100;
    for (const [at, value] of puts.entries()) replicas.write(at, put(value, undefined, read));
    return replicas;
  }
  const [US, EU] = [
    { a: 'us', b: 'us' },
    { a: 'eu', b: 'eu' },
  ];

  it.each([
    ['a merge', merge({ a: 3, b: 3 })],
    ['a put', put({})],
    ['a delete', remove()],
  ])('stays in the ledger beside another such put, if %s follows each', (_name, act) => {
    const replicas = afterStale(US, EU);
    for (const at of [0, 1]) replicas.write(at, act);
    replicas.heal();
    expect(replicas.hidden()).toEqual(expect.arrayContaining([US, EU]));
  });

  it('is listed once while its fields are written again one by one', () => {
    const replicas = afterStale(US);
    for (const patch of [{ a: 3 }, { b: 3 }]) {
      replicas.write(0, merge(patch));
      expect(replicas.hidden()).toEqual([US]);
    }
  });

  it('is not taken for another put of the same time that is in the ledger', () => {
    const replicas = afterStale(US, EU);
    replicas.write(0, merge({ a: 3 }));
    replicas.heal();
    replicas.write(0, put({}));
    expect(replicas.hidden()).toEqual(expect.arrayContaining([US, EU]));
  });

  it('goes to the ledger with a write whose client has seen only one of those merges', () => {
    const replicas = new Replicas(true);
    replicas.write(0, put({ a: 0, b: 0 }));
    replicas.heal();
    replicas.write(0, put(US));
    replicas.write(1, merge({ a: 1 }));
    replicas.write(2, merge({ b: 1 }));
    replicas.send(1, 0);
    const read = replicas.context(0);
    replicas.heal();
    replicas.write(0, put({ c: 1 }, undefined, read));
    expect(replicas.hidden()).toContainEqual(US);
  });
});

describe('a field that some writes make an object', () => {
  function apart(isLww: boolean, ...steps: readonly (readonly [at: number, act: Act])[]): Replicas {
    const replicas = new Replicas(isLww);
    replicas.write(0, put({ a: 0 }));
    replicas.heal();
    for (const [at, act] of steps) replicas.write(at, act);
    replicas.heal();
    return replicas;
  }

  it('has both losers in the ledger if one merge has lost it, and a field inside it', () => {
    const replicas = apart(
      true,
      [0, merge({ a: { x: 1 } })],
      [2, put({ a: { x: 2, y: 2 } })],
      [2, merge({ a: { x: 3 } })],
    );
    const listed = replicas.hidden();
    replicas.write(0, put({}));
    expect(listed).toHaveLength(2);
    expect(replicas.hidden()).toEqual(expect.arrayContaining(listed));
  });

  it('has a losing put in the ledger, once, after merges have overwritten its members', () => {
    const replicas = apart(true, [0, put({ a: { x: 1, y: 1 } })], [1, merge({ a: { x: 2 } })]);
    for (const a of [{ x: 3 }, { z: 4 }, { z: 5 }, { y: 6 }, { x: 7 }]) replicas.write(0, merge({ a }));
    expect(replicas.hidden()).toEqual([{ a: { x: 1, y: 1 } }]);
  });

  it.each([false, true])('shows a conflict inside the object if that has lost as a whole (lww: %s)', (isLww) => {
    const replicas = apart(isLww, [0, merge({ a: { x: 1 } })], [1, merge({ a: { x: 2 } })], [2, put({ a: 3 })]);
    if (isLww) replicas.write(0, put({ a: 3 }));
    const all = [...replicas.values(), ...(isLww ? replicas.hidden() : [])];
    expect(all).toEqual([{ a: 3 }, { a: { x: 2 } }, { a: { x: 1 } }]);
  });
});

it('shows the conflicts of a large object also after only its winner was read', () => {
  const padding = 'x'.repeat(2_000);
  const replicas = after([put({ padding })], [0, merge({ a: 1 })], [1, merge({ a: 2 })]);
  expect(shownValues(replicas.record(), showingAt('lww', replicas.nowMs))).toHaveLength(1);
  expect(replicas.values()).toEqual([
    { padding, a: 2 },
    { padding, a: 1 },
  ]);
});
