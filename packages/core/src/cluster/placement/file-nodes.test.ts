import { describe, expect, it } from 'vitest';
import { nodesIn, withFileNodes } from './file-nodes.ts';
import type { LayoutRegion } from './layout.ts';

/** One region. `a1@x` is the node a1 of the store a, at the address x. */
function regionsOf(text: string, region = 'us'): readonly LayoutRegion[] {
  const nodes = text.split(' ').map((node) => {
    const [name = '', peer] = node.split('@');
    return { name, region, store: name[0], peer, http: peer };
  });
  const stores = [...new Set(nodes.map(({ store }) => store))].map((name) => ({ name, region, capacity: 1 }));
  return [{ name: region, latitude: 0, longitude: 0, stores, nodes }] as never;
}

function textOf(regions: readonly LayoutRegion[]): string {
  return nodesIn(regions)
    .map(({ name, http }) => `${name}@${http}`)
    .join(' ');
}

describe('after an online change', () => {
  it.each([
    ['a new address comes from the file', 'a1@x b1@y', 'a1@x b1@y', 'a1@z b1@y', 'a1@z b1@y'],
    ['also for a node that the change has added', 'a1@x', 'a1@x b1@y', 'a1@x b1@z', 'a1@x b1@z'],
    ['also for a node that the change has moved', 'a1@x', 'a1@y', 'a1@x', 'a1@x'],
    ['the file adds a node to a store', 'a1@x', 'a1@x', 'a1@x a2@y', 'a1@x a2@y'],
    ['the file removes a node from a store', 'a1@x a2@y', 'a1@x a2@y', 'a2@y', 'a2@y'],
    ['the file adds no store', 'a1@x', 'a1@x', 'a1@x b1@y', 'a1@x'],
    ['the file removes no store', 'a1@x b1@y', 'a1@x b1@y', 'a1@x', 'a1@x b1@y'],
    ['an older file does not bring a removed node back', 'a1@x a2@y', 'a1@x', 'a1@x a2@y', 'a1@x'],
    ['an older file does not hide an added node', 'a1@x', 'a1@x a2@y', 'a1@x', 'a1@x a2@y'],
  ])('%s', (_title, before, after, file, expected) => {
    const change = { before: regionsOf(before), after: regionsOf(after), phase: 'stable' } as const;
    expect(textOf(withFileNodes(change, nodesIn(regionsOf(file))).after)).toBe(expected);
  });

  it('a node stays in the region of its store', () => {
    const regions = regionsOf('a1@x');
    const { after } = withFileNodes(
      { before: regions, after: regions, phase: 'stable' },
      nodesIn(regionsOf('a1@y', 'eu')),
    );
    expect(nodesIn(after)).toMatchObject([{ region: 'us', peer: 'y' }]);
  });
});

it('what a change has done to the nodes outlasts the next change, although the file is older than both', () => {
  const [first, second] = [regionsOf('a1@x a2@y'), regionsOf('a1@z a3@w')];
  const { fileNodes } = withFileNodes({ before: first, after: second, phase: 'copying' }, nodesIn(first));
  expect(textOf(withFileNodes({ before: second, after: second, phase: 'copying' }, fileNodes).after)).toBe('a1@z a3@w');
});
