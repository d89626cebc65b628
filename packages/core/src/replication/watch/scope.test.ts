import * as fc from 'fast-check';
import { expect, it } from 'vitest';
import { isInScope, ScopeIndex, type WatchScope } from './scope.ts';

const text = fc.string({ unit: fc.constantFrom('a', 'b', '/', '😀', '😁'), maxLength: 5 });
const scopes = fc.array(fc.record({ text, isPrefix: fc.boolean() }), { maxLength: 12 });

function indexOf(all: readonly WatchScope[]): ScopeIndex<WatchScope> {
  const index = new ScopeIndex<WatchScope>();
  for (const scope of all) index.add(scope, scope);
  return index;
}

it('finds the items whose scope has a key, also after some were deleted', async () => {
  await fc.assert(
    fc.property(scopes, scopes, text, (staying, leaving, key) => {
      const index = indexOf([...staying, ...leaving]);
      for (const scope of leaving) index.delete(scope, scope);
      const expected = staying.filter((scope) => isInScope(key, scope));
      expect(new Set(index.itemsOf(key))).toEqual(new Set(expected));
      expect(index.has(key)).toBe(expected.length > 0);
    }),
  );
});

it('covers all its keys with few scopes, which UTF-8 can encode', async () => {
  await fc.assert(
    fc.property(scopes, fc.integer({ min: 1, max: 4 }), (all, countMax) => {
      const covering = indexOf(all).coveringScopes(countMax);
      expect(covering.length).toBeLessThanOrEqual(countMax);
      for (const scope of covering) expect(scope.text.isWellFormed()).toBe(true);
      for (const { text, isPrefix } of all)
        expect(covering.some((scope) => isInScope(isPrefix ? `${text}z` : text, scope))).toBe(true);
    }),
  );
});
