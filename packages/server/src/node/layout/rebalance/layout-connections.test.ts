import type { LayoutNode } from '@meridian/core/cluster/placement/layout';
import { expect, it, vi } from 'vitest';
import { layoutOf } from '../../cluster.testing.ts';
import { LayoutConnections } from './layout-connections.ts';

it('tells a node that it has left, and disconnects from it ten seconds after the change', () => {
  let nowMs = 0;
  const [follow, sendLayoutTo] = [vi.fn(), vi.fn()];
  const context = { clock: { monotonicMs: () => nowMs }, self: { node: 'us-1' } };
  const connections = new LayoutConnections(context as never, { setNodes: follow } as never, { sendLayoutTo } as never);
  const connectedAfter = (ms: number) => {
    nowMs += ms;
    connections.onTick();
    return follow.mock.lastCall?.[0].map(({ name }: LayoutNode) => name);
  };
  const change = { before: layoutOf({ us: 1, eu: 1 }).regions, after: layoutOf({ us: 1, ap: 1 }).regions, since: 1 };
  connections.follow({ ...change, epoch: 2, phase: 'copying' });
  expect(connectedAfter(60_000)).toEqual(['us-1', 'ap-1', 'eu-1']);
  connections.follow({ ...change, epoch: 7, phase: 'stable' });
  expect(connectedAfter(9_999)).toEqual(['us-1', 'ap-1', 'eu-1']);
  expect(connectedAfter(1)).toEqual(['us-1', 'ap-1']);
  expect(sendLayoutTo.mock.calls).toEqual([['eu-1']]);
});
