import { readFileSync } from 'node:fs';
import { syncBuiltinESMExports } from 'node:module';
import { Server } from 'node:net';
import { join } from 'node:path';
import timers from 'node:timers/promises';
import type { LayoutInfo, WantedLayout } from '@meridian/client/api/types';
import type { MeridianClient } from '@meridian/client/client';
import { afterEach, beforeEach, describe, expect, it, vi } from 'vitest';
import { layoutFromClusterFile } from '../../config/cluster-layout.ts';
import { stub } from '../../node/store/context.testing.ts';
import { directoryWith } from '../fixtures.testing.ts';
import { generateClusterFileText } from './cluster-text.ts';
import { addNodeToDemo, joinLateNodes, type RunningDemo } from './growth.ts';
import { planNodes } from './nodes.ts';
import { lookUpRegionLocation, prepareClusterFile, prepareDemo } from './plan.ts';
import type { DemoSettings } from './settings.ts';

// Pauses take no time, and every port is free.
beforeEach(() => {
  let nowMs = 0;
  vi.spyOn(performance, 'now').mockImplementation(() => nowMs);
  vi.spyOn(timers, 'setTimeout').mockImplementation(async (ms = 0) => {
    nowMs += ms;
  });
  syncBuiltinESMExports();
  vi.spyOn(globalThis, 'fetch').mockRejectedValue(new Error('nothing listens'));
  vi.spyOn(Server.prototype, 'address').mockReturnValue({ address: '', family: '', port: 1 });
  vi.spyOn(Server.prototype, 'listen').mockImplementation(function (this: Server, _where, onListening) {
    onListening?.();
    return this;
  });
});
afterEach(() => {
  vi.restoreAllMocks();
  syncBuiltinESMExports();
});

/** A running demo in `us-east`. Its cluster accepts any layout change, which ends after one poll. */
function runningDemo(nodesPerRegion = 1) {
  const dataDir = directoryWith();
  const places = [lookUpRegionLocation('us-east')];
  const settings: DemoSettings = {
    places,
    basePort: 7_001,
    nodesPerRegion,
    dataDir,
    engine: 'leveldb',
    isSecure: false,
  };
  const file = prepareDemo(settings);
  const [before, stopping] = [layoutFromClusterFile(file).regions, new AbortController()];
  const stable = (regions: unknown) => ({ phase: 'stable', regions }) as LayoutInfo;
  const layout = vi.fn<() => Promise<LayoutInfo>>(async () => stable(before));
  const changeLayout = vi.fn<(wanted?: WantedLayout) => Promise<object>>(async (wanted) => {
    layout
      .mockResolvedValueOnce({ regions: before } as unknown as LayoutInfo)
      .mockResolvedValue(stable(wanted?.regions));
    return {};
  });
  const client = stub<MeridianClient>({ layout, changeLayout });
  const nothing = async () => {};
  const demo = stub<RunningDemo>({
    file,
    settings,
    signal: stopping.signal,
    protection: { addNode: nothing, urlOf: (http) => http, clientOf: () => client },
    processes: { startDatabases: nothing, stopDatabase: nothing, startNode: () => {}, waitUntilReady: nothing },
  });
  const addRegion = () => {
    const grown = { ...settings, places: [...places, lookUpRegionLocation('eu-west')] };
    demo.file = prepareClusterFile(generateClusterFileText(planNodes(file.regions, grown), grown), grown).file;
  };
  const isInFile = (node: string) => readFileSync(join(dataDir, 'cluster.yaml'), 'utf8').includes(node);
  return { demo, layout, changeLayout, stopping, addRegion, isInFile };
}

describe('a node that is added to a running demo', () => {
  it.each([
    [1, {}],
    [2, { zone: 'c' }],
  ])('after %i others joins almost empty, and fixes the ports', async (count, zone) => {
    const { demo, changeLayout, isInFile } = runningDemo(count);
    const name = `us-east-${count + 1}`;
    expect(await addNodeToDemo(demo, undefined)).toMatchObject({ node: name });
    const store = { name, capacity: expect.any(Number), joined: 2, correction: 0.01, ...zone };
    expect(changeLayout.mock.lastCall?.[0]?.regions[0]?.stores.slice(count)).toStrictEqual([store]);
    expect(isInFile(name)).toBe(true);
  });

  it('keeps the node that was added before it', async () => {
    const { demo, changeLayout } = runningDemo();
    await addNodeToDemo(demo, undefined);
    expect(await addNodeToDemo(demo, undefined)).toMatchObject({ node: 'us-east-3' });
    const stores = changeLayout.mock.lastCall?.[0]?.regions[0]?.stores;
    expect(stores?.map(({ name }) => name)).toEqual(['us-east-1', 'us-east-2', 'us-east-3']);
  });

  it.each([
    ['us-est', 1, "did you mean 'us-east'"],
    ['mars', 1, "no region 'mars'; it has us-east"],
    ['us-east', 6, 'us-east has 6 nodes'],
  ])('is rejected for the region %s with %i nodes', async (region, count, why) => {
    await expect(addNodeToDemo(runningDemo(count).demo, region)).rejects.toThrow(why);
  });

  it('joins if the cluster rejects the layout change only at first', async () => {
    const { demo, changeLayout } = runningDemo();
    changeLayout.mockRejectedValueOnce(new Error('Not yet.'));
    expect(await addNodeToDemo(demo, undefined)).toMatchObject({ node: 'us-east-2' });
  });

  it.each([
    [
      'is removed from the cluster file if the change is always rejected',
      false,
      'could not be added to the layout. Try again later. Busy.',
    ],
    ['stays in the cluster file if the demo stops meanwhile', true, 'Its next start adds the node'],
  ])('%s', async (_what, isStopping, why) => {
    const { demo, changeLayout, stopping, isInFile } = runningDemo();
    changeLayout.mockRejectedValue(new Error('Busy.'));
    if (isStopping) stopping.abort();
    await expect(addNodeToDemo(demo, undefined)).rejects.toThrow(why);
    expect(isInFile('us-east-2')).toBe(isStopping);
  });

  it('is reported if the layout change is cancelled', async () => {
    const { demo, changeLayout } = runningDemo();
    changeLayout.mockResolvedValue({});
    await expect(addNodeToDemo(demo, undefined)).rejects.toThrow('was cancelled');
  });
});

describe('a demo that starts', () => {
  it('does not ask for the layout if it has only its first nodes', async () => {
    const { demo, layout } = runningDemo();
    await joinLateNodes(demo, () => {});
    expect(layout).not.toHaveBeenCalled();
  });

  it('adds a new region once, with its location and its full share of the keys', async () => {
    const { demo, changeLayout, addRegion } = runningDemo();
    const said: string[] = [];
    addRegion();
    for (let start = 0; start < 2; start++) await joinLateNodes(demo, (text) => said.push(text));
    expect([said.length, changeLayout.mock.calls.length]).toEqual([1, 1]);
    const added = changeLayout.mock.lastCall?.[0]?.regions[1];
    expect(added).toMatchObject({ latitude: lookUpRegionLocation('eu-west').latitude, nodes: [{ name: 'eu-west-1' }] });
    expect(added?.stores[0]).not.toHaveProperty('correction');
  });

  it('fails if its new nodes cannot join, unless it is stopping', async () => {
    const { demo, changeLayout, stopping, addRegion } = runningDemo();
    addRegion();
    changeLayout.mockRejectedValue(new Error('Busy.'));
    await expect(joinLateNodes(demo, () => {})).rejects.toThrow('Busy.');
    stopping.abort();
    await expect(joinLateNodes(demo, () => {})).resolves.toBeUndefined();
  });
});
