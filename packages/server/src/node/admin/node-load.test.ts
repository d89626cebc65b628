import { STATUS, statusResult } from '@meridian/core/protocol/calls';
import { loadedStatusResult, toldLoad } from '@meridian/core/protocol/extra-fields';
import { carries } from '@meridian/core/protocol/messages.testing';
import { expect, it } from 'vitest';
import { onCluster, THREE_REGIONS } from '../cluster.testing.ts';
import { readLoad, tellLoad } from './node-load.ts';

it('sends whole numbers, and keeps a rate below one per second', () => {
  const told = tellLoad({ cpuPercent: 12.4, memoryBytes: 9, operationsPerSecond: 0.25 }, Number.POSITIVE_INFINITY);
  expect(toldLoad.check(told)).toBe(true);
  expect(readLoad(told)).toEqual({ cpuPercent: 12, memoryBytes: 9, bytesFree: null, operationsPerSecond: 0.25 });
});

it('accepts the status of a node of 0.8.0', () => {
  expect([statusResult, loadedStatusResult].map((shape) => shape.check([1, 2, 3]))).toEqual([true, true]);
});

it('reports the load of peers, but no outdated one', { tags: ['ci'] }, () =>
  onCluster(THREE_REGIONS, async (cluster) => {
    const known = async () =>
      (await cluster.node('us-1').service.status.regions()).map(({ nodes }) => Boolean(nodes[0]?.load));
    expect(await known()).toEqual([true, true, true]);
    cluster.passes = (_from, to, message) => !(to === 'ap-1' && carries(message, STATUS));
    expect(await known()).toEqual([true, true, false]);
  }),
);
