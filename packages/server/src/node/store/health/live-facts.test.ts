import { expect, it } from 'vitest';
import { manualClock, stub } from '../context.testing.ts';
import { LiveFacts } from './live-facts.ts';

const factsOf = (parts: object) => new LiveFacts(stub({ clock: manualClock(), store: {}, localStore: {}, ...parts }));

it.each([
  ['answering', 'stored', {}],
  ['stalled', 'stored', { isStalled: true }],
  ['stalled', 'no-room', { isStalled: true, failure: 'no room', isFull: true }],
  ['answering', 'failed', { failure: 'no answer' }],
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
    factsOf({ store: { shared: {} }, peers: { sharingStore: () => [{ isServing }], isLive: () => isLive } }).hasStandIn;
  expect([sharing(true, true), sharing(true, false), sharing(false, true)]).toEqual([true, false, false]);
});
