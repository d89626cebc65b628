import type { Sequence, StoreId } from '@meridian/core/base/ids';
import type { SessionToken } from '@meridian/core/replication/quorums/session';
import { expect, it } from 'vitest';
import { xxh3Hashes } from '../../adapters/system/xxh3-hashes.ts';
import { ShortStoreIds } from './short-store-ids.ts';

const tokenOf = (stores: number): SessionToken =>
  new Map(Array.from({ length: stores }, (_none, at) => [`us-${at}.abcdefgh` as StoreId, (at + 1) as Sequence]));

/** A node whose peers have each reported so many stores. */
function nodeWith(...stores: number[]) {
  const now = { ms: 0 };
  const context = {
    clock: { monotonicMs: () => now.ms },
    hashes: xxh3Hashes,
    store: { id: 'eu-1.a', positions: new Map() },
    peers: { all: () => stores.map((count) => ({ claims: tokenOf(count) })) },
  };
  return { ids: new ShortStoreIds(context as never), stores, now };
}

const fullIdsIn = (token: SessionToken) => [...token.keys()].filter((id) => id.startsWith('us-')).length;

it('shortens the ids in a token of more than 16 stores, once every node knows them', () => {
  const { ids, stores, now } = nodeWith(17, 15);
  expect(ids.shorten(tokenOf(16))).toEqual(tokenOf(16));
  expect(fullIdsIn(ids.shorten(tokenOf(17)))).toBe(2);
  stores.fill(17);
  now.ms += 1_001;
  expect(fullIdsIn(ids.shorten(tokenOf(17)))).toBe(0);
});

it('lets another node read the token as soon as it knows the stores, and loses nothing before', () => {
  const short = nodeWith(17).ids.shorten(tokenOf(17));
  const { ids, stores } = nodeWith(0);
  expect(ids.restore(short)).toEqual(short);
  stores.fill(17);
  expect(ids.restore(short)).toEqual(tokenOf(17));
});

it('keeps the later write of a store that a token names in both ways', () => {
  const { ids } = nodeWith(17);
  const later = ['us-0.abcdefgh' as StoreId, 99 as Sequence] as const;
  expect(ids.restore(new Map([later, ...ids.shorten(tokenOf(17))])).get(later[0])).toBe(99);
});
