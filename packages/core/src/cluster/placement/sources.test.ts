import { expect, it } from 'vitest';
import type { StoreName } from '../../base/ids.ts';
import type { Replica } from './by-distance.ts';
import { chooseSources, storesSharingReplicasWith } from './sources.ts';

const replicasOn = (names: string) =>
  names.split(' ').map((store) => ({ store, region: store.slice(0, 2) }) as Replica);
const DISTANCES: Record<string, number> = { us: 0, eu: 90, ap: 200 };
const OUT = Number.POSITIVE_INFINITY;

it.each<[string, Record<string, number>, string]>([
  ['all equal ones of the nearest region, in the order of its ring', {}, 'us-2 us-1'],
  ['only the better one within a region', { 'us-2': 1 }, 'us-1'],
  ['a near one of a rank that is borne', { 'us-2': 1, 'us-1': OUT }, 'us-2'],
  ['a distant one before a near one of a worse rank', { 'us-2': 2, 'us-1': OUT }, 'eu-1'],
  ['the least bad one if none is fit', { 'us-2': 4, 'us-1': OUT, 'eu-1': 4, 'ap-1': 3 }, 'ap-1'],
  ['none if all are ruled out', { 'us-2': OUT, 'us-1': OUT, 'eu-1': OUT, 'ap-1': OUT }, ''],
])('the sources of a partition are %s', (_what, ranks, expected) => {
  const sources = chooseSources(replicasOn('ap-1 us-2 us-1 eu-1'), {
    rankOf: (store) => ranks[store] ?? 0,
    worstToleratedRank: 1,
    distanceOf: (region) => DISTANCES[region] as number,
  });
  expect(sources.map(({ store }) => store).join(' ')).toBe(expected);
});

it('finds the stores that share a partition with some others', () => {
  const lists = ['us-1 eu-1 ap-1', 'us-1 eu-2 ap-2', 'us-2 eu-1 ap-2'].map(replicasOn);
  const beside = (...stores: string[]) => storesSharingReplicasWith(lists, ...(stores as StoreName[])).join(' ');
  expect(beside('us-1')).toBe('us-1 eu-1 ap-1 eu-2 ap-2');
  expect(beside('us-1', 'eu-2')).toBe('us-1 eu-2 ap-2');
  expect(beside('us-1', 'us-2')).toBe('');
});
