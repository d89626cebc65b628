import type { LayoutInfo } from '@meridian/client/api/types';
import { expect, it } from 'vitest';
import { adviceOnIdleCores } from './idle-cores.ts';

/** The nodes have the given shares, and are on one machine of 16 cores. */
function adviceOn(shares: readonly number[], idleCores: number, zone?: string): readonly string[] {
  const names = shares.map((_share, at) => `us-${at + 1}`);
  const region = {
    name: 'us',
    stores: names.map((name) => ({ name, zone })),
    nodes: names.map((name, at) => ({ name, store: name, http: `us.example:${8001 + at}` })),
  };
  const measured = shares.map((busyShare, at) => ({
    name: names[at] as string,
    machine: { cpu: { cores: 16, idleCores, busyShare } },
  }));
  return adviceOnIdleCores([region] as unknown as LayoutInfo['regions'], measured).map(
    ({ text, remedy }) => `${text}. ${remedy}`,
  );
}

it('suggests further nodes once for a machine, in its zone', () => {
  expect(adviceOn([0.85, 0.9, 0.1], 12.5, 'a')).toEqual([
    expect.stringMatching(/^us-1.*us-2 are CPU-bound, while 12 of 16 .*add-node us\/a=us.example --nodes-per-host 7$/s),
  ]);
  expect(adviceOn([1], 14.6)).toEqual([
    expect.stringMatching(/Give us-1 a "zone".*ZONE=us.example --nodes-per-host 9$/s),
  ]);
});

it('suggests no more nodes than the idle cores can run', () => {
  expect(adviceOn([1], 3, 'a')).toEqual([expect.stringMatching(/--nodes-per-host 2$/)]);
  expect(adviceOn([1], 1.4, 'a')).toEqual([]);
});

it('says nothing about a node that is not saturated', () => {
  expect(adviceOn([0.84], 15, 'a')).toEqual([]);
});

it('blames uneven load if the machine has enough nodes', () => {
  expect(adviceOn([1, ...Array(9).fill(0)], 14, 'a')).toEqual([expect.stringContaining('has 10 nodes already')]);
});

it('asks for no zone if the one saturated node has one', () => {
  expect(adviceOn([1], 3, 'a')).toEqual([expect.stringMatching(/^us-1 is CPU-bound.* Add nodes to its machine/)]);
});
