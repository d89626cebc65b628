import { statusWith } from '@meridian/core/cluster/node-status.testing';
import type { Namespace } from '@meridian/core/cluster/placement/namespace';
import { expect, it } from 'vitest';
import { layoutOf } from '../cluster.testing.ts';
import { reachableReplicaFraction } from './reach.ts';

it.each([
  ['a region counts by its replicas, not by its stores', { us: 1, eu: 1, ap: 1 }, { down: 'eu' }, 0.667],
  ['a store counts by its share of the region', { us: 1, eu: 3 }, { down: 'eu-1' }, 0.813],
  ['a region without replicas does not count', { us: 1, eu: 1 }, { down: 'ap' }, 1],
  ['a retired store does not count', 'all', { down: 'ap', retired: 'ap-1' }, 1],
  ['the own database counts only while it responds', 'all', { down: 'us' }, 0.667],
])('%s', (_title, placement, { down, retired }: { down: string; retired?: string }, reach) => {
  const context = {
    self: { store: 'us-1' },
    status: statusWith(() => (down === 'us' ? { store: 'unreachable' } : {})),
    placement: { allStores: () => layoutOf({ us: 1, eu: 4, ap: 1 }).regions.flatMap(({ stores }) => stores) },
    catalog: { layout: { isRetiredAndAway: (name: string) => name === retired } },
    peers: { isStoreServing: (name: string) => !name.startsWith(down) },
  };
  expect(reachableReplicaFraction(context as never, { placement } as Namespace)).toBe(reach);
});
