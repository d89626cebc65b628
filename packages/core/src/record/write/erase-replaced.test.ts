import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { encodeRecord } from '../codec/record-codec.ts';
import { NO_COMPRESSION } from '../values/compressed-value.testing.ts';
import { contentTypeFor } from '../values/object-types.ts';
import { contextOfValue } from '../view/contexts.ts';
import { KeyView } from '../view/key-view.ts';
import { blankReplacedFields, mayHaveHiddenData } from './erase-replaced.ts';
import { hset, merge, put, Replicas, remove, sadd, srem } from './replicas.testing.ts';

const { decompress } = NO_COMPRESSION;

/** Returns whether the key is reported. */
function erase(replicas: Replicas, at = 0, isLww = false): boolean {
  if (!replicas.bytes[at]) return false;
  const key = () => new KeyView(replicas.record(at)!, { nowMs: replicas.nowMs, isLww, decompress });
  const erased = blankReplacedFields(key(), NO_COMPRESSION);
  if (erased) replicas.bytes[at] = encodeRecord(erased);
  return mayHaveHiddenData(key());
}

const textOf = (replicas: Replicas, at = 0) => Buffer.from(replicas.bytes[at] ?? []).toString('latin1');

it.each([
  ['a field', put({ a: 'pin 4711' }), merge({ a: 'new' })],
  ['a short removed field', put({ a: 4711 }), merge({ a: null })],
  ['an inner field', put({ a: { b: '4711', c: 1 } }), merge({ a: { b: 2 } })],
  ['a field of a hash', put({ a: '4711' }, undefined, undefined, contentTypeFor('hash')), hset({ a: 'new' })],
])('erases the old value of %s, and no replica brings it back', (_what, ...acts) => {
  const replicas = new Replicas();
  replicas.write(0, ...acts);
  replicas.heal();
  const shown = replicas.values();
  expect(textOf(replicas)).toContain('4711');
  expect(erase(replicas)).toBe(false);
  replicas.heal();
  expect([replicas.values(1), textOf(replicas, 1)]).toEqual([shown, expect.not.stringContaining('4711')]);
});

it('reports a set that has the name of a removed member', () => {
  const replicas = new Replicas();
  replicas.write(0, sadd('ada'), sadd('grace'));
  expect(erase(replicas)).toBe(false);
  replicas.write(0, srem('ada'));
  expect(erase(replicas)).toBe(true);
});

describe.each([false, true])('random histories, where the last writer wins: %s', (isLww) => {
  const kind = fc.constantFrom(
    'put',
    'put one',
    'brief',
    'merge',
    'merge',
    'merge',
    'create',
    'delete',
    'send',
    'send',
    'send',
  );
  const steps = fc.array(fc.tuple(kind, fc.nat(2), fc.nat(5)), { minLength: 8, maxLength: 20 });

  function take(replicas: Replicas, [what, at, pick]: readonly [string, number, number], number: number): void {
    const [x, y, z] = 'xyz'.split('').map((letter) => `<${letter}${number}>`);
    const patch = [{ a: x }, { a: null }, { n: { b: x } }, { n: x }, { a: { b: x } }, { n: { c: null } }][pick];
    if (what === 'send') replicas.send(at, (at + 1 + (pick % 2)) % 3);
    else if (what === 'delete') replicas.write(at, remove());
    else if (what === 'merge' || what === 'create') replicas.write(at, merge(patch, { create: what === 'create' }));
    else {
      const one = what === 'put one' ? replicas.shown(at)[pick % 2] : undefined;
      const context = one && contextOfValue(replicas.record(at)!, one, decompress);
      replicas.write(at, put({ a: x, n: { b: y, c: z } }, what === 'brief' ? 4 : undefined, context));
    }
  }

  it('show the same with erasures as without, and keep nothing else unreported', async () => {
    const property = fc.property(steps, (history) => {
      const [plain, erased] = [new Replicas(isLww), new Replicas(isLww)];
      for (const [number, step] of history.entries()) {
        for (const replicas of [plain, erased]) take(replicas, step, number);
        for (const at of [0, 1, 2]) {
          const isClean = at < 2 && !erase(erased, at, isLww);
          const shown = JSON.stringify(erased.values(at));
          expect(shown).toBe(JSON.stringify(plain.values(at)));
          if (isClean) for (const [held] of textOf(erased, at).matchAll(/<[xyz]\d+>/g)) expect(shown).toContain(held);
        }
      }
    });
    await fc.assert(property, { numRuns: 50 });
  });
});
