import { expect, it } from 'vitest';
import { SLOW, UNAVAILABLE, WELL } from '../cluster/grade.ts';
import type { Peer } from '../cluster/peer.ts';
import { PEER_TIMEOUT_MS } from '../runtime/limits.ts';
import { manualClock, storedKey, stub } from '../store/context.testing.ts';
import { fetchFrom, mayLagNeighbours, withoutSlowNeighbours } from './neighbours.ts';

const USUAL = {
  lastSeenDecidingAtMs: 0,
  mayAppearSlowUntilMs: 0,
  isChanging: false,
  isBootstrapped: true,
  isServing: true,
};

it.each([
  ['is left out if the others are a majority', {}, 1],
  ['is asked while it decides', { lastSeenDecidingAtMs: 1 }, 2],
  ['is asked by a node that is late itself', { mayAppearSlowUntilMs: Infinity }, 2],
  ['is asked while the layout changes', { isChanging: true }, 2],
  ['is asked if the other one is not bootstrapped', { isBootstrapped: false }, 2],
  ['is asked if the other one does not serve', { isServing: false }, 2],
])('a neighbour that replies late %s', (_title, changes, asked) => {
  const { mayAppearSlowUntilMs, isChanging, ...facts } = { ...USUAL, ...changes };
  const all = [WELL, SLOW].map((links, at) =>
    stub<Peer>({ ...facts, storeName: `us-${at}`, reportedGrades: { links } }),
  );
  const context = stub<Parameters<typeof withoutSlowNeighbours>[0]>({
    self: { store: 'own', region: 'us' },
    clock: manualClock(PEER_TIMEOUT_MS + 1),
    catalog: {
      hasRegionOfSeveralStores: true,
      layout: { isChanging },
      holders: () => all.map(({ storeName }) => ({ store: storeName, region: 'us' })),
    },
    peers: {
      ownHealth: { mayAppearSlowUntilMs },
      nodesOf: (name) => all.filter(({ storeName }) => storeName === name),
    },
  });
  expect(withoutSlowNeighbours(context, all, [storedKey('a')])).toEqual(all.slice(0, asked));
});

it.each([true, false])(
  'the only replica of a region may lag only while its key moves to another store (%s)',
  (isChanging) => {
    const own = { store: 'own', region: 'us' };
    const context = stub<Parameters<typeof mayLagNeighbours>[0]>({
      self: own,
      catalog: {
        hasRegionOfSeveralStores: true,
        layout: { isChanging },
        replicas: () => [own],
        holders: () => (isChanging ? [own, { store: 'former', region: 'us' }] : [own]),
      },
    });
    expect(mayLagNeighbours(context, storedKey('a'))).toBe(isChanging);
  },
);

it('counts only the replies of bootstrapped neighbours, and waits for no more than it needs', async () => {
  const all = ['empty', 'away', 'silent', 'well'].map((node) => stub<Peer>({ node, isBootstrapped: node !== 'empty' }));
  const context = stub<Parameters<typeof fetchFrom>[0]>({
    peers: { gradeOf: (peer) => (peer === all[1] ? UNAVAILABLE : WELL) },
    calls: { call: (node) => new Promise((resolve) => node !== 'silent' && resolve(node)) },
  });
  expect(await fetchFrom(context, all, 1, [], stub({ deadline: { leftMs: 100 } }))).toEqual(['well']);
});
