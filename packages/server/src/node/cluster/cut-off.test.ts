import type { RegionName } from '@meridian/core/base/ids';
import { expect, it } from 'vitest';
import { PEER_TIMEOUT_MS } from '../runtime/limits.ts';
import { isCutOff } from './cut-off.ts';

const LOST = {
  region: 'us',
  storeName: 'other',
  receivedAtMs: 0,
  isReached: false,
  isRetired: false,
  isOnOwnStore: false,
};
const FAR = { region: 'eu' };
const WITNESS = { receivedAtMs: PEER_TIMEOUT_MS + 1, layout: { unreachable: ['other'] } };

it.each<[string, boolean, readonly object[]]>([
  ['both other nodes of its region', true, [{}, {}]],
  ['its neighbour and the other region', true, [{}, FAR]],
  ['half of the cluster', false, [{}]],
  ['only other regions', false, [FAR, FAR]],
  ['its region, but not another', false, [{}, {}, {}, { ...FAR, isReached: true }]],
  ['only nodes of its own database', false, [{ isOnOwnStore: true }, { isOnOwnStore: true }]],
  ['two nodes, of which one is retired', false, [{}, { isRetired: true }]],
  ['two nodes, of which one has said that it stops', false, [{}, { isShuttingDown: true }]],
  ['two nodes, of which one had lost the other before', false, [{}, WITNESS]],
  ['two nodes, of which one still reached the other', true, [{}, { ...WITNESS, layout: undefined }]],
  ['two nodes at nearly the same time', true, [{}, { ...WITNESS, receivedAtMs: PEER_TIMEOUT_MS }]],
])('a node that has lost %s is cut off: %s', (_what, expected, others) => {
  const all = others.map((other) => ({ ...LOST, ...other }));
  const peers = {
    all: () => all,
    nodesOf: () => [LOST],
    isResponding: (peer: typeof LOST) => peer.isReached,
    isRetired: (peer: typeof LOST) => peer.isRetired,
    sharesStore: (peer: typeof LOST) => peer.isOnOwnStore,
  };
  expect(isCutOff(peers as never, 'us' as RegionName)).toBe(expected);
});
