import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { AgedMap } from './aged-map.ts';

interface Numbered {
  readonly number: number;
}

/** What `AgedMap` promises, kept in an array from the oldest to the youngest. */
class Listed {
  entries: (readonly [string, Numbered])[] = [];

  get(key: string): Numbered | undefined {
    return this.entries.find(([held]) => held === key)?.[1];
  }

  take(key: string): Numbered | undefined {
    const value = this.get(key);
    this.entries = this.entries.filter(([held]) => held !== key);
    return value;
  }

  put(key: string, value: Numbered): void {
    this.take(key);
    this.entries.push([key, value]);
  }

  replace(key: string, value: Numbered): void {
    this.entries = this.entries.map((entry) => (entry[0] === key ? [key, value] : entry));
  }
}

describe('a map that knows the age of its entries', () => {
  it('behaves like a simple list', async () => {
    const step = fc.tuple(fc.constantFrom('put', 'put', 'replace', 'take', 'clear'), fc.nat({ max: 9 }));
    await fc.assert(
      fc.property(fc.array(step, { maxLength: 80, size: 'max' }), (steps) => {
        const map = new AgedMap<string, Numbered>();
        const listed = new Listed();
        steps.forEach(([what, at], number) => {
          const key = `${at}`;
          const value = { number };
          if (what === 'take') expect(map.take(key)).toBe(listed.take(key));
          else if (what === 'clear' && at === 0) {
            map.clear();
            listed.entries = [];
          } else if (what !== 'clear') {
            map[what as 'put' | 'replace'](key, value);
            listed[what as 'put' | 'replace'](key, value);
          }
          expect([...map]).toEqual(listed.entries);
          expect([map.size, map.oldestKey, map.get(key)]).toEqual([
            listed.entries.length,
            listed.entries[0]?.[0],
            listed.get(key),
          ]);
        });
      }),
    );
  });

  it('keeps entries that were added again after many were removed', () => {
    const map = new AgedMap<number, Numbered>();
    for (let number = 0; number < 20_000; number++) map.put(number, { number });
    for (let number = 0; number < 20_000; number++) map.take(number);
    expect([map.size, [...map]]).toEqual([0, []]);
    for (const number of [3, 19_999]) map.put(number, { number });
    for (let number = 20_000; number < 30_000; number++) map.put(number, { number });
    for (let number = 20_000; number < 30_000; number++) map.take(number);
    expect([...map].map(([key]) => key)).toEqual([3, 19_999]);
  });
});
