import { describe, expect, it } from 'vitest';
import type { Context } from '../causality/context.ts';
import { readRecordDeadAtMs } from '../codec/record-codec.ts';
import { sumPageStat } from '../entries/crdt-table.ts';
import type { VersionedRecord } from '../entries/record.ts';
import { BACKWARDS, NO_COMPRESSION } from '../values/compressed-value.testing.ts';
import { LEGACY_COLLECTION_MEDIA } from '../values/object-types.ts';
import { CONTEXT_TALLIES_MAX, contextOfValue, contextOfWholeRecord } from '../view/contexts.ts';
import type { WholeValue } from '../view/whole-values.ts';
import { SPARE_REMOVALS_KEPT } from './field-writes.ts';
import { type Act, add, hset, merge, put, Replicas, remove, sadd, srem, touch } from './replicas.testing.ts';

const fieldChanges = (replicas: Replicas) => sumPageStat(replicas.record()?.changes?.pagesOfFields() ?? [], 'changes');
const fields = (count: number, value: unknown, prefix = 'f') =>
  Object.fromEntries(Array.from({ length: count }, (_none, at) => [`${prefix}${at}`, value]));
const nested = (depth: number, leaf: unknown): unknown => (depth === 0 ? leaf : { a: nested(depth - 1, leaf) });
const textOf = (replicas: Replicas) => Buffer.from(replicas.shown()[0]?.body ?? []).toString();

function withConflict(isLww = false): Replicas {
  const replicas = new Replicas(isLww);
  replicas.write(0, put({ size: 'M' }), add({ tea: 1 }));
  replicas.heal();
  replicas.write(1, merge({ size: 'S' }));
  replicas.write(2, merge({ size: 'L' }));
  replicas.heal();
  return replicas;
}

describe('a write with an old context', () => {
  it('keeps the merges and increments that it has not seen', () => {
    const replicas = new Replicas();
    replicas.write(0, put({ a: 1 }), add({ tea: 2 }));
    const context = replicas.context();
    replicas.write(0, merge({ b: 1 }), add({ tea: 1 }), put({ a: 2, tea: 2 }, undefined, context));
    expect(replicas.values()).toEqual([{ a: 2, b: 1, tea: 3 }]);
  });

  it('logs out beside a merge, and leaves only an unseen HSET', () => {
    for (const [change, left] of [
      [merge({ seen: '1' }), []],
      [hset({ seen: '1' }), [{ seen: '1' }]],
    ] as const) {
      const replicas = new Replicas();
      replicas.write(0, hset({ user: 'ada' }));
      const context = replicas.context();
      replicas.write(0, change, remove(context));
      expect(replicas.values()).toEqual(left);
    }
  });

  it.each([
    [[merge({ status: 'paid' }), merge({ status: 'shipped' })], { status: 'shipped' }],
    [[merge({ status: 'paid' }), merge({ status: null })], {}],
    [[merge({ status: null }), merge({ status: 'paid' })], { status: 'paid' }],
    [Array.from({ length: 200 }, (_none, status) => merge({ status })), { status: 199 }],
  ])('leaves a field alone that others have changed several times', (acts, left) => {
    const replicas = new Replicas(false, BACKWARDS);
    replicas.write(0, put({ status: 'new' }));
    const context = replicas.context();
    replicas.write(0, ...acts, put({ status: 'new', note: 1 }, undefined, context));
    expect(replicas.values()).toEqual([{ ...left, note: 1 }]);
  });

  it('is a conflict if it sets a field back that others have changed', () => {
    const replicas = new Replicas();
    replicas.write(0, put({ status: 'new' }), merge({ status: 'paid' }));
    const context = replicas.context();
    replicas.write(0, merge({ status: 'shipped' }), put({ status: 'new' }, undefined, context));
    expect(replicas.values()).toEqual([{ status: 'new' }, { status: 'shipped' }]);
  });

  it('keeps a few unseen increments of many counts, and stays beside the object after more', () => {
    const counts = fields(CONTEXT_TALLIES_MAX + 1, 1);
    const afterIncrements = (count: number, act: (context: Context) => Act) => {
      const replicas = new Replicas();
      replicas.write(0, add(counts));
      const context = replicas.context();
      replicas.write(0, ...Array<Act>(count).fill(add({ f0: 1 })), act(context));
      return replicas.values();
    };
    const pay = (context: Context) => put({ ...counts, paid: true }, undefined, context);
    expect(afterIncrements(8, remove)).toEqual([{ f0: 8 }]);
    expect(afterIncrements(8, pay)).toEqual([{ ...counts, f0: 9, paid: true }]);
    expect(afterIncrements(9, pay)).toEqual([
      { ...counts, paid: true },
      { ...counts, f0: 10 },
    ]);
  });
});

describe('a conflict in a field', () => {
  const contextOf = (replicas: Replicas, at: number) =>
    contextOfValue(replicas.record() as VersionedRecord, replicas.shown()[at] as WholeValue, NO_COMPRESSION.decompress);

  it('is named, and ends when the field is written again', () => {
    const replicas = withConflict();
    expect(replicas.shown()[0]?.conflicts).toEqual([['size']]);
    replicas.write(0, merge({ note: 'gift' }));
    expect(replicas.values()).toHaveLength(2);
    replicas.write(0, merge({ size: 'S' }));
    expect(replicas.values()).toEqual([{ size: 'S', tea: 1, note: 'gift' }]);
  });

  it('keeps the other value if one is replaced or deleted', () => {
    const [replaced, deleted] = [withConflict(), withConflict()];
    replaced.write(0, put({ size: 'XL', tea: 1 }, undefined, contextOf(replaced, 0)));
    expect(replaced.values()).toEqual([
      { size: 'XL', tea: 1 },
      { size: 'S', tea: 1 },
    ]);
    deleted.write(0, remove(contextOf(deleted, 0)));
    expect(deleted.values()).toEqual([{ size: 'S', tea: 1 }]);
  });

  it.each([
    ['a merge', merge({ size: 'XL' })],
    ['a put', put({})],
    ['a delete', remove()],
  ])('leaves its loser in the ledger after %s', (_name, act) => {
    const replicas = withConflict(true);
    replicas.write(0, act);
    expect(replicas.hidden()).toEqual([{ size: 'S', tea: 1 }]);
  });
});

it.each([put({}), merge({ a: 9, b: 9 })])(
  'keeps both losers in the ledger if a put and a merge have each lost a field',
  (act) => {
    const replicas = new Replicas(true);
    replicas.write(0, put({ a: 0, b: 0 }));
    const context = replicas.context();
    replicas.write(0, merge({ a: 1 }), merge({ a: 2, b: 2 }), put({ a: 3, b: 3 }, undefined, context), act);
    expect(replicas.hidden()).toEqual([
      { a: 3, b: 3 },
      { a: 2, b: 2 },
    ]);
  },
);

describe('an edit of concurrent values', () => {
  it.each([
    [merge({ items: { milk: 1 } }), { milk: 1 }, { tea: 5, milk: 1 }],
    [add({ items: { tea: 1 } }), { tea: 1 }, { tea: 6 }],
  ])('keeps an object that only the loser has', (act, ofWinner, ofLoser) => {
    const replicas = new Replicas();
    replicas.write(0, put({ items: { tea: 5 } }));
    replicas.write(1, put({ user: 'ada' }));
    replicas.heal();
    replicas.write(0, act);
    expect(replicas.values()).toEqual([{ user: 'ada', items: ofWinner }, { items: ofLoser }]);
  });

  it('keeps the whole loser in the ledger while its fields are written again one by one', () => {
    const replicas = new Replicas(true);
    replicas.write(0, merge({ a: 'precious', b: 0 }, { create: true }));
    replicas.write(1, merge({ a: 1, b: 1 }, { create: true }));
    replicas.heal();
    replicas.write(0, merge({ a: 2 }), merge({ b: 2 }));
    expect(replicas.hidden()).toEqual([{ a: 'precious', b: 0 }]);
  });
});

describe('a context for a client that may not read', () => {
  it('has no amounts of fields', () => {
    const replicas = new Replicas();
    const amounts = () =>
      [...(contextOfWholeRecord(replicas.record(), false).fieldTotals?.values() ?? [])].flatMap((totals) => [
        ...totals.values(),
      ]);
    replicas.write(1, add({ salary: 5_000 }));
    replicas.heal();
    expect(amounts()).toEqual([]);
    replicas.write(0, put({}));
    expect(amounts()).toEqual([{ sequence: 1, total: 0n }]);
  });
});

describe('the changes of a record', () => {
  it('stay few while members come and go in a region that is cut off', () => {
    const replicas = new Replicas();
    replicas.write(0, sadd('stays'));
    for (let at = 0; at < 500; at++) replicas.write(0, sadd(`job${at}`), srem(`job${at}`));
    expect(fieldChanges(replicas)).toBeLessThanOrEqual(1 + 2 * SPARE_REMOVALS_KEPT.set);
    expect(replicas.values()).toEqual([{ stays: true }]);
  });

  it('lose the marks of removed counts once their store writes again', () => {
    const replicas = new Replicas();
    replicas.write(1, add(fields(200, 1)));
    replicas.heal();
    replicas.write(0, put({}));
    replicas.heal();
    expect(fieldChanges(replicas)).toBe(200);
    replicas.write(1, merge({ a: 1 }));
    replicas.heal();
    expect(fieldChanges(replicas)).toBe(1);
  });

  it('keep a removal that hides a field of a put that came later', () => {
    const replicas = new Replicas();
    replicas.write(0, merge({ secret: 1 }, { create: true }));
    replicas.heal();
    replicas.write(0, merge({ secret: null }));
    replicas.write(1, put({ secret: 1, other: 1 }));
    replicas.heal();
    for (let at = 0; at < 600; at++) replicas.write(0, merge({ [at]: 1 }), merge({ [at]: null }));
    expect(replicas.values()).toEqual([{ other: 1 }]);
  });

  it('are dead when the last entry of a set has gone', () => {
    const replicas = new Replicas();
    replicas.write(0, sadd('a'), srem('a'));
    expect(readRecordDeadAtMs(replicas.bytes[0] as Uint8Array)).toBe(0);
  });
});

describe('a stored value', () => {
  it.each([NO_COMPRESSION, BACKWARDS])('loses the bytes of removed fields on every replica', (compression) => {
    const replicas = new Replicas(false, compression);
    replicas.write(0, put({ card: { number: '4242-4242', kind: 'visa' }, phone: '555-0100' }));
    replicas.heal();
    replicas.write(1, merge({ card: { number: null } }), merge({ phone: null }));
    replicas.heal();
    for (const bytes of replicas.bytes) expect(Buffer.from(bytes ?? []).toString('latin1')).not.toMatch(/4242|555/);
    expect(replicas.values(2)).toEqual([{ card: { kind: 'visa' } }]);
  });

  it('keeps its digits, its order and its layout, and gets new fields in the order in which they came', () => {
    const replicas = new Replicas();
    replicas.write(
      0,
      put('{\n  "id": 12345678901234567890,\n  "\\u00e9": 1\n}'),
      merge({ z: 1, é: 2 }),
      merge({ b: 1 }),
      merge({ z: 2 }),
    );
    expect(textOf(replicas)).toBe('{\n  "id": 12345678901234567890,\n  "\\u00e9": 2,\n  "z":2,\n  "b":1\n}');
  });
});

describe('an edit that does not fit', () => {
  it.each([
    ['no-number', put({ a: 'text' }), add({ a: 1 })],
    ['no-number', put({ a: 1 }), add({ a: { b: 1 } })],
    ['no-object', put([1]), merge({ a: 1 })],
    ['no-object', put({}), hset({ a: '1' })],
    ['no-entry', hset({ a: '1' }), merge({ a: 1 })],
    ['no-entry', sadd('a'), add({ a: 1 })],
    ['out-of-range', put({}), add({ a: 1e30 })],
    ['too-many-entries', hset(fields(10_000, '')), merge({ more: '' })],
    ['too-large', merge({ a: 'x'.repeat(600_000) }, { create: true }), merge({ b: 'x'.repeat(600_000) })],
    ['too-deep', put(nested(20, 'x'.repeat(900_000))), merge(nested(20, 1))],
    ['too-large', put({}), merge({ ['x'.repeat(100_000)]: fields(100, 1) })],
  ])('is rejected as %s', (rejection, first, act) => {
    const replicas = new Replicas();
    replicas.write(0, first);
    const [before] = replicas.bytes;
    expect(replicas.write(0, act)).toBe(rejection);
    expect(replicas.bytes[0]).toEqual(before);
  });
});

describe('a record of release 0.3.0', () => {
  it('keeps a hidden subtotal out of the ledger while it is a sibling', () => {
    const replicas = new Replicas(true);
    replicas.writesReleased = true;
    replicas.write(0, add(1));
    replicas.write(1, put({ a: 0 }));
    replicas.heal();
    replicas.writesReleased = false;
    for (const at of [0, 1]) replicas.write(at, merge({ a: at + 1 }));
    replicas.heal();
    replicas.write(0, merge({ a: 3 }));
    expect([replicas.values(), replicas.hidden()]).toEqual([[{ a: 3 }], [1, { a: 1 }]]);
  });

  it('counts on from its subtotals, and keeps the TTL that it had', () => {
    const replicas = new Replicas();
    replicas.writesReleased = true;
    replicas.write(0, put(10), add(1), touch(5_000));
    replicas.heal();
    replicas.write(1, add(2));
    replicas.heal();
    const [{ expiresAtMs } = { expiresAtMs: 0 }] = replicas.shown();
    expect(replicas.record()?.changes).toBeUndefined();
    replicas.writesReleased = false;
    replicas.write(1, add(0.5));
    replicas.write(2, add(4));
    replicas.heal();
    expect([replicas.values(), replicas.shown()[0]?.expiresAtMs]).toEqual([[17.5], expiresAtMs]);
  });

  it.each([false, true])('shows the concurrent versions of a hash as one, and takes changes on top', (isLww) => {
    const replicas = new Replicas(isLww);
    const version = (name: string) =>
      put(
        { values: [[name, '1']], counts: [['n', '2']], seen: [] },
        undefined,
        undefined,
        LEGACY_COLLECTION_MEDIA.hash,
      );
    replicas.write(0, version('a'));
    replicas.write(1, version('b'));
    replicas.heal();
    expect(replicas.values()).toEqual([{ a: '1', b: '1', n: '4' }]);
    replicas.write(0, merge({ a: null }));
    replicas.write(1, hset({ c: '1' }), add({ n: 1 }));
    replicas.heal();
    expect(replicas.values()).toEqual([{ b: '1', c: '1', n: '5' }]);
  });
});
