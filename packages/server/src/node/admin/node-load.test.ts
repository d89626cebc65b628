import type { NodeName } from '@meridian/core/base/ids';
import { STATUS, statusResult } from '@meridian/core/protocol/calls';
import {
  EXTRA,
  loadedStatusResult,
  reportedLoad,
  storageStatusResult,
  withExtras,
} from '@meridian/core/protocol/extra-fields';
import { REQUEST, type Request } from '@meridian/core/protocol/messages';
import { carries } from '@meridian/core/protocol/messages.testing';
import { expect, it } from 'vitest';
import { onCluster, THREE_REGIONS } from '../cluster.testing.ts';
import { decodeLoad, decodeStorage, encodeLoad, encodeStorage } from './node-load.ts';
import type { Status } from './status.ts';

it('sends whole numbers, and keeps a rate below one per second', () => {
  const told = encodeLoad({ cpuPercent: 12.4, memoryBytes: 9, operationsPerSecond: 0.25 }, Number.POSITIVE_INFINITY);
  expect(reportedLoad.check(told)).toBe(true);
  expect(decodeLoad(told)).toEqual({ cpuPercent: 12, memoryBytes: 9, bytesFree: null, operationsPerSecond: 0.25 });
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

it("sends the cache's reads, and accepts a status of 0.9.0 without them", () => {
  const load = { cpuPercent: 1, memoryBytes: 9, operationsPerSecond: 0, cache: { reads: 8, hits: 6 } };
  const ofOlderNode = [1, 2, 3, encodeLoad(load, 0)];
  const told = encodeStorage('postgres', load);
  expect([ofOlderNode, [...ofOlderNode, told]].map(storageStatusResult.check)).toEqual([true, true]);
  expect(decodeStorage(told)).toEqual({ engine: 'postgres', cache: { reads: 8, hits: 6, hitRate: 0.75 } });
  expect(decodeStorage(undefined)).toEqual({ engine: null, cache: null });
});

it('reports the engine of each node, but not to a node of 0.9.0', () =>
  onCluster(THREE_REGIONS, async (cluster) => {
    const node = cluster.node('us-1');
    const nodes = (await node.service.status.regions()).flatMap((region) => region.nodes);
    expect(nodes).toMatchObject(Array(3).fill({ engine: 'simulated', cache: null }));
    const request = withExtras<Request>([REQUEST, 7, 'r', 1_000, [STATUS]], [[EXTRA.wantsLoad, true]]);
    const result = await (node.service.status as Status).calls[STATUS](
      [STATUS],
      'eu-1' as NodeName,
      request,
      {} as never,
    );
    expect(result).toHaveLength(4);
    expect(loadedStatusResult.check(result)).toBe(true);
  }));
