import type { NodeName } from '@meridian/core/base/ids';
import { LAYOUT_NAME } from '@meridian/core/cluster/definitions/layout-definition';
import { definitionKey } from '@meridian/core/cluster/definitions/namespace-definition';
import {
  allCalls,
  BACKUP,
  FETCH,
  MERGE,
  READ,
  READ_MANY,
  READ_STEP,
  REGISTER,
  SCAN,
  SCAN_BACK,
  STATUS,
  SUBSCRIBERS,
  WATCH,
  WRITE,
} from '@meridian/core/protocol/calls';
import { REQUEST } from '@meridian/core/protocol/messages';
import { expect, it } from 'vitest';
import { codeOf } from '../cluster.testing.ts';
import { rowCalls } from '../replication/row-calls.ts';
import { givenUp } from '../runtime/errors.ts';
import { PeerCalls } from './peer-calls.ts';

const KEY = 'shop.1\0key';
const LAYOUT = definitionKey(LAYOUT_NAME);
const ROW = new Uint8Array(1);
const USUAL = {
  isRetired: false,
  isBootstrapped: true,
  placesOtherwise: false,
  epoch: 0,
  isStopping: false,
  wasPaused: false,
  sleptMs: 0,
  isHeld: true,
};

/** The outcome of a call from a peer that follows its cluster file, at a node whose parts answer everything. */
function outcomeOf(call: readonly unknown[], changes: Partial<typeof USUAL> = {}): Promise<string> {
  const facts = { ...USUAL, ...changes };
  const context = {
    self: {},
    store: {},
    clock: { monotonicMs: () => 0 },
    sleeps: { sleptSinceMs: () => facts.sleptMs },
    lifecycle: facts,
    peers: { get: () => facts, isRetired: () => facts.isRetired, mayBeOld: () => facts.wasPaused },
    catalog: { layout: facts, knows: () => true, learnRows() {}, isHeldHere: () => facts.isHeld },
    localStore: { merge: async () => ({ changed: [] }), readAllBytes: async () => [] },
  };
  const layoutNews = { fitOf: () => 'behind', tell() {} };
  const handlers = {
    ...Object.fromEntries(allCalls.map((_call, kind) => [kind, async () => {}])),
    ...rowCalls(context as never, {} as never, {} as never),
  };
  const calls = new PeerCalls(context as never, { layoutNews } as never, handlers as never);
  return codeOf(calls.onCall('eu-1' as NodeName, [REQUEST, 1, 'test', 1_000, call] as never));
}

it.each([
  ['a key', [READ, KEY]],
  ['many keys', [READ_MANY, [LAYOUT, KEY]]],
  ['registers', [REGISTER, [LAYOUT, KEY]]],
  ['the keys of a step', [READ_STEP, [KEY]]],
  ['a range', [SCAN]],
  ['a range in reverse', [SCAN_BACK]],
  ['changes for watchers', [WATCH]],
])('lets a retired store read %s only once it knows that it must be bootstrapped', async (_what, call) => {
  expect(await outcomeOf(call, { isRetired: true })).toBe('REPLICA_UNAVAILABLE');
  expect(await outcomeOf(call, { isRetired: true, isBootstrapped: false })).toBe('no error');
});

it('lets a retired store read the layout', async () => {
  for (const call of [
    [READ, LAYOUT],
    [REGISTER, [LAYOUT]],
  ])
    expect(await outcomeOf(call, { isRetired: true })).toBe('no error');
});

it.each([{ placesOtherwise: true }, { epoch: 2 }])(
  'shares the layout, but no data, with a node that places keys otherwise: %j',
  async (changes) => {
    for (const call of [
      [READ, KEY],
      [
        MERGE,
        [
          [LAYOUT, ROW],
          [KEY, ROW],
        ],
      ],
      [MERGE, []],
    ])
      expect(await outcomeOf(call, changes)).toBe('REPLICA_UNAVAILABLE');
    for (const call of [[MERGE, [[LAYOUT, ROW]]], [FETCH, [LAYOUT]], [STATUS], [BACKUP], [SUBSCRIBERS]])
      expect(await outcomeOf(call, changes)).toBe('no error');
  },
);

it.each([
  ['rows of which it is no replica', [MERGE, [[KEY, ROW]]], { isHeld: false }, 'REPLICA_UNAVAILABLE'],
  ['a write that has waited while it was paused', [WRITE, KEY], { wasPaused: true }, givenUp().code],
  ['a write that has waited while it slept', [WRITE, KEY], { sleptMs: 1_000 }, givenUp().code],
  ['calls while it stops', [READ, KEY], { isStopping: true }, 'SHUTTING_DOWN'],
])('refuses %s', async (_what, call, changes, code) => {
  expect([await outcomeOf(call), await outcomeOf(call, changes)]).toEqual(['no error', code]);
});

it('says so if a newer release sends a call that it does not know', async () => {
  expect(await outcomeOf([999])).toBe('NOT_BUILT');
});
