import { describe, expect, it, vi } from 'vitest';
import { CallFailed } from '../cluster/calls.ts';
import type { RequestOptions } from '../service/request.ts';
import { manualClock, stub } from '../store/context.testing.ts';
import { Refills } from './refills.ts';

const OPTIONS = stub<RequestOptions>({ timeoutMs: 0 });
const EU = { node: 'eu', storeId: 'eu.a', isLive: true, isServing: true, isBootstrapped: true, isSharing: false };
const HEALTHY = {
  eu: {} as Partial<typeof EU>,
  otherNode: undefined as Partial<typeof EU> | undefined,
  isEuRetired: false,
  isBootstrapped: true,
  mayWrite: true,
  mayVote: true,
  isStoreWorking: true,
  savesId: true,
  isRenewedMeanwhile: false,
  response: undefined as Error | undefined,
};
type Situation = Partial<typeof HEALTHY>;

function refillsWith(situation: Situation) {
  const given = { ...HEALTHY, ...situation };
  const eu = { ...EU, ...given.eu };
  const store = { id: 'us.a' };
  const asked: string[] = [];
  const takeNewIdForRefill = vi.fn(() => {
    if (given.savesId) store.id = 'us.b';
  });
  const call = async (node: string) => {
    asked.push(node);
    if (given.response) throw given.response;
    if (given.isRenewedMeanwhile) store.id = 'us.c';
    return {};
  };
  const context = {
    bootstrap: { isBootstrapped: () => given.isBootstrapped },
    calls: { call },
    catalog: { layout: { isRetiredAndAway: () => given.isEuRetired } },
    clock: manualClock(),
    incompleteStores: { add: async () => {} },
    peers: {
      all: () => (given.otherNode ? [eu, { ...EU, node: 'other', ...given.otherNode }] : [eu]),
      otherStores: () => [['eu']],
      bestNodeOfStore: (name: string) => (name === 'eu' ? eu : undefined),
      isLive: (peer: typeof EU) => peer.isLive,
      sharesStore: (peer: typeof EU) => peer.isSharing,
      isStoreServing: () => eu.isServing,
    },
    placement: { node: (name: string) => (name === 'eu-node' ? { store: 'eu' } : undefined) },
    self: { store: 'us', node: 'us' },
    status: { ...given, state: 'no-room' },
    store,
  };
  return {
    refills: new Refills(context as never, { takeNewIdForRefill, takeNewIdForOldRows: vi.fn() }, stub({}), stub({})),
    takeNewIdForRefill: takeNewIdForRefill,
    asked,
    given,
  };
}

describe("a refill of the node's own store", () => {
  it.each<[string, Situation, number]>([
    ['takes one new id for two concurrent requests', {}, 1],
    ['does not restart a bootstrap', { isBootstrapped: false }, 0],
    ['takes no further id if the store got one meanwhile', { isRenewedMeanwhile: true }, 0],
  ])('%s', async (_name, situation, renewals) => {
    const { refills, takeNewIdForRefill } = refillsWith(situation);
    await Promise.all([refills.start('us', OPTIONS), refills.start('us', OPTIONS)]);
    expect(takeNewIdForRefill).toHaveBeenCalledTimes(renewals);
  });

  it.each<[string, Situation, string]>([
    ['the only other store is retired', { isEuRetired: true }, 'No other store has the data'],
    ['the node may not write', { mayWrite: false }, 'Resolve that first'],
    ['its store does not work', { isStoreWorking: false }, 'Resolve that first'],
    ['another store is not serving', { eu: { isServing: false } }, 'being refilled: eu.'],
    ['another store is bootstrapping', { eu: { isBootstrapped: false } }, 'being refilled: eu.'],
    ['another node objects', { response: new Error('an objection') }, 'an objection'],
  ])('is rejected if %s', async (_name, situation, message) => {
    const { refills, takeNewIdForRefill } = refillsWith(situation);
    await expect(refills.start('us', OPTIONS)).rejects.toThrow(message);
    expect(takeNewIdForRefill).not.toHaveBeenCalled();
  });

  it.each([{ isLive: false }, { isServing: false }, { isSharing: true }])(
    'does not ask a node with %j for consent',
    async (otherNode) => {
      const { refills, asked } = refillsWith({ otherNode });
      await refills.start('us', OPTIONS);
      expect(asked).toEqual(['eu']);
    },
  );

  it('tells a repeated request too that the new id is not saved, although the bootstrap has begun', async () => {
    const { refills, given } = refillsWith({ savesId: false });
    const first = refills.start('us', OPTIONS);
    given.isBootstrapped = false;
    const outcomes = await Promise.allSettled([first, refills.start('us', OPTIONS)]);
    expect(outcomes.map(({ status }) => status)).toEqual(['rejected', 'rejected']);
  });

  it('makes the node object to other refills while it starts, as does a store that may not vote', async () => {
    const { refills } = refillsWith({});
    const starting = refills.start('us', OPTIONS);
    expect(() => refills.ensureVoting()).toThrow('being refilled: us.');
    await starting;
    expect(() => refills.ensureVoting()).not.toThrow();
    expect(() => refillsWith({ mayVote: false }).refills.ensureVoting()).toThrow('being refilled: us.');
  });
});

it.each<[string, string, Situation, string]>([
  ['us', 'its new id is not saved in time', { savesId: false }, 'OUTCOME_UNKNOWN'],
  ['us', 'a request for consent gets no response', { response: new CallFailed('', true) }, 'REPLICA_UNAVAILABLE'],
  ['eu', 'it takes a new id', {}, 'started'],
  ['eu', 'it is bootstrapping already', { eu: { isBootstrapped: false } }, 'started'],
  ['eu', 'it is down', { eu: { isLive: false } }, 'LAYOUT_CONFLICT'],
  ['eu', 'the request gets no response', { response: new CallFailed('', true) }, 'OUTCOME_UNKNOWN'],
  ['eu', 'the request cannot be sent', { response: new CallFailed('', false) }, 'REPLICA_UNAVAILABLE'],
])('us reports the outcome of refilling %s if %s', async (store, _name, situation, outcome) => {
  const starting = refillsWith(situation).refills.start(store, OPTIONS);
  expect(await starting.then(() => 'started').catch((error: { code: string }) => error.code)).toBe(outcome);
});

it.each([
  ['eu-node', 'uses the store eu'],
  ['typo', 'meridian layout show'],
])('a refill of the unknown store %s is rejected with advice', (name, advice) =>
  expect(refillsWith({}).refills.start(name, OPTIONS)).rejects.toThrow(advice),
);
