import { decodeIfKind, encodeMessage } from '@meridian/core/protocol/wire';
import { expect, it } from 'vitest';
import { pingWith } from '../heartbeat/ping.testing.ts';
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
    { to: 'b', fullForSeconds: 3, via: null },
    { to: 'c', fullForSeconds: 0, via: 'a' },
  ]);
});

it('announces no more than a ping may carry', () => {
  const troubledLinks = troubledAmong(Array(101).fill({ node: 'b', via: 'a' }));
  expect(decodeIfKind('ping', encodeMessage(pingWith({ troubledLinks })))?.troubledLinks).toHaveLength(100);
});
