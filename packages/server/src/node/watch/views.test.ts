import type { StoreId } from '@meridian/core/base/ids';
import { describe, expect, it } from 'vitest';
import { SLOW, VERY_SLOW, WELL } from '../cluster/grade.ts';
import { manualClock, stub } from '../store/context.testing.ts';
import { Views } from './views.ts';

const ALL = { text: '', isPrefix: true };
const ONE_KEY = { text: 'key', isPrefix: false };
const OWN = ['us.a' as StoreId];

/** The views of a node in the region us. Each region has one store, and eu is nearer than ap. */
function inThreeRegions() {
  const [clock, status, down] = [
    manualClock(),
    { mayRead: true, mayVote: true, isStoreReachable: true },
    new Set<string>(),
  ];
  const stores = ['ap', 'eu', 'us'].map((name) => ({ name, store: name, region: name }));
  const facts = {
    replicas: ['ap', 'eu', 'us'],
    hasRegionOfSeveralStores: true,
    isChanging: false,
    links: WELL,
    eu: { grade: WELL, state: 'up', connectedAtMs: -10_000 },
  };
  const views = new Views(
    stub({
      clock,
      status,
      incompleteStores: { ids: () => [], has: () => false },
      self: { store: 'us', region: 'us' },
      store: { id: 'us.a' },
      hashes: { text: (text) => BigInt(text.charCodeAt(0)) },
      layoutFingerprint: () => 1,
      catalog: {
        get: (name) => (name === 'shop' ? { name, placement: 'all' } : undefined),
        restorable: () => [],
        replicasOfPartition: () => stores.filter(({ name }) => facts.replicas.includes(name)),
        partitionIn: () => 7,
        get hasRegionOfSeveralStores() {
          return facts.hasRegionOfSeveralStores;
        },
        get layoutChange() {
          return facts.isChanging ? {} : undefined;
        },
        layout: { isRetired: () => false },
      },
      placement: { allStores: () => stores, layout: { regions: stores }, regionOfStore: (name) => name },
      peers: {
        ownHealth: facts,
        bestNodeOfStore: (name) => ({ storeId: `${name}.a`, isBootstrapped: true, ...(name === 'eu' && facts.eu) }),
        isStoreServing: (name) => !down.has(name),
        recentGradeOf: ({ storeId }) => (storeId === 'eu.a' ? facts.eu.grade : WELL),
        rttMs: (region) => (region === 'eu' ? 80 : 200),
      },
    }),
  );
  return { clock, status, facts, down, views, source: () => views.nearestView('shop', ALL).view.sources.join() };
}

it('passes over a store for three seconds once it has given no page for one', () => {
  const { clock, views, source } = inThreeRegions();
  const own = 'us.a' as StoreId;
  const afterFailureAt = (nowMs: number) => {
    clock.nowMs = nowMs;
    views.onFailure(own);
    return source();
  };
  afterFailureAt(0);
  views.onPage(own);
  expect([1_000, 1_999, 2_000].map(afterFailureAt)).toEqual([own, own, 'eu.a']);
  clock.nowMs = 5_000;
  expect(source()).toBe(own);
});

it('waits a moment for its own store, and then stays with another region while that serves', () => {
  const { clock, status, down, views, source } = inThreeRegions();
  status.mayVote = false;
  expect(source).toThrow('just started');
  clock.nowMs = 3_000;
  down.add('eu');
  const { view } = views.nearestView('shop', ALL);
  down.clear();
  expect(source()).toBe('ap.a');
  expect(views.nearestView('shop', ALL).view).toBe(view);
  down.add('eu').add('ap');
  expect(source).toThrow('stored only on ap, eu, us');
  expect(() => views.nearestView('other', ALL)).toThrow(expect.objectContaining({ code: 'NAMESPACE_NOT_FOUND' }));
});

describe('a node whose own store is no replica', () => {
  it.each([
    ['a slow store in the nearest region', SLOW, WELL, 'eu.a'],
    ['no very slow store', VERY_SLOW, WELL, 'ap.a'],
    ['a very slow store if its own links are slow', VERY_SLOW, SLOW, 'eu.a'],
  ])('reads %s', (_what, grade, links, expected) => {
    const { facts, source } = inThreeRegions();
    Object.assign(facts, { replicas: ['ap', 'eu'], links, eu: { grade } });
    expect(source()).toBe(expected);
  });

  it.each([{ state: 'verifying' }, { connectedAtMs: 0 }])(
    'does not move to a store that is just returning: %j',
    (peer) => {
      const [reading, moving] = [inThreeRegions(), inThreeRegions()];
      for (const { facts } of [reading, moving]) Object.assign(facts.eu, peer);
      reading.facts.replicas = ['ap', 'eu'];
      expect([reading.source(), reading.source(), moving.source()]).toEqual(['eu.a', 'eu.a', 'us.a']);
      moving.down.add('ap');
      moving.source();
      moving.down.clear();
      moving.facts.replicas = ['ap', 'eu'];
      expect(moving.source()).toBe('ap.a');
    },
  );
});

describe('the view for a single key', () => {
  it.each([
    [ALL, {}],
    [ONE_KEY, { hasRegionOfSeveralStores: false }],
  ])('is not used for %j with %j', (scope, changes) => {
    const { facts, views } = inThreeRegions();
    Object.assign(facts, changes);
    expect(views.nearestView('shop', scope).focus).toBeUndefined();
  });

  it.each([
    [false, ['ap'], ['eu', 'us']],
    [true, [], undefined],
  ])('ignores absent stores without its key, except in a layout change (%s)', (isChanging, unrelated, replicas) => {
    const { facts, down, views } = inThreeRegions();
    Object.assign(facts, { replicas: ['eu', 'us'], isChanging });
    down.add('ap').add('eu');
    const { view, focus } = views.nearestView('shop', ONE_KEY);
    expect([view.unrelated, focus?.replicas]).toEqual([unrelated, replicas]);
  });

  it('outlasts a change of grades, but not a change of the absent stores', () => {
    const { facts, down, views } = inThreeRegions();
    const [{ view }, { view: whole }] = [views.nearestView('shop', ONE_KEY), views.nearestView('shop', ALL)];
    facts.eu.grade = SLOW;
    expect(views.isCurrent(view)).toBe(true);
    down.add('ap');
    expect([views.isCurrent(view), views.isCurrent(whole)]).toEqual([false, true]);
  });

  it('is no longer current once no replica can be read', () => {
    const { status, views } = inThreeRegions();
    const { view } = views.nearestView('shop', ONE_KEY);
    status.mayVote = false;
    expect(views.isCurrent(view)).toBe(false);
  });
});

describe('a detour', () => {
  it('is current until the stores have been calm for 15 seconds, and possible for two minutes', () => {
    const { clock, facts, down, views } = inThreeRegions();
    const { view } = views.viewAvoidingStores('shop', ALL, OWN);
    const at = (nowMs: number) => {
      clock.nowMs = nowMs;
      return [views.isCurrent(view), views.allowedDetours('shop')?.isMembershipStable];
    };
    expect(at(14_999)).toEqual([true, false]);
    expect(at(15_000)).toEqual([false, true]);
    facts.eu.grade = SLOW;
    expect(at(119_999)).toEqual([false, true]);
    expect(at(120_000)).toEqual([false, undefined]);
    down.add('ap');
    expect(at(120_000)).toEqual([false, false]);
    facts.isChanging = true;
    expect(at(120_000)).toEqual([false, undefined]);
  });

  it.each([
    ['is slow', { eu: { grade: SLOW } }, ['eu.a']],
    ['is very slow', { eu: { grade: VERY_SLOW } }, undefined],
    ['is no longer a replica', { replicas: ['ap', 'us'] }, undefined],
  ])('keeps a former source, or not, that %s', (_what, changes, sources) => {
    const { facts, views } = inThreeRegions();
    const { view } = views.viewAvoidingStores('shop', ONE_KEY, OWN);
    Object.assign(facts, changes);
    expect(views.viewKeepingSources(view, ONE_KEY)?.view.sources).toEqual(sources);
  });

  it('for a single key ignores the same stores as the nearest view, and accepts no cursor of all partitions', () => {
    const { facts, down, views } = inThreeRegions();
    facts.replicas = ['eu', 'us'];
    down.add('ap');
    const { view, focus } = views.viewAvoidingStores('shop', ONE_KEY, OWN);
    expect(view).toMatchObject({ sourceByPartition: ['eu.a'], unrelated: ['ap'] });
    expect(focus).toEqual({ replicas: ['eu', 'us'], fullAssignmentHash: undefined });
    expect(views.viewAvoidingStores('shop', ALL, OWN).focus).toBeUndefined();
  });
});
