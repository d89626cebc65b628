import { expect, it } from 'vitest';
import { stub } from '../context.testing.ts';
import { hasOutsideWitness } from './outside-witness.ts';

const ZONES: Record<string, string> = { 'us-1': 'a', 'us-2': 'a', 'us-3': 'b' };
const OTHERS = ['us-2', 'us-3', 'us-4', 'eu-1'];

it.each([
  [[], OTHERS, false],
  [['us-2'], OTHERS, false],
  [['us-4'], OTHERS, false],
  [['us-3'], OTHERS, true],
  [['eu-1'], OTHERS, true],
  [['us-2', 'us-4'], OTHERS, true],
  [[], [], true],
])('us-1 has met %j of %j, and so has an outside witness: %s', (met: string[], others: string[], expected) => {
  const peerOf = (name: string) => ({
    storeName: name,
    region: name.slice(0, 2),
    storeId: met.includes(name) ? name : undefined,
  });
  const context = stub<Parameters<typeof hasOutsideWitness>[0]>({
    peers: { otherStores: () => others.map((name) => [name, [peerOf(name)]]) as never },
    placement: { zoneOf: (name) => ZONES[name] },
    self: { store: 'us-1', region: 'us' },
  });
  expect(hasOutsideWitness(context)).toBe(expected);
});
