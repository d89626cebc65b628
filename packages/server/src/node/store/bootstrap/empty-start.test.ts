import { expect, it } from 'vitest';
import { stub } from '../context.testing.ts';
import { EmptyStart } from './empty-start.ts';

const EMPTY_PEER = {
  isLive: true,
  versions: {} as object | undefined,
  isBootstrapped: false,
  sequence: 0,
  lacksFormerData: false,
};
const USUAL = { eu: {} as Partial<typeof EMPTY_PEER>, absent: 3, sequence: 0, isNeverBootstrapped: true };
type Situation = Partial<typeof USUAL>;

/** An empty store that has met one empty store, while the others are absent. */
function started(situation: Situation, entries = new Map<string, string>()) {
  const given = { ...USUAL, ...situation };
  const eu = { ...EMPTY_PEER, ...given.eu };
  const all = [eu, ...Array.from({ length: given.absent }, () => ({ ...EMPTY_PEER, isLive: false }))];
  const store = {
    sequence: given.sequence,
    metadataEntry: (name: string) => entries.get(name),
    setMetadataEntry: async (name: string, text: string) => void entries.set(name, text),
  };
  const peers = {
    all: () => all,
    otherStores: () => all.map((peer) => ['', [peer]]),
    isLive: (peer: typeof eu) => peer.isLive,
  };
  return { start: new EmptyStart(stub(store), peers as never, given), eu, store, entries };
}

it.each<[string, Situation, boolean]>([
  ['waits while it has met only an empty minority', {}, true],
  ['waits for the first ping of a peer with data', { eu: { sequence: 1, versions: undefined } }, true],
  ['waits while the peer with data is down', { eu: { sequence: 1, isLive: false } }, true],
  ['serves once it has met a majority', { absent: 1 }, false],
  ['serves once it has met a bootstrapped peer', { eu: { isBootstrapped: true } }, false],
  ['serves once it has met a peer with writes', { eu: { sequence: 1 } }, false],
  ['serves if it has writes', { sequence: 1 }, false],
])('a store that starts %s', (_name, situation, isWaiting) => {
  expect(started(situation).start.isWaiting).toBe(isWaiting);
});

it('waits again after a restart in the middle of its copy', () => {
  const { start, entries } = started({ eu: { sequence: 9, isBootstrapped: true } });
  start.onTick();
  expect([start.isWaiting, started({ sequence: 1 }, entries).start.isWaiting]).toEqual([false, true]);
});

it('does not wait again after a lost connection, after a write, or after "start-alone"', async () => {
  const [met, written, alone] = [started({ absent: 1 }), started({}), started({})];
  written.store.sequence = 1;
  for (const { start } of [met, written, alone]) start.onTick();
  met.eu.isLive = false;
  expect([met, written, alone].map(({ start }) => start.isWaiting)).toEqual([false, false, true]);
  await alone.start.skipWait();
  expect(started({}, alone.entries).start.isWaiting).toBe(false);
});

it.each<[string, Situation, boolean]>([
  ['a bootstrapped peer has writes', { eu: { sequence: 1, isBootstrapped: true, versions: undefined } }, true],
  ['a peer with writes is bootstrapping again', { eu: { sequence: 1 } }, true],
  ['no peer has writes', { eu: { isBootstrapped: true } }, false],
  ['the peer with writes is new too', { eu: { sequence: 1, lacksFormerData: true } }, false],
  ['the peer with writes has not reported yet', { eu: { sequence: 1, versions: undefined } }, false],
  ['it has been bootstrapped', { eu: { sequence: 1 }, isNeverBootstrapped: false }, false],
])('a store knows whether it has data to copy, also after a restart, if %s', (_name, situation, isCopying) => {
  const { start, entries } = started(situation);
  start.onTick();
  expect([start.isCopyingData, started({}, entries).start.isCopyingData]).toEqual([isCopying, isCopying]);
});
