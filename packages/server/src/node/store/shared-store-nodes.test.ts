import { expect, it, vi } from 'vitest';
import { CallFailed } from '../cluster/calls.ts';
import { manualClock, stub } from './context.testing.ts';
import { reportOthersProgress, shareCommits } from './shared-store-nodes.ts';

it.each([
  ['the highest sequence as of the oldest report', 'us.a', [[9, 10]]],
  ['nothing while one of them has another store id', 'us.b', []],
])('the other nodes of a store vouch for %s', (_title, storeId, told) => {
  const recordOthersSequence = vi.fn();
  const others = [
    { storeId: 'us.a', sequence: 9, reportedAtMs: 10 },
    { storeId, sequence: 7, reportedAtMs: 20 },
  ];
  reportOthersProgress(
    stub({
      clock: manualClock(30),
      peers: { nodesSharingOwnStore: () => others },
      store: { id: 'us.a', shared: { recordOthersSequence } },
    }),
  );
  expect(recordOthersSequence.mock.calls).toEqual(told);
});

it.each([
  [2, { id: 'us.a', version: 4, transaction: 'last' }],
  [3, undefined],
])(
  'after reconnecting, a node asks a known node three times for its last transaction (%i failures)',
  async (failures, latest) => {
    const onReconnected = vi.fn();
    const others = [
      { isUp: true, connectedAtMs: 0 },
      { isUp: false, connectedAtMs: -Infinity },
    ];
    let asked = 0;
    const call = async () =>
      asked++ < failures
        ? Promise.reject(new CallFailed('lost', true))
        : { id: 'us.a', version: 4, transaction: 'last' };
    shareCommits(
      stub({
        calls: { call },
        peers: { nodesSharingOwnStore: () => others },
        store: { shared: { onChange: vi.fn(), onReconnected } },
      }),
    );
    expect(await onReconnected.mock.lastCall?.[0]()).toEqual([latest]);
  },
);
