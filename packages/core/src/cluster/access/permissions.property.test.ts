import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { type Grant, VERBS, type Verb } from './grants.ts';
import { allows, allowsAnythingIn, allowsOnCluster, permissionsOf } from './permissions.ts';

/** `z` stands for the letters that no grant names. */
const LETTERS = ['a', 'b', 'z'];
const longer = (texts: readonly string[]) => texts.flatMap((text) => LETTERS.map((letter) => text + letter));
/** All texts of up to three letters. */
const NAMES = [...LETTERS, ...longer(LETTERS), ...longer(longer(LETTERS))];

const text = (minLength: number) =>
  fc.array(fc.constantFrom('a', 'b'), { minLength, maxLength: 2 }).map((letters) => letters.join(''));
const grant: fc.Arbitrary<Grant> = fc.record({
  verbs: fc.uniqueArray(fc.constantFrom(...VERBS), { maxLength: 3 }),
  namespace: fc.oneof(
    text(1),
    text(0).map((beginning) => `${beginning}*`),
  ),
  prefix: text(0),
});
const grants = fc.array(grant, { maxLength: 4 });

/** The naive oracle: lists each name and key that a grant covers. */
function covers({ verbs, namespace, prefix }: Grant, verb: Verb, name: string, key: string): boolean {
  const names = namespace.endsWith('*') ? NAMES.filter((one) => one.startsWith(namespace.slice(0, -1))) : [namespace];
  const keys = NAMES.filter((one) => one.slice(0, prefix.length) === prefix);
  return verbs.includes(verb) && names.includes(name) && keys.includes(key);
}

describe('permissions', () => {
  it('allow a key only if a grant covers it', async () => {
    await fc.assert(
      fc.property(grants, fc.constantFrom(...VERBS), fc.constantFrom(...NAMES), (all, verb, name) => {
        const permissions = permissionsOf(all);
        for (const key of NAMES)
          expect(allows(permissions, verb, name, key)).toBe(all.some((one) => covers(one, verb, name, key)));
      }),
    );
  });

  it('allow a range only if every key in it is allowed', async () => {
    await fc.assert(
      fc.property(grants, fc.constantFrom(...VERBS), fc.constantFrom(...NAMES), (all, verb, name) => {
        const permissions = permissionsOf(all);
        for (const prefix of ['', ...LETTERS, ...longer(LETTERS)]) {
          const inRange = NAMES.filter((key) => key.startsWith(prefix));
          const isCovered = inRange.every((key) => all.some((one) => covers(one, verb, name, key)));
          expect(allows(permissions, verb, name, prefix), prefix).toBe(isCovered);
        }
      }),
    );
  });

  it('allow what concerns the whole cluster only with a grant on all keys of all namespaces', async () => {
    await fc.assert(
      fc.property(grants, fc.constantFrom(...VERBS), (all, verb) => {
        const isEverywhere = NAMES.every((name) =>
          NAMES.every((key) => all.some((one) => covers(one, verb, name, key))),
        );
        expect(allowsOnCluster(permissionsOf(all), verb)).toBe(isEverywhere);
      }),
    );
  });

  it('show a namespace only if they allow something in it', async () => {
    await fc.assert(
      fc.property(grants, fc.constantFrom(...NAMES), (all, name) => {
        const isAny = VERBS.some((verb) => NAMES.some((key) => all.some((one) => covers(one, verb, name, key))));
        expect(allowsAnythingIn(permissionsOf(all), name)).toBe(isAny);
      }),
    );
  });
});

describe('without a grant', () => {
  it('nothing is allowed', () => {
    const none = permissionsOf([]);
    for (const verb of VERBS) {
      expect(allows(none, verb, 'default', 'a')).toBe(false);
      expect(allowsOnCluster(none, verb)).toBe(false);
    }
  });
});
