import type { NamespaceInfo, RegionStatus } from '@meridian/client/api/types';
import { describe, expect, it } from 'vitest';
import { assessAvailability } from './abilities.ts';

/** `stores` has a sign for each store of a region: `+` if it responds, `-` if not. */
function textsOf(stores: Readonly<Record<string, string>>, ...more: readonly NamespaceInfo[]): readonly string[] {
  const regions = Object.entries(stores).map(([name, signs]) => ({
    name,
    nodes: signs.split('').map((sign, at) => ({ store: `${name}-${at}`, reachable: sign === '+', keys: 1 })),
  }));
  const namespaces = [{ name: 'default' }, ...more];
  return assessAvailability(regions as unknown as RegionStatus[], namespaces, 'us').map(({ text }) => text);
}

describe('what still works', () => {
  it('is not said while all stores respond', () => {
    expect(textsOf({ us: '+', eu: '+' })).toEqual([]);
  });

  it('is everything with a majority, and only eventual requests without one', () => {
    const eventual = ['Eventual reads and writes work.'];
    expect(textsOf({ us: '+', eu: '+', ap: '-' })).toEqual([...eventual, 'Quorum and strong requests work.']);
    expect(textsOf({ us: '+', eu: '-', ap: '-' })).toEqual([...eventual, 'Quorum and strong requests fail.']);
    expect(textsOf({ us: '+', eu: '-' })).toEqual([...eventual, 'Quorum and strong requests fail.']);
  });

  it('depends on where a namespace is', () => {
    const japan = { name: 'japan', placement: { ap: 1 } };
    const locks = { name: 'locks', mode: 'strong', placement: { us: 1, ap: 1 } } as const;
    expect(textsOf({ us: '+', eu: '+', ap: '-' }, japan, locks)).toEqual([
      'Eventual reads and writes work, but fail in the namespace japan.',
      'Quorum and strong requests work, but fail in the namespaces japan and locks.',
    ]);
  });

  it('depends on the key where a region has more stores than replicas', () => {
    expect(textsOf({ us: '+', eu: '+-', ap: '-' })[1]).toBe('Quorum and strong requests may fail for some keys.');
  });

  it('excludes writes that lack a majority in their own region', () => {
    const near = { name: 'near', placement: { us: 3, eu: 1 } };
    expect(textsOf({ us: '++-', eu: '+' }, near)[0]).toBe('Eventual reads and writes work.');
    expect(textsOf({ us: '+--', eu: '+' }, near)[1]).toBe('Eventual writes work, but fail in the namespace near.');
  });
});
