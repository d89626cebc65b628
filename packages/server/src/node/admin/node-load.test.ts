import { NO_SEQUENCE } from '@meridian/core/base/ids';
import { carries } from '@meridian/core/protocol/messages.testing';
import { decodeResult, encodeResult } from '@meridian/core/protocol/wire';
import { expect, it } from 'vitest';
import { onCluster, THREE_REGIONS } from '../cluster.testing.ts';
import { decodeLoad, decodeStorage, encodeLoad } from './node-load.ts';

it('sends whole numbers, and keeps a rate below one per second', () => {
  const told = encodeLoad({ cpuPercent: 12.4, memoryBytes: 9, operationsPerSecond: 0.25 }, Number.POSITIVE_INFINITY);
  const result = { keys: 0, bytes: 0, sequence: NO_SEQUENCE, load: told };
  expect(decodeResult('status', encodeResult('status', result))).toEqual(result);
  expect(decodeLoad(told)).toEqual({ cpuPercent: 12, memoryBytes: 9, bytesFree: null, operationsPerSecond: 0.25 });
});

it('reports the load of peers, but no outdated one', { tags: ['ci'] }, () =>
  onCluster(THREE_REGIONS, async (cluster) => {
    const known = async () =>
      (await cluster.node('us-1').service.status.regions()).map(({ nodes }) => Boolean(nodes[0]?.load));
    expect(await known()).toEqual([true, true, true]);
    cluster.passes = (_from, to, message) => !(to === 'ap-1' && carries(message, 'status'));
    expect(await known()).toEqual([true, true, false]);
  }),
);

it("shows the cache's hit rate", () => {
  const told = { engine: 'postgres', cache: { reads: 8, hits: 6 } };
  expect(decodeStorage(told)).toEqual({ engine: 'postgres', cache: { reads: 8, hits: 6, hitRate: 0.75 } });
  expect(decodeStorage(undefined)).toEqual({ engine: null, cache: null });
});

it('reports the engine of each node', () =>
  onCluster(THREE_REGIONS, async (cluster) => {
    const node = cluster.node('us-1');
    const nodes = (await node.service.status.regions()).flatMap((region) => region.nodes);
    expect(nodes).toMatchObject(Array(3).fill({ engine: 'simulated', cache: null }));
  }));
