import { recordKey } from '@meridian/core/base/ids';
import { namespaceIdFor } from '@meridian/core/cluster/definitions/namespace-definition';
import { expect, it } from 'vitest';
import { RemovedRegisters } from './removed-registers.ts';

const [SHOP, BANK] = [namespaceIdFor('shop', 1), namespaceIdFor('bank', 1)];
const KEY = recordKey(SHOP, 'cart');
const withFloor = (round: number) => ({ metadataEntry: () => `${round} 1` });

it('lists what was removed above the floor that it has first seen', () => {
  const removed = new RemovedRegisters();
  expect(removed.listForNamespace(SHOP)).toBeUndefined();
  removed.add(withFloor(5), SHOP, []);
  removed.add(withFloor(7), SHOP, [[KEY, 9]]);
  expect(removed.listForNamespace(SHOP)).toEqual({ aboveRound: 5, keys: [KEY] });
});

it('lists nothing up to a floor that was taken over', () => {
  const removed = new RemovedRegisters();
  removed.add(withFloor(5), SHOP, []);
  removed.forget(SHOP);
  expect(removed.listForNamespace(SHOP)).toBeUndefined();
  removed.add(withFloor(20), SHOP, []);
  expect(removed.listForNamespace(SHOP)?.aboveRound).toBe(20);
});

it('raises the round over the keys for which it has no more room', () => {
  const removed = new RemovedRegisters();
  removed.add(withFloor(5), SHOP, [[KEY, 9]]);
  const many = Array.from({ length: 2_000 }, (_none, at) => [recordKey(BANK, String(at)), 30] as const);
  removed.add(withFloor(1), BANK, many);
  expect(removed.listForNamespace(SHOP)).toEqual({ aboveRound: 9, keys: [] });
  expect(removed.listForNamespace(BANK)?.aboveRound).toBe(1);
});
