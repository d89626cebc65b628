import { expect, it } from 'vitest';
import { manualClock, stub } from '../context.testing.ts';
import { LiveFacts } from './live-facts.ts';

const factsOf = (parts: object) => new LiveFacts(stub({ clock: manualClock(), store: {}, localStore: {}, ...parts }));

it.each([
  ['answering', 'stored', {}],
  ['stalled', 'stored', { isStalled: true }],
  ['stalled', 'no-room', { isStalled: true, lastWriteFailure: 'no room', isFull: true }],
  ['answering', 'failed', { lastWriteFailure: 'no answer' }],
])('knows that its store is %s, and how its last write ended: %s', (store, lastWrite, localStore) => {
  const [embedded, away] = [
    factsOf({ localStore }),
    factsOf({ localStore, store: { shared: { isResponding: false } } }),
  ];
  expect([embedded.store, embedded.lastWrite]).toEqual([store, lastWrite]);
  expect([away.store, away.lastWrite]).toEqual(['unreachable', lastWrite]);
});

it('has a stand-in if most stores serve, or a live node of its own database', () => {
  const beside = (...stores: string[]) =>
    factsOf({
      peers: { otherStores: () => stores.map((name) => [name]), isStoreServing: (name: string) => name === 'up' },
    }).hasStandIn;
  expect([beside('up'), beside('up', 'up'), beside('up', 'up', 'down')]).toEqual([false, true, false]);
  const sharing = (isLive: boolean, isServing: boolean) =>
    factsOf({ store: { shared: {} }, peers: { nodesSharingOwnStore: () => [{ isServing }], isLive: () => isLive } })
      .hasStandIn;
  expect([sharing(true, true), sharing(true, false), sharing(false, true)]).toEqual([true, false, false]);
});

it.each([
  ['the only database', {}, [], 'answering', true],
  ['one of two databases', {}, [['eu']], 'stalled', false],
  ['the only embedded store', undefined, [], 'stalled', false],
])('knows whether to withdraw if %s stalls', (_name, shared, others, store, hasStandIn) => {
  const peers = { otherStores: () => others, nodesSharingOwnStore: () => [{ isServing: true }], isLive: () => true };
  const facts = factsOf({ store: { shared }, localStore: { isStalled: true }, peers });
  expect([facts.store, facts.hasStandIn]).toEqual([store, hasStandIn]);
});

it.each([
  ['is complete', {}, true],
  ['is bootstrapping', { isBootstrapped: false }, false],
  ['is not serving', { isServing: false }, false],
  ['is incomplete, with a later name', { isIncomplete: true }, false],
  ['is incomplete, with an earlier name', { isIncomplete: true, name: 'ap' }, true],
])('knows whether a store that %s can serve instead', (_name, situation, expected) => {
  const peer = { name: 'us', isBootstrapped: true, isServing: true, isIncomplete: false, ...situation };
  const facts = factsOf({
    incompleteStores: { has: () => peer.isIncomplete },
    peers: { otherStores: () => [[peer.name]], bestNodeOfStore: () => peer, isStoreServing: () => peer.isServing },
    self: { store: 'eu' },
  });
  expect(facts.hasReadyPeerStore).toBe(expected);
});

it.each([true, false])('is rejected if it is on the empty one of two databases: %s', (isOnWrongEmptyDatabase) => {
  expect(
    factsOf({ splitStore: { isOnWrongEmptyDatabase }, bootstrap: { isNeverBootstrapped: false } }).isRejectedWhileEmpty,
  ).toBe(isOnWrongEmptyDatabase);
});
