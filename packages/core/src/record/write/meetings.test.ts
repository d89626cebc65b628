// The table of docs/guide/conflicts.md: what a key shows after two regions have changed it without each other.

import { describe, expect, it } from 'vitest';
import { type Act, add, hset, merge, put, Replicas, remove, sadd, srem, touch } from './replicas.testing.ts';

const SHORT = 5_000;
const LONG = 9_000;
const create = { create: true };
const wait = (ms: number) => ms;
/** What a store does with a touch that finds no value. */
const touchInVain: Act = (writer) => 'touchDeleted' in writer && writer.touchDeleted({ kind: 'touch', ttlMs: SHORT });

/** What all regions have; what each then does, in this order; all values afterwards; and about how long the key lives on. */
type Meeting = [name: string, before: Act[], apart: (Act | number)[][], values: unknown[], livesMs?: number];

const MEETINGS: Meeting[] = [
  [
    'merges of different fields',
    [put({ items: { old: 1 } })],
    [[merge({ items: { lamp: 1 } })], [merge({ items: { old: null } })], [merge({ items: { tea: 2 } })]],
    [{ items: { lamp: 1, tea: 2 } }],
  ],
  [
    'merges of one field',
    [put({ a: 0 })],
    [[merge({ a: 1, b: 1 })], [merge({ a: 2, c: 2 })]],
    [
      { a: 2, b: 1, c: 2 },
      { a: 1, b: 1, c: 2 },
    ],
  ],
  ['merges that write the same', [put({})], [[merge({ a: 1 })], [merge({ a: 1 })]], [{ a: 1 }]],
  [
    'an object and a later number',
    [put({})],
    [[merge({ a: { b: 1 } })], [merge({ a: 2 })]],
    [{ a: { b: 1 } }, { a: 2 }],
  ],
  ['a set and a later removal', [put({ a: 1 })], [[merge({ a: 2 })], [merge({ a: null })]], [{ a: 2 }]],
  [
    'a set and a removal of its parent',
    [put({ a: { b: 1, c: 1 } })],
    [[merge({ a: { b: 2 } })], [merge({ a: null })]],
    [{ a: { b: 2 } }],
  ],
  [
    'removals of a field and its parent',
    [put({ a: { b: 1 } })],
    [[merge({ a: null })], [merge({ a: { b: null } })]],
    [{}],
  ],
  ['increments with fractions', [], [[add(0.1)], [add(0.2)], [add(1)]], [1.3]],
  [
    'increments that create a cart',
    [],
    [[add({ items: { tea: 1 } }, { ttlMs: SHORT })], [add({ items: { tea: 2, lamp: 1 } }, { ttlMs: LONG })]],
    [{ items: { tea: 3, lamp: 1 } }],
    LONG,
  ],
  ['an increment and a set', [put({ a: 5 }), add({ a: 2 })], [[add({ a: 1 })], [merge({ a: 10 })]], [{ a: 11 }]],
  ['an increment and a removal', [add({ a: 5 })], [[add({ a: 1 })], [merge({ a: null })]], [{ a: 1 }]],
  ['an increment and a put', [add({ a: 5 })], [[add({ a: 1 })], [put({ a: 20, b: 1 })]], [{ a: 21, b: 1 }]],
  ['an increment and a text', [put({ a: 5 })], [[add({ a: 1 })], [merge({ a: 'none' })]], [{ a: 'none' }, { a: 1 }]],
  [
    'a merge and a put of another field',
    [put({ a: 1, b: 1, c: 1 })],
    [[merge({ a: 2, c: null })], [put({ a: 1, b: 2, c: 1 })]],
    [{ a: 2, b: 2 }],
  ],
  [
    'a merge and a later put of that field',
    [put({ a: 1 })],
    [[merge({ a: 2, b: 1 })], [put({ a: 3 })]],
    [
      { a: 3, b: 1 },
      { a: 2, b: 1 },
    ],
  ],
  [
    'a put and a later merge of that field',
    [put({ a: 1 })],
    [[put({ a: 3 })], [merge({ a: 2 })]],
    [{ a: 2 }, { a: 3 }],
  ],
  [
    'a merge and a put that make the same object',
    [put({})],
    [[merge({ a: { b: 1 } })], [put({ a: { c: 1 } })]],
    [{ a: { b: 1, c: 1 } }],
  ],
  [
    'an emptied object and a put that has left it',
    [put({ a: { old: 1 } })],
    [[merge({ a: null }), merge({ a: { b: 1 } })], [put({ a: { old: 1 }, c: 1 })]],
    [{ a: { b: 1 }, c: 1 }],
  ],
  ['a merge and a put of a text', [put({ a: 1 })], [[put('"text"')], [merge({ b: 1 })]], ['text', { b: 1 }]],
  ['a delete and a later merge', [put({ user: 'ada' })], [[remove()], [merge({ theme: 'dark' })]], []],
  ['a delete and a later touch', [put({ user: 'ada' }, SHORT)], [[remove()], [touch(LONG)]], []],
  [
    'a delete and a merge that creates',
    [put({ user: 'ada' }, SHORT)],
    [[merge({ theme: 'dark' }, create)], [remove()]],
    [{ theme: 'dark' }],
    SHORT,
  ],
  [
    'a delete and an HSET',
    [hset({ user: 'ada' }), touch(SHORT)],
    [[hset({ seen: '1' })], [remove()]],
    [{ seen: '1' }],
    SHORT,
  ],
  ['a delete and an increment', [add(5), touch(SHORT)], [[add(1)], [remove()]], [1], SHORT],
  ['a delete and an increment that had missed the touch', [add(5)], [[add(1)], [touch(SHORT), remove()]], [1], SHORT],
  ['a put with a TTL and an increment that creates', [], [[put(0, SHORT)], [add(1)]], [1], SHORT],
  [
    'a put that has expired and a later creation',
    [],
    [[put({ token: 1 }, SHORT)], [wait(LONG), merge({ a: 1 }, create)]],
    [{ a: 1 }],
  ],
  [
    'a repeated merge and a put of another field',
    [put({ paid: false })],
    [[merge({ paid: true }), merge({ paid: true })], [put({ paid: false, a: 1 })]],
    [{ paid: true, a: 1 }],
  ],
  [
    'several merges and a later put that is out of date',
    [put({ a: 0 })],
    [[merge({ a: 1 }), merge({ a: 2 })], [put({ a: 0, b: 1 })]],
    [{ a: 2, b: 1 }],
  ],
  ['two touches', [put(1, SHORT)], [[touch(LONG)], [touch(3_000)]], [1], LONG],
  ['a touch and a put', [put({ a: 1 }, SHORT)], [[touch(LONG)], [put({ a: 2 }, SHORT)]], [{ a: 2 }], LONG],
  ['a shorter TTL and a merge', [put({ a: 1 })], [[touch(SHORT)], [merge({ a: 2 }, create)]], [{ a: 2 }], SHORT],
  ['a touch and an increment of the same counter', [add(1)], [[touch(SHORT)], [add(1)]], [2], SHORT],
  ['a touch and an increment that creates', [], [[add(1), touch(SHORT)], [add(1)]], [2], SHORT],
  [
    'a touch and an HSET that creates',
    [],
    [[hset({ a: '1' }), touch(SHORT)], [hset({ b: '2' })]],
    [{ a: '1', b: '2' }],
    SHORT,
  ],
  ['the removal of the last member and an SADD', [sadd('old')], [[sadd('new')], [srem('old')]], [{ new: true }]],
  ['removals of the last two members', [sadd('a'), sadd('b')], [[srem('a')], [srem('b')]], []],
  [
    'a touch and the expiry',
    [put({ a: 1 }, SHORT)],
    [[touch(SHORT + LONG)], [merge({ b: 1 }), wait(SHORT)]],
    [{ a: 1, b: 1 }],
    LONG,
  ],
  ['a touch of a deleted counter and an increment', [add(1)], [[remove(), touchInVain], [add(4)]], [4], SHORT],
  ['a touch of a deleted put and an increment', [put(0)], [[remove(), touchInVain], [add(4)]], [4]],
  ['a touch and a delete after the expiry', [put(1, SHORT)], [[touch(null)], [wait(SHORT), remove()]], []],
  [
    'a touch and a creation after the expiry',
    [put(5, SHORT), add(2)],
    [[touch(SHORT + LONG)], [wait(SHORT), add(1)]],
    [1],
  ],
  [
    'an expired counter and a new incarnation',
    [put(5), add(2), touch(SHORT)],
    [[], [wait(SHORT), add(1), touch(LONG)]],
    [1],
    LONG,
  ],
];

describe.each([false, true])('where the last writer wins: %s', (isLww) => {
  it.each(MEETINGS)('%s', (_name, before, apart, values, livesMs?: number) => {
    const replicas = new Replicas(isLww);
    replicas.write(0, ...before);
    replicas.heal();
    for (const [at, acts] of apart.entries())
      for (const act of acts) {
        if (typeof act === 'number') replicas.nowMs += act;
        else replicas.write(at, act);
      }
    replicas.heal();
    expect(isLww ? [...replicas.values(), ...replicas.hidden()] : replicas.values()).toEqual(values);
    expect(replicas.bytes.map((bytes) => bytes?.join())).toEqual(Array(3).fill(replicas.bytes[0]?.join()));
    for (const { expiresAtMs } of replicas.shown())
      expect(expiresAtMs === null ? undefined : Math.round((expiresAtMs - replicas.nowMs) / 100) * 100).toBe(livesMs);
  });
});
