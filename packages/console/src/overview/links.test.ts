import type { RegionStatus } from '@meridian/client/api/types';
import { expect, it } from 'vitest';
import { deriveRegionLinks, isRelayed, isRelaying, type Link } from './links.ts';

function link(ends: string, via?: string, state: Link['state'] = 'up'): Link {
  return { ends: ends.split(' ').map((name) => ({ name })), via, state } as unknown as Link;
}

it.each([
  ['goes through a third region', link('us eu', 'ap'), true],
  ['is direct', link('us eu'), false],
  ['goes through another node of one of its regions', link('us eu', 'eu'), false],
  ['is cut', link('us eu', 'ap', 'cut'), false],
])('whether a link is relayed that %s', (_what, given, expected) => expect(isRelayed(given)).toBe(expected));

it.each([
  ['joins an end of a relayed link to its relay', link('us ap'), link('us eu', 'ap'), true],
  ['is cut itself', link('us ap', undefined, 'cut'), link('us eu', 'ap'), false],
  ['leads to the relay of a link that is cut', link('us ap'), link('us eu', 'ap', 'cut'), false],
  ['does not lead to the relay', link('us sa'), link('us eu', 'ap'), false],
  ['joins the relay to a fourth region', link('sa ap'), link('us eu', 'ap'), false],
])('whether a link relays traffic that %s', (_what, given, other, expected) => {
  expect(isRelaying(given, [given, other])).toBe(expected);
});

it.each(['us eu', 'eu us'])('a link to a region that nobody reaches is silent, in the order %s', (names) => {
  const regions = names.split(' ').map((name) => {
    const reachable = name === 'us';
    return { name, reachable, nodes: [{ name, store: name, reachable, unreachable: ['eu'], troubledLinks: [] }] };
  });
  expect(deriveRegionLinks(regions as unknown as RegionStatus[], 'us')).toMatchObject([{ state: 'silent' }]);
});
