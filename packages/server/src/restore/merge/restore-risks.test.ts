import { namespaceIdFor } from '@meridian/core/cluster/definitions/namespace-definition';
import { expect, it } from 'vitest';
import { RestoreRisks } from './restore-risks.ts';

const [SHOP, CARTS] = [namespaceIdFor('shop', 1), namespaceIdFor('carts', 1)];

it('counts and names a key once, even if several losses concern it', () => {
  const doubts = new RestoreRisks();
  for (const key of ['a', 'a', 'b', 'c', 'd', 'a', 'd']) doubts.add(SHOP, 'lost-disk', [], key);
  expect(doubts.forNamespace(SHOP)).toMatchObject([{ keyCount: 4, exampleKeys: ['a', 'b', 'c'] }]);
});

it('counts a key again for another reason, and in another namespace', () => {
  const doubts = new RestoreRisks();
  doubts.add(SHOP, 'lost-disk', [], 'a');
  doubts.add(SHOP, 'older-copy', [], 'a');
  doubts.add(CARTS, 'lost-disk', [], 'a');
  expect([...doubts.forNamespace(SHOP), ...doubts.forNamespace(CARTS)].map(({ keyCount }) => keyCount)).toEqual([
    1, 1, 1,
  ]);
});

it('counts very many keys, but remembers only the first ones', () => {
  const doubts = new RestoreRisks();
  for (let at = 0; at < 20_000; at++) doubts.add(SHOP, 'lost-disk', [], `k${at}`);
  doubts.add(SHOP, 'lost-disk', [], 'k0');
  expect(doubts.forNamespace(SHOP)[0]?.keyCount).toBe(20_000);
  doubts.add(SHOP, 'lost-disk', [], 'k19999');
  expect(doubts.forNamespace(SHOP)[0]?.keyCount).toBe(20_001);
});

it('remembers the keys of a doubt that it takes over', () => {
  const [doubts, ofLostDisks] = [new RestoreRisks(), new RestoreRisks()];
  ofLostDisks.add(SHOP, 'lost-disk', [], 'a');
  doubts.adoptFrom(ofLostDisks, SHOP);
  doubts.add(SHOP, 'lost-disk', [], 'a');
  expect(doubts.forNamespace(SHOP)).toMatchObject([{ keyCount: 1, exampleKeys: ['a'] }]);
});
