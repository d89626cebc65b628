import { TROUBLED_LINKS_MAX } from '@meridian/core/protocol/extra-fields';
import { expect, it } from 'vitest';
import { troubledLinks } from './troubled-links.ts';

function troubledAmong(all: readonly { node: string; isUp?: boolean; fullForMs?: number; via?: string }[]) {
  const peers = { all: () => all.map((peer) => ({ isUp: true, ...peer })) };
  const links = {
    healthOf: (name: string) => ({ fullForMs: 0, via: null, ...all.find(({ node }) => node === name) }),
  };
  return troubledLinks({ peers, links } as never);
}

it('announces the open links that are full or take a detour', () => {
  const all = [
    { node: 'a' },
    { node: 'b', fullForMs: 3_000 },
    { node: 'c', via: 'a' },
    { node: 'd', via: 'a', isUp: false },
  ];
  expect(troubledAmong(all)).toEqual([
    ['b', 3, null],
    ['c', 0, 'a'],
  ]);
});

it('announces no more than a ping may carry', () => {
  expect(troubledAmong(Array(TROUBLED_LINKS_MAX + 1).fill({ node: 'b', via: 'a' }))).toHaveLength(TROUBLED_LINKS_MAX);
});
