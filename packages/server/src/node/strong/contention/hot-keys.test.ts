import { type NamespaceId, type NodeName, type RegionName, recordKey } from '@meridian/core/base/ids';
import { definitionKey } from '@meridian/core/cluster/definitions/namespace-definition';
import { statusWith } from '@meridian/core/cluster/node-status.testing';
import type { ProposerId } from '@meridian/core/consensus/paxos/ballot';
import { expect, it, vi } from 'vitest';
import { UNAVAILABLE, WELL } from '../../cluster/grade.ts';
import { OwnHealth } from '../../cluster/own-health.ts';
import type { Peer } from '../../cluster/peer.ts';
import { HotKeys } from './hot-keys.ts';

const SHOP = 'shop.1' as NamespaceId;
const KEY = recordKey(SHOP, 'key');
const USUAL = {
  placedIn: ['us', 'eu', 'ap'],
  replicas: ['us', 'eu', 'ap'],
  distancesMs: { us: 200, eu: 100, ap: 300 } as Record<string, number>,
  away: '',
  departing: '',
  departed: '',
  isStalled: false,
  hasFailed: false,
};

/** The hot keys at us. Each region has one node and one store, which have its name. */
function hotKeysWith(changes: Partial<typeof USUAL> = {}) {
  const { placedIn, replicas, distancesMs, away, departing, departed, isStalled, hasFailed } = { ...USUAL, ...changes };
  const now = { ms: 0 };
  const context = {
    self: { node: 'us', store: 'us', region: 'us' },
    clock: { monotonicMs: () => now.ms },
    status: statusWith(() => ({
      store: isStalled ? 'stalled' : 'answering',
      lastWrite: hasFailed ? 'failed' : 'stored',
    })),
    placement: { node: (name: string) => (name === departed ? undefined : { name }) },
    catalog: {
      layoutChange: { isDeparting: (name: string) => name === departing },
      isPlacedIn: (_id: string, region: string) => placedIn.includes(region),
      replicas: () => replicas.map((store) => ({ store })),
    },
    peers: {
      ownHealth: new OwnHealth(),
      all: () => ['eu', 'ap'].map((name) => ({ node: name, region: name, storeName: name })),
      bestNodeOfStore: (store: string) => ({ region: store.slice(0, 2) }),
      gradeOf: ({ node }: Peer) => (node === away ? UNAVAILABLE : WELL),
    },
  };
  const notices = {
    distanceMs: (_id: string, node: string) => distancesMs[node],
    announceDistance: vi.fn(),
    announceHot: vi.fn(),
    announceUsed: vi.fn(),
  };
  return {
    hotKeys: new HotKeys(context as never, notices, { nodesInQueue: () => [], releaseKey: () => undefined }),
    notices,
    now,
  };
}

it.each([
  ['is the nearest to all replicas', {}, 'eu'],
  ['is the first by name of those that are about as near', { distancesMs: { us: 100, eu: 105, ap: 119 } }, 'ap'],
  ['is no peer outside the regions of the namespace', { placedIn: ['us', 'ap'] }, 'us'],
  ['is not this node if that is outside them', { placedIn: ['ap'] }, 'ap'],
  ['is no peer that a layout change is removing', { departing: 'eu' }, 'us'],
  ['is no peer that has left', { departed: 'eu' }, 'us'],
  ['is not this node if it is departing', { away: 'eu', departing: 'us' }, 'ap'],
  ['is a replica of the key', { replicas: ['us', 'ap'] }, 'us'],
  ['is neither away nor has a stalled disk', { away: 'eu', isStalled: true }, 'ap'],
  ['is not this node if its disk has failed', { away: 'eu', hasFailed: true }, 'ap'],
])('the meeting node %s', (_title, changes, node) => {
  expect(hotKeysWith(changes).hotKeys.meetingPeer(SHOP, KEY)?.node ?? 'us').toBe(node);
});

it.each([
  ['stays in the only region that uses it', {}, [], 'us'],
  ['meets at the nearest node if another region uses it too', {}, ['ap'], 'eu'],
  ['leaves a region whose disk is stalled', { isStalled: true }, [], 'eu'],
])('a hot key %s', (_title, changes, others, node) => {
  const { hotKeys } = hotKeysWith(changes);
  hotKeys.markHot(KEY);
  for (const region of others) hotKeys.onUsedNotice(KEY, region as RegionName, 0);
  hotKeys.onUsed([KEY]);
  expect(hotKeys.meetingPeer(SHOP, KEY)?.node ?? 'us').toBe(node);
});

it('takes a key to be shared for a second after it has turned hot by a lost ballot, and says so', () => {
  const { hotKeys, notices, now } = hotKeysWith();
  const nodes = [];
  for (now.ms of [0, 999, 1_000]) {
    hotKeys.onConflictLost(KEY, undefined);
    hotKeys.onUsed([KEY]);
    nodes.push(hotKeys.meetingPeer(SHOP, KEY)?.node ?? 'us');
  }
  expect(nodes).toEqual(['eu', 'eu', 'us']);
  expect(notices.announceUsed.mock.calls).toEqual([
    [KEY, 1_000],
    [KEY, 0],
  ]);
});

it.each([
  ['another node of its store', 'us.a/two', 'us'],
  ['another store of its region', 'us-2.a/one', 'us'],
  ['another region', 'ap.a/one', 'eu'],
])('after a loss to %s, a key meets in the correct region', (_rival, proposer, node) => {
  const { hotKeys } = hotKeysWith();
  hotKeys.onConflictLost(KEY, proposer as ProposerId);
  expect(hotKeys.meetingPeer(SHOP, KEY)?.node ?? 'us').toBe(node);
});

it('tells the others of a hot key once a second, and at once when it begins to change', () => {
  const { hotKeys, notices, now } = hotKeysWith();
  hotKeys.markHot(definitionKey('shop'));
  for (now.ms of [0, 999, 1_000]) hotKeys.markHot(KEY);
  hotKeys.markHot(KEY, true);
  expect(notices.announceHot.mock.calls).toEqual([
    [KEY, false],
    [KEY, false],
    [KEY, true],
  ]);
});

it('lets a key cool down that only one node goes on using', () => {
  const { hotKeys, now } = hotKeysWith();
  for (now.ms of [0, 4_999]) hotKeys.onRequestFrom(KEY, 'eu' as NodeName, true);
  expect(hotKeys.isHot(KEY)).toBe(true);
  now.ms = 5_000;
  expect(hotKeys.isHot(KEY)).toBe(false);
});

it.each([
  ['us', 1],
  ['eu', 0],
])('offers itself as the meeting node of a namespace in %s %i times', (region, times) => {
  const { hotKeys, notices } = hotKeysWith({ placedIn: [region] });
  hotKeys.onHotNotice(KEY, true);
  expect(notices.announceDistance).toHaveBeenCalledTimes(times);
});
