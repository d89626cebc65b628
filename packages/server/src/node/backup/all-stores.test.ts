import type { NodeName, StoreName } from '@meridian/core/base/ids';
import type { ReportedBackup } from '@meridian/core/protocol/calls/operations';
import { expect, it, vi } from 'vitest';
import type { RequestOptions } from '../service/request.ts';
import { stub } from '../store/context.testing.ts';
import type { NodeContext } from '../store/context.ts';
import { AllStores } from './all-stores.ts';
import { NO_BACKUP } from './copy-state.ts';

const TARGET = 'file:///backups';
const copiedAt = (atMs: number | null): ReportedBackup[] => [
  {
    ...NO_BACKUP,
    state: atMs ? 'done' : 'running',
    target: TARGET,
    startedAtMs: 1,
    completeAtMs: atMs,
    progressThousandths: 1_000,
  },
];

it.each([
  [1_000, 5_000, 1_000],
  [5_000, 1_000, 1_000],
  [5_000, null, null],
])('dates a backup by its oldest store: copies from %s and %s give %s', async (ownMs, otherMs, restorableAtMs) => {
  const context = stub<NodeContext>({
    self: { node: 'us-1' as NodeName, store: 'us-1' as StoreName },
    catalog: { all: () => [] },
    peers: {
      all: vi.fn().mockReturnValue([{ node: 'eu-1', storeName: 'eu-1' }]),
      otherStores: vi.fn().mockReturnValue([['eu-1']]),
      isLive: () => true,
      isRetired: () => false,
    },
    calls: { call: vi.fn().mockResolvedValue(copiedAt(otherMs)) },
  });
  const { targets } = await new AllStores(context, [], {
    onCall: () => copiedAt(ownMs),
    regionOf: () => undefined,
  }).status(stub<RequestOptions>({}));
  expect(targets).toMatchObject([{ target: TARGET, restorableAtMs }]);
});
