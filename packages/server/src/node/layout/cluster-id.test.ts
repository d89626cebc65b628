import { expect, it } from 'vitest';
import { manualClock, SILENT_LOG, stub } from '../store/context.testing.ts';
import { clusterIdJob } from './cluster-id.ts';

const READY = {
  id: null as string | null,
  hasLayout: true,
  isBootstrapped: true,
  isUnanimous: true,
  peer: 'us-1',
  isPeerLive: true,
  agreed: {} as object | undefined,
};

it.each<[string, Partial<typeof READY>, unknown[]]>([
  ['proposes an id', {}, ['z']],
  ['proposes none if it has one', { id: 'x' }, []],
  ['waits for an agreed layout', { hasLayout: false }, []],
  ['waits for its bootstrap', { isBootstrapped: false }, []],
  ['waits until all stores have reported that they have none', { isUnanimous: false }, []],
  ['leaves it to a node with a lower name', { peer: 'ap-1' }, []],
  ['stands in for such a node if that is down', { peer: 'ap-1', isPeerLive: false }, ['z']],
  ['keeps an id that was agreed meanwhile', { agreed: { clusterId: 'x' } }, [undefined]],
  ['creates no layout for the id', { agreed: undefined }, [undefined]],
])('a node %s', (_name, given, expected) => {
  const { id, hasLayout, isBootstrapped, isUnanimous, peer, isPeerLive, agreed } = { ...READY, ...given };
  const proposed: unknown[] = [];
  const job = clusterIdJob(
    stub({
      clock: manualClock(),
      log: SILENT_LOG,
      self: { node: 'eu-1' },
      store: {},
      hashes: { text: () => 35n },
      membership: { id, isUnanimous },
      catalog: { layout: { latest: hasLayout ? {} : undefined } },
      bootstrap: { isBootstrapped: () => isBootstrapped },
      peers: { all: () => [{ node: peer }] as never, isLive: () => isPeerLive },
    }),
    stub({ change: async (_options, change) => void proposed.push(change(agreed as never)?.clusterId) }),
  );
  job.onTick();
  job.stop();
  expect(proposed).toEqual(expected);
});
