import type { RunningLayout } from '@meridian/core/cluster/definitions/layout-definition';
import type { Layout, LayoutNode } from '@meridian/core/cluster/placement/layout';
import { PlacementTable } from '@meridian/core/cluster/placement/placement-table';
import { expect, it, vi } from 'vitest';
import { xxh3Hashes } from '../../../adapters/system/xxh3-hashes.ts';
import { CurrentPlacement } from '../../cluster/current-placement.ts';
import { layoutOf } from '../../cluster.testing.ts';
import { LayoutConnections } from './layout-connections.ts';

/** The connections of us-1, which has started with this cluster file. */
function connectionsUnder(file: Layout) {
  let nowMs = 0;
  const [setNodes, sendLayoutTo] = [vi.fn(), vi.fn()];
  const placement = new CurrentPlacement(new PlacementTable(file, xxh3Hashes.text), xxh3Hashes.text);
  const context = { clock: { monotonicMs: () => nowMs }, placement, self: { node: 'us-1' } };
  const connections = new LayoutConnections(context as never, { setNodes } as never, { sendLayoutTo } as never);
  return {
    sendLayoutTo,
    follow: (running: RunningLayout): void => {
      placement.adoptLayout(running);
      connections.follow(running);
    },
    dialedAfter: (ms: number): readonly string[] => {
      nowMs += ms;
      connections.onTick();
      return setNodes.mock.lastCall?.[0].map(({ name, peer }: LayoutNode) => (peer === '-' ? name : `${name}@${peer}`));
    },
  };
}

it('tells a node that it has left, and disconnects from it ten seconds after the change', () => {
  const file = layoutOf({ us: 1, eu: 1 });
  const { follow, dialedAfter, sendLayoutTo } = connectionsUnder(file);
  const change = { before: file.regions, after: layoutOf({ us: 1, ap: 1 }).regions, since: 1 };
  follow({ ...change, epoch: 2, phase: 'copying' });
  expect(dialedAfter(60_000)).toEqual(['us-1', 'eu-1', 'ap-1']);
  follow({ ...change, epoch: 7, phase: 'stable' });
  expect(dialedAfter(9_999)).toEqual(['us-1', 'ap-1', 'eu-1']);
  expect(dialedAfter(1)).toEqual(['us-1', 'ap-1']);
  expect(new Set(sendLayoutTo.mock.calls.flat())).toEqual(new Set(['eu-1']));
});

it("dials a peer at the file's address first, and then at the agreed one", () => {
  const agreed = layoutOf({ us: 1, eu: 1 });
  const { follow, dialedAfter } = connectionsUnder(JSON.parse(JSON.stringify(agreed).replaceAll('"-"', '"new"')));
  follow({ before: agreed.regions, after: agreed.regions, since: 1, epoch: 7, phase: 'stable' });
  expect(dialedAfter(60_000)).toEqual(['us-1', 'eu-1@new', 'eu-1']);
});
