// Writes with the context of one version of an object, at stores that have more or less than the client has read.

import { describe, expect, it } from 'vitest';
import type { Sequence } from '../../base/ids.ts';
import type { Context } from '../causality/context.ts';
import { EMPTY_VECTOR } from '../causality/version-vector.ts';
import type { Sibling, VersionedRecord } from '../entries/record.ts';
import { NO_COMPRESSION } from '../values/compressed-value.testing.ts';
import { contentTypeFor } from '../values/object-types.ts';
import { contextAfterWrite, contextOfValue } from '../view/contexts.ts';
import type { WholeValue } from '../view/whole-values.ts';
import { type Act, add, hset, jsonOf, merge, put, Replicas, remove } from './replicas.testing.ts';

function contextOf(replicas: Replicas, at: number, rank: number): Context {
  const value = replicas.shown(at)[rank] as WholeValue;
  return contextOfValue(replicas.record(at) as VersionedRecord, value, NO_COMPRESSION.decompress);
}

/** Replica 0 has only `losing`, and replica 1 has both. */
function afterClash(losing: Act, winning: Act): Replicas {
  const replicas = new Replicas();
  replicas.write(0, put({ size: 'M' }));
  replicas.heal();
  replicas.write(0, losing);
  replicas.write(1, winning);
  replicas.send(0, 1);
  return replicas;
}

const [SMALL, LARGE] = [{ size: 'S' }, { size: 'L' }];

describe('a write of the winner, at a store that has only what lost', () => {
  it.each([
    ['put', put(SMALL)],
    ['merge', merge(SMALL)],
  ])('keeps the %s', (_name, losing) => {
    const replicas = afterClash(losing, merge(LARGE));
    replicas.write(0, put({ ...LARGE, paid: true }, undefined, contextOf(replicas, 1, 0)));
    replicas.heal();
    expect(replicas.values()[0]).toEqual({ ...LARGE, paid: true });
    expect(replicas.values()).toContainEqual(SMALL);
  });

  it('is rejected if it is a delete, or if its client wants no conflict', () => {
    const replicas = afterClash(merge(SMALL), merge(LARGE));
    const context = contextOf(replicas, 1, 0);
    const value = { body: jsonOf({}), contentType: 'application/json', expiresAtMs: null, session: EMPTY_VECTOR };
    expect(replicas.write(0, remove(context))).toBe('overtaken');
    expect(replicas.write(0, (writer) => writer.overwrite(context, value, true))).toBe('overtaken');
    expect(replicas.values()).toEqual([SMALL]);
  });
});

describe('a write of the winning version of a hash, whose other version has no entries', () => {
  const hash = (fields: object, context?: Context) => put(fields, undefined, context, contentTypeFor('hash'));

  it.each([
    ['delete', remove, []],
    ['put', (context: Context) => hash({ b: '3' }, context), [{ b: '3' }]],
  ])('leaves no empty hash after a %s', (_name, write, left) => {
    const replicas = new Replicas();
    replicas.write(0, hset({ a: '1' }));
    replicas.heal();
    replicas.write(0, merge({ a: null }, { type: 'hash' }));
    replicas.write(1, hash({ a: '2' }));
    replicas.heal();
    expect(replicas.values()).toEqual([{ a: '2' }, {}]);
    replicas.write(0, write(contextOf(replicas, 0, 0)));
    replicas.heal();
    expect(replicas.values()).toEqual(left);
  });
});

describe('a write of one value, whose client wants no conflict', () => {
  const rejecting =
    (context: Context): Act =>
    (writer) =>
      writer.overwrite(
        context,
        { body: jsonOf({ paid: 3 }), contentType: 'application/json', expiresAtMs: null, session: EMPTY_VECTOR },
        true,
      );

  function save(replicas: Replicas, at: number, json: object, context: Context): Context {
    replicas.write(at, put(json, undefined, context));
    const record = replicas.record(at) as VersionedRecord;
    return contextAfterWrite(record, context, (record.siblings[0] as Sibling).dot);
  }

  it('is not rejected for a value that its own earlier write has left', () => {
    const replicas = afterClash(merge(SMALL), merge(LARGE));
    const first = save(replicas, 0, { paid: 1 }, contextOf(replicas, 1, 0));
    replicas.heal();
    const second = save(replicas, 1, { paid: 2 }, first);
    replicas.heal();
    const before = replicas.values();
    expect(replicas.write(0, rejecting(second))).toBeUndefined();
    expect(replicas.values()[0]).toEqual({ paid: 3 });
    expect(replicas.values()).toHaveLength(before.length);
  });

  it('is rejected if another client has replaced that value', () => {
    const replicas = afterClash(merge(SMALL), merge(LARGE));
    const context = contextOf(replicas, 1, 0);
    save(replicas, 1, { paid: 1 }, context);
    expect(replicas.write(1, rejecting(context))).toBe('overtaken');
  });
});

describe('a write of a loser', () => {
  it('leaves the other versions in their order if it is a delete', () => {
    const replicas = new Replicas();
    replicas.write(0, put({ size: 'M' }));
    replicas.heal();
    for (const [at, size] of ['XS', 'S', 'L'].entries()) replicas.write(at, merge({ size }));
    replicas.heal();
    expect(replicas.values()).toEqual([LARGE, SMALL, { size: 'XS' }]);
    replicas.write(0, remove(contextOf(replicas, 0, 2)));
    replicas.heal();
    expect(replicas.values()).toEqual([LARGE, SMALL]);
  });

  it('counts nothing twice at a store that lacks the increments', () => {
    const replicas = afterClash(merge(SMALL), merge(LARGE));
    replicas.write(1, add({ tea: 1 }));
    replicas.write(0, put({ ...SMALL, tea: 1, paid: true }, undefined, contextOf(replicas, 1, 1)));
    replicas.heal();
    expect(replicas.values()[0]).toEqual({ ...SMALL, tea: 1, paid: true });
  });

  it('replaces it, and keeps what others have changed since in all versions', () => {
    const replicas = afterClash(merge(SMALL), merge(LARGE));
    const context = contextOf(replicas, 1, 1);
    replicas.write(1, merge({ note: 'gift' }), add({ tea: 1 }), put({ size: 'XS' }, undefined, context));
    expect(replicas.values(1)).toEqual([
      { size: 'XS', note: 'gift', tea: 1 },
      { ...LARGE, note: 'gift', tea: 1 },
    ]);
  });
});

describe('a write of the winner, after its field was written again', () => {
  it('adds no value if that has ended the conflict', () => {
    const replicas = afterClash(merge(SMALL), merge(LARGE));
    const context = contextOf(replicas, 1, 0);
    replicas.write(1, merge({ size: 'XL' }), put({ ...LARGE, paid: true }, undefined, context));
    expect(replicas.values(1)).toEqual([{ size: 'XL', paid: true }]);
  });

  it('keeps a put that has lost, if another put has replaced only the winner', () => {
    const replicas = afterClash(put(SMALL), merge(LARGE));
    const context = contextOf(replicas, 1, 0);
    const ofMerge = { vector: new Map([...context.vector].map(([store]) => [store, 1 as Sequence])) };
    replicas.write(1, put({ size: 'XL' }, undefined, ofMerge), put({ ...LARGE, paid: true }, undefined, context));
    expect(replicas.values(1)).toContainEqual(SMALL);
  });

  it.each(['XL', null])('keeps the loser if the writer of %s had not seen it', (size) => {
    const replicas = new Replicas();
    replicas.write(0, put({}));
    replicas.heal();
    replicas.write(0, merge(SMALL));
    replicas.write(1, merge(LARGE));
    replicas.send(1, 0);
    const context = contextOf(replicas, 0, 0);
    replicas.write(1, merge({ size }));
    replicas.send(1, 0);
    replicas.write(0, put({ ...LARGE, paid: true }, undefined, context));
    expect(replicas.values()).toContainEqual(SMALL);
  });
});

describe.each([
  ['a counter', add(5), 5, 'application/json'],
  ['a hash', add({ n: 5 }, { type: 'hash' }), { n: '5' }, contentTypeFor('hash')],
])('an object beside %s, at a store that lacks the increments', (_name, count, counted, type) => {
  function withBoth(): Replicas {
    const replicas = new Replicas();
    replicas.write(1, count);
    replicas.write(0, put({}), merge({ a: 1 }));
    replicas.send(0, 1);
    return replicas;
  }

  it('leaves them alone if the object is written', () => {
    const replicas = withBoth();
    replicas.write(0, put({ a: 2 }, undefined, contextOf(replicas, 1, 0)));
    replicas.heal();
    expect(replicas.values()).toEqual([{ a: 2 }, counted]);
  });

  it('counts them once if their value is written back', () => {
    const replicas = withBoth();
    replicas.write(0, put(counted, undefined, contextOf(replicas, 1, 1), type));
    replicas.heal();
    expect(replicas.values()).toEqual([counted, { a: 1 }]);
  });
});

it('never writes out the blank of a removed field, if the client has seen only another removal', () => {
  const replicas = new Replicas();
  replicas.write(0, put({ card: 'first' }));
  replicas.heal();
  replicas.write(1, merge({ card: null }));
  replicas.write(0, put({ card: 'second' }), merge({ card: null }));
  replicas.write(2, put({ card: 'third' }));
  replicas.send(1, 2);
  replicas.send(1, 0);
  replicas.write(0, put({ card: 'fourth' }, undefined, contextOf(replicas, 2, 0)));
  expect(replicas.values()).not.toContainEqual({ card: 0 });
});

describe('a field that a store has only from the put of a client, where the last writer wins', () => {
  function afterPut(first: Act, written: unknown, type?: string): Replicas {
    const replicas = new Replicas(true);
    replicas.write(1, first);
    replicas.write(0, put(written, undefined, replicas.context(1), type));
    return replicas;
  }

  it.each([
    ['a merge', { a: 1, b: { c: 1 } }, [merge({ b: null })]],
    ['that put', { a: 1 }, []],
  ])('does not return after %s has removed it', (_name, written, acts) => {
    const replicas = afterPut(merge({ a: 1, b: { c: 1 } }, { create: true }), written);
    replicas.write(0, ...acts);
    replicas.heal();
    expect(replicas.values()).toEqual([{ a: 1 }]);
  });

  it('does not keep an emptied hash alive', () => {
    const replicas = afterPut(hset({ a: '1' }), { a: '1' }, contentTypeFor('hash'));
    replicas.write(0, merge({ a: null }));
    replicas.heal();
    expect(replicas.values()).toEqual([]);
  });
});

describe('a write of a sibling that includes an increment, at a store that has only that increment', () => {
  it.each([
    ['a field', add({ n: 1 }), (n: number, by: string) => ({ n, by })],
    ['a counter', add(1), (n: number, by: string) => n * 100 + by.length],
  ])('does not add it to %s again', (_name, increment, valueFor) => {
    const replicas = new Replicas();
    replicas.write(0, increment);
    replicas.heal();
    replicas.write(0, put(valueFor(1, 'a')), put(valueFor(1, 'a')));
    replicas.write(2, put(valueFor(1, 'bb')));
    replicas.send(2, 0);
    replicas.write(0, put(valueFor(1, 'ccc'), undefined, contextOf(replicas, 0, 0)));
    const context = contextOf(replicas, 0, 0);
    replicas.write(1, put(valueFor(1, 'dddd'), undefined, context));
    expect(replicas.values(1)[0]).toEqual(valueFor(1, 'dddd'));
  });
});
