import type { StoreName } from '@meridian/core/base/ids';
import { expect, it } from 'vitest';
import { stub } from '../../store/context.testing.ts';
import { requireLivePeers } from './reachable-stores.ts';

it('a change of the layout needs every other store that is not retired to be live and bootstrapped', () => {
  const context = stub<Parameters<typeof requireLivePeers>[0]>({
    self: { store: 'own' },
    catalog: { layout: { isRetiredAndAway: (name) => name === 'retired' } },
    peers: {
      bestNodeOfStore: (name) => (name === 'unknown' ? undefined : { node: name, isBootstrapped: name !== 'empty' }),
      isLive: ({ node }) => node !== 'down',
    },
  });
  expect(requireLivePeers(context, ['own', 'retired', 'well'] as StoreName[])).toMatchObject([{ node: 'well' }]);
  for (const name of ['unknown', 'empty', 'down'])
    expect(() => requireLivePeers(context, [name as StoreName])).toThrow(`The store ${name} cannot`);
});
