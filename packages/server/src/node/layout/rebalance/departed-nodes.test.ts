import type { NodeName } from '@meridian/core/base/ids';
import { expect, it, vi } from 'vitest';
import type { TransportNode } from '../../../ports/transport.ts';
import { manualClock, SILENT_LOG, stub } from '../../store/context.testing.ts';
import { DepartedNodes } from './departed-nodes.ts';

const nodesNamed = (...names: string[]) =>
  names.map((name) => stub<TransportNode>({ name, region: 'us', peer: `${name}:9001` }));

function start(entries: Map<string, string>) {
  const [clock, setNodes, takeUnknownCallers] = [manualClock(), vi.fn(), vi.fn()];
  const store = {
    metadataEntry: (name: string) => entries.get(name),
    setMetadataEntry: async (name: string, text: string) => void entries.set(name, text),
  };
  const departed = new DepartedNodes(stub({ clock, log: SILENT_LOG, store }), { setNodes, takeUnknownCallers });
  const listedAt = (nowMs: number, ...callers: string[]): readonly TransportNode[] => {
    clock.nowMs = nowMs;
    takeUnknownCallers.mockReturnValueOnce(callers as NodeName[]);
    departed.onTick();
    return setNodes.mock.lastCall?.[0];
  };
  return { departed, listedAt };
}

it('connects briefly to a node that has left when that node calls, also after later changes and a restart', () => {
  const entries = new Map<string, string>();
  const before = start(entries).departed;
  for (const names of [['a', 'b', 'c'], ['a', 'b'], ['a']]) before.setNodes(nodesNamed(...names));
  const { departed, listedAt } = start(entries);
  departed.setNodes(nodesNamed('a'));
  expect(listedAt(0, 'new')).toEqual(nodesNamed('a'));
  expect(listedAt(1, 'c')).toEqual(nodesNamed('a', 'c'));
  expect(listedAt(10_001)).toEqual(nodesNamed('a'));
  expect(listedAt(20_000, 'c')).toEqual(nodesNamed('a'));
  expect(listedAt(700_000, 'c')).toEqual(nodesNamed('a', 'c'));
});
