import type { RegionName } from '@meridian/core/base/ids';
import { expect, it } from 'vitest';
import { storedKey, stub } from '../store/context.testing.ts';
import { gatewayOf } from './row-sources.ts';

it.each([
  ['is the first by name', {}, 'a'],
  ['is none that is down', { down: 'a' }, 'b'],
  ['is none that is slow', { slow: 'a' }, 'b'],
  ['is rather slow than not bootstrapped', { bootstrapping: 'a', slow: 'b' }, 'b'],
  ['is none while the layout changes', { isChanging: true }, undefined],
])('the replica that gets whole rows for its region %s', (_name, given, expected) => {
  const { down, slow, bootstrapping, isChanging } = {
    down: '',
    slow: '',
    bootstrapping: '',
    isChanging: false,
    ...given,
  };
  const catalog = { layout: { isChanging }, replicasInRegion: () => [{ store: 'b' }, { store: 'a' }] };
  const peers = {
    isStoreServing: (name: string) => name !== down,
    bestNodeOfStore: (name: string) => ({
      isBootstrapped: name !== bootstrapping,
      reportedGrades: { disk: Number(name === slow), links: 0 },
    }),
  };
  expect(gatewayOf(stub({ catalog, peers, self: { store: 'far' } }), storedKey('a'), 'eu' as RegionName)).toBe(
    expected,
  );
});
