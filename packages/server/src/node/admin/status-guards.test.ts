import { expect, it, vi } from 'vitest';
import { manualClock, stub } from '../store/context.testing.ts';
import { Status } from './status.ts';

it.each([
  ['no store has', {}, true],
  ['this store has', { hasOwn: true }, false],
  ['a reachable store has', { hasPeer: true }, false],
  ['only an unreachable store has', { hasPeer: true, isLive: false }, true],
])('the health of the cluster depends on lost rows: %s lost some', (_name, setup, isHealthy) => {
  const { hasOwn: includesThisStore, hasPeer, isLive } = { hasOwn: false, hasPeer: false, isLive: true, ...setup };
  const status = new Status(
    stub({
      clock: manualClock(),
      status: { isReady: true, isStoreWorking: true },
      incompleteStores: { includesThisStore, has: () => hasPeer },
      peers: { all: () => [{ storeId: 'eu.1' }].values(), isLive: () => isLive },
      self: { store: 'us' },
      catalog: { voters: [{ store: 'us' }], quorum: () => ({ required: 1 }) },
    }),
    stub({}),
    'test',
  );
  expect(status.isClusterHealthy()).toBe(isHealthy);
});

it.each([
  [false, 3, 0],
  [true, 5, 1],
])('sends its load and recounts its keys only on request: %s', async (wantsLoad, fields, scans) => {
  const cache = { reads: 8, hits: 6 };
  const scanStale = vi.fn(async () => {});
  const status = new Status(
    stub({
      clock: { ...manualClock(), timer: () => () => {} },
      store: { metrics: async () => ({ records: 1, engine: 'postgres' }) },
      processLoad: () => ({ cache }),
      catalog: { retainedNamespaces: () => [{ id: 'a' }], layout: { storedRowCount: 0 }, defaultDefinitionRowCount: 0 },
      storeChunks: { chunksOf: () => ({ scanStale }), usage: () => ({ keys: 1, isComplete: true }) },
    }),
    stub({}),
    'test',
  );
  const result = await status.calls.status({ kind: 'status', wantsLoad }, stub('eu-1'), stub({}), stub({}));
  expect(Object.keys(result)).toHaveLength(fields);
  expect(result.storage).toEqual(wantsLoad ? { engine: 'postgres', cache } : undefined);
  expect(scanStale).toHaveBeenCalledTimes(scans);
});
