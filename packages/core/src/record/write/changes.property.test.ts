// @module-tag ci

import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { readRecordDeadAtMs } from '../codec/record-codec.ts';
import { checkChanges } from '../entries/check-changes.ts';
import { BACKWARDS } from '../values/compressed-value.testing.ts';
import { mergeJson } from '../values/merge-json.ts';
import { type Act, add, hset, jsonOf, merge, put, Replicas, remove, touch } from './replicas.testing.ts';

const name = fc.constantFrom('a', 'b', 'n', 'é"\\', '');
const objectOf = <Leaf>(leaf: fc.Arbitrary<Leaf>) =>
  fc.dictionary(name, fc.oneof(leaf, fc.dictionary(name, leaf, { maxKeys: 2, noNullPrototype: true })), {
    maxKeys: 3,
    noNullPrototype: true,
  });
const patch = objectOf(fc.constantFrom(1, 2, 'a longer text', [1], null, null));
const ttlMs = fc.constantFrom(5, 20, 200);
const at = fc.nat({ max: 2 });
/** Enough names for several pages. */
const entries = fc.dictionary(fc.nat({ max: 150 }).map(String), fc.constantFrom('1', '2', null), {
  maxKeys: 60,
  size: 'max',
});

const act: fc.Arbitrary<Act> = fc.oneof(
  { weight: 4, arbitrary: fc.tuple(patch, fc.boolean()).map(([fields, create]) => merge(fields, { create })) },
  { weight: 3, arbitrary: objectOf(fc.integer({ min: -2, max: 5 })).map((steps) => add(steps)) },
  { weight: 2, arbitrary: entries.map(hset) },
  fc
    .tuple(fc.oneof(patch, fc.nat({ max: 9 })), fc.option(ttlMs, { nil: undefined }))
    .map(([value, ttl]) => put(value, ttl)),
  fc.nat({ max: 5 }).map((by) => add(by)),
  fc.option(ttlMs).map(touch),
  fc.constant(remove()),
);
const history = fc.array(fc.oneof(fc.record({ at, act }), fc.record({ from: at, to: at })), {
  maxLength: 40,
  size: 'max',
});

describe('records with changes', () => {
  it('become equal bytes in whatever order they are merged, and show nothing once they are dead', async () => {
    const play = (
      steps: typeof history extends fc.Arbitrary<infer Coroutine> ? Coroutine : never,
      isLww: boolean,
    ): void => {
      const replicas = new Replicas(isLww, BACKWARDS);
      for (const step of steps) {
        if ('act' in step) replicas.write(step.at, step.act);
        else replicas.send(step.from, step.to);
      }
      const apart = [...replicas.bytes];
      const merged = [
        [1, 2, 0],
        [0, 2, 1],
        [1, 0, 2],
      ].map(([first = 0, second = 0, third = 0]) => {
        replicas.bytes.splice(0, 3, ...apart);
        replicas.send(first, second);
        replicas.send(second, third);
        return replicas.bytes[third]?.join();
      });
      expect(new Set(merged).size).toBe(1);
      const record = replicas.record(2);
      if (record?.changes) checkChanges(record.changes, record.vector);
      replicas.nowMs = (record && readRecordDeadAtMs(replicas.bytes[2] as Uint8Array)) ?? -1;
      if (replicas.nowMs >= 0) expect(replicas.values(2)).toEqual([]);
    };
    await fc.assert(fc.property(history, fc.boolean(), play), { numRuns: 300 });
  });

  it('show in one region what RFC 7396 makes of the same merges', async () => {
    const play = (first: object, patches: readonly object[]): void => {
      const replicas = new Replicas();
      replicas.write(0, put(first), ...patches.map((fields) => merge(fields)));
      const expected = patches.reduce<Uint8Array>(
        (json, fields) => mergeJson(json, jsonOf(fields)) as Uint8Array,
        jsonOf(first),
      );
      expect(replicas.values()).toEqual([JSON.parse(Buffer.from(expected).toString())]);
    };
    await fc.assert(fc.property(patch, fc.array(patch, { maxLength: 8 }), play), { numRuns: 300 });
  });
});
