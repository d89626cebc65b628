import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { hashOfKey, KeyMap, seedKeyHash } from './key-map.ts';

describe('a map of keys', () => {
  it('does what a Map does', async () => {
    const key = fc.integer({ min: 0, max: 150 }).map((at) => `ключ-${at}`);
    const steps = fc.array(fc.tuple(key, fc.option(fc.nat())), { minLength: 200, maxLength: 400 });
    await fc.assert(
      fc.property(steps, (all) => {
        const [map, model] = [new KeyMap<number>(), new Map<string, number>()];
        for (const [name, value] of all) {
          if (value === null) {
            map.delete(name);
            model.delete(name);
          } else {
            expect(map.set(name, value)).toBe(model.get(name));
            model.set(name, value);
          }
        }
        expect(map.size).toBe(model.size);
        expect(all.map(([name]) => map.get(name))).toEqual(all.map(([name]) => model.get(name)));
      }),
      { seed: 1, numRuns: 30 },
    );
  });

  it('keeps its keys when the seed changes', () => {
    const map = new KeyMap<number>();
    map.set('early', 1);
    seedKeyHash(77);
    expect(map.get('early')).toBe(1);
  });
});

describe('the hash of a key', () => {
  const bucketsOf = (keys: readonly string[], seed: number) => new Set(keys.map((key) => hashOfKey(key, seed) & 4_095));

  it.each<[string, (at: number) => string]>([
    ['numbered keys', (at) => `key-${at}`],
    ['keys that differ in the middle', (at) => `user:${at}:profile`],
    ['long keys with one end', (at) => `${at}${'x'.repeat(500)}`],
    ['keys of zeros', (at) => '\0'.repeat(at)],
  ])('spreads %s as well as chance would', (_what, nameOf) => {
    const keys = Array.from({ length: 4_096 }, (_none, at) => nameOf(at));
    // By chance, 63% of the buckets are taken.
    expect(bucketsOf(keys, 5).size).toBeGreaterThan(0.6 * 4_096);
  });

  it('separates keys that were chosen to collide under another seed', () => {
    const chosen: string[] = [];
    for (let at = 0; chosen.length < 100; at++) if ((hashOfKey(`k${at}`, 1) & 4_095) === 0) chosen.push(`k${at}`);
    expect(bucketsOf(chosen, 0x2545f491).size).toBeGreaterThan(90);
  });
});
