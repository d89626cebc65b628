import { namespaceIdFor } from '@meridian/core/cluster/definitions/namespace-definition';
import { encodeRecord } from '@meridian/core/record/codec/record-codec';
import { expect, it, vi } from 'vitest';
import { recordedLog } from '../recorded-log.testing.ts';
import { manualClock, SILENT_LOG, storedKey, stub } from '../store/context.testing.ts';
import { onStore } from '../store/store.testing.ts';
import { EarlyWrites } from './early-writes.ts';
import { portableRecord } from './portable-record.testing.ts';
import { parsePortableRecord } from './portable-record.ts';

it('keeps the early writes for the next start if the node stops while it carries them over', () =>
  onStore(async ({ store, clock, time }) => {
    const start = () =>
      new EarlyWrites(
        stub({
          store,
          clock,
          log: SILENT_LOG,
          bootstrap: { isNeverBootstrapped: true, isBootstrapped: () => true },
          catalog: { hasDefinitionOf: () => false, get: () => ({ id: namespaceIdFor('default', 2) }) },
          peers: { otherStores: () => [['eu-1', []] as const] },
        }),
        stub({}),
      );
    const isKept = () => start().needsRowsOf(namespaceIdFor('default', 1));
    const stopped = start();
    await stopped.recordWriter();
    stopped.job.run();
    stopped.job.stop();
    await time.sleep(1_000);
    expect(isKept()).toBe(true);

    start().job.run();
    await time.sleep(1_000);
    expect(isKept()).toBe(false);
  }));

const BUILT_IN = namespaceIdFor('default', 1);
const NEW_STORE = {
  writers: '',
  isNeverBootstrapped: true,
  isBootstrapped: false,
  hasDefinition: false,
  isAlone: false,
  generation: 1,
  defaultTtlSeconds: null as number | null,
};
const RESTORED = { writers: 'us.early', isBootstrapped: true, hasDefinition: true, generation: 2 };

/** A store with one key that it wrote itself, one that it has deleted, and one that another store wrote. */
function storeWith(setup: Partial<typeof NEW_STORE>) {
  const state = { ...NEW_STORE, ...setup };
  const rows = [
    portableRecord('own', 'us.early', 1),
    portableRecord('deleted', 'us.early', 2, { siblings: [] }),
    portableRecord('replicated', 'eu.other', 1),
  ].map((one) => ({ key: storedKey(one.key), record: encodeRecord(parsePortableRecord(one)) }));
  const [importRecords, log] = [vi.fn().mockResolvedValue({}), recordedLog()];
  const early = new EarlyWrites(
    stub({
      store: {
        id: 'us.early',
        metadataEntry: () => state.writers,
        setMetadataEntry: async (_name, value) => void Object.assign(state, { writers: value }),
        scan: async () => ({ rows, isComplete: true }),
      },
      bootstrap: { isNeverBootstrapped: state.isNeverBootstrapped, isBootstrapped: () => state.isBootstrapped },
      catalog: {
        hasDefinitionOf: () => state.hasDefinition,
        get: () => ({ id: namespaceIdFor('default', state.generation), defaultTtlSeconds: state.defaultTtlSeconds }),
      },
      peers: { otherStores: () => (state.isAlone ? [] : [['eu', []] as const]) },
      valueCompressor: { synchronous: {} },
      clock: manualClock(),
      clusterClock: manualClock(),
      log,
    }),
    stub({ importRecords }),
  );
  const settle = () => new Promise((resolve) => setImmediate(resolve));
  const tick = () => {
    early.job.onTick();
    return settle();
  };
  return { early, state, rows, importRecords, log, settle, tick };
}

it.each([
  [{}, 'us.early'],
  [{ isNeverBootstrapped: false }, ''],
  [{ hasDefinition: true }, ''],
  [{ isAlone: true }, ''],
  [{ writers: 'us.early' }, 'us.early'],
  [{ writers: 'us.former', hasDefinition: true }, 'us.former us.early'],
])('tracks the ids of a new store that has not met its cluster: %o', async (setup, writers) => {
  const { early, state } = storeWith(setup);
  await early.recordWriter();
  expect([state.writers, early.needsRowsOf(BUILT_IN)]).toEqual([writers, writers !== '']);
  expect(early.needsRowsOf(namespaceIdFor('other', 1))).toBe(false);
});

it.each([
  [{}, true],
  [{ hasDefinition: true, generation: 2 }, true],
  [{ hasDefinition: true }, false],
  [{ isBootstrapped: true }, false],
  [{ ...RESTORED, writers: '' }, false],
])('imports nothing, and keeps early writes only while their fate is open: %o', async (setup, isKept) => {
  const { early, importRecords, tick } = storeWith({ writers: 'us.early', ...setup });
  await tick();
  expect([early.needsRowsOf(BUILT_IN), importRecords.mock.calls, early.problems()]).toEqual([isKept, [], []]);
});

it.each([
  [null, null],
  [60, 60_001],
])('carries over only its own values, with a default TTL of %s', async (defaultTtlSeconds, expiresAtMs) => {
  const { importRecords, log, tick } = storeWith({ ...RESTORED, defaultTtlSeconds });
  await tick();
  expect(importRecords.mock.lastCall?.[0]).toMatchObject([{ key: 'own', siblings: [{ expiresAtMs }] }]);
  expect(log.lines).toMatchObject([{ event: 'namespace.early_writes_imported', keys: 1 }]);
});

it('neither imports nor warns if it has no early writes', async () => {
  const { early, rows, importRecords, log, tick } = storeWith(RESTORED);
  rows.shift();
  await tick();
  expect([early.needsRowsOf(BUILT_IN), importRecords.mock.calls, log.lines]).toEqual([false, [], []]);
});

it('imports nothing after the node has stopped', async () => {
  const { early, importRecords, tick } = storeWith(RESTORED);
  const ticked = tick();
  early.job.stop();
  await ticked;
  expect(importRecords).not.toHaveBeenCalled();
});

it('reports a failed import until a retry succeeds', async () => {
  const { early, importRecords, settle, tick } = storeWith(RESTORED);
  importRecords.mockRejectedValueOnce(new Error('full'));
  await tick();
  expect([early.needsRowsOf(BUILT_IN), early.problems().length]).toEqual([true, 1]);
  early.job.run();
  await settle();
  expect([early.needsRowsOf(BUILT_IN), early.problems().length]).toEqual([false, 0]);
});
