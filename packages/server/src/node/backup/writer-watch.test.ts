import { NO_SEQUENCE } from '@meridian/core/base/ids';
import { expect, it, vi } from 'vitest';
import { SeededRandom } from '../../../../../test/simulation/ports/seeded-random.ts';
import { SimulatedTarget } from '../../../../../test/simulation/ports/simulated-target.ts';
import { BackupTargetError } from '../../ports/backup-target.ts';
import { StoreFailedError, StoreFullError } from '../../ports/store.ts';
import { recordedLog } from '../recorded-log.testing.ts';
import { manualClock, SILENT_LOG, stub } from '../store/context.testing.ts';
import { onStore } from '../store/store.testing.ts';
import { type CopyEnd, WriterLog } from './writer-log.ts';
import { WriterWatch } from './writer-watch.ts';

it('continues from an entry that reached the target although its write failed, under a new id', () =>
  onStore(async ({ store, clock, time }) => {
    const self = { store: 'us-1' };
    const watch = new WriterWatch(
      stub({ store, clock, clusterClock: clock, self, log: SILENT_LOG }),
      new SeededRandom(1),
      'nightly',
    );
    const target = new SimulatedTarget();
    const write = target.write.bind(target);
    vi.spyOn(target, 'write').mockImplementationOnce(async (name, bytes) => {
      await write(name, bytes);
      throw new BackupTargetError('UNREACHABLE', 'The response was lost.');
    });
    const after = { store: store.id, copy: 1, upTo: NO_SEQUENCE, atMs: 0 };
    await watch.check(target);
    await expect(watch.ensureLogEntry(target, after)).rejects.toBeInstanceOf(BackupTargetError);
    await time.sleep(1_000);
    await watch.check(target);
    await watch.ensureLogEntry(target, after);

    const log = await WriterLog.read(target);
    expect(log.entries).toHaveLength(2);
    expect([...log.ancestryOf(log.entries.at(-1)?.id)]).toEqual(log.entries.toReversed());
  }));

const endOf = (copy: number, upTo = 0) => stub<CopyEnd>({ store: 'us.1', copy, upTo, atMs: 0 });

/** A writer that has checked its target at the time 100. Its entries get the ids own1, own2 and so on. */
async function writer({ isShared = false } = {}) {
  const target = new SimulatedTarget();
  const [metadata, clock, log] = [new Map<string, string>(), manualClock(100), recordedLog()];
  const metadataEntry = (name: string) => metadata.get(name);
  const updateFirst = vi.fn().mockImplementation(async (plan) => {
    for (const [name, value] of plan({ metadataEntry }).metadataEntries) metadata.set(name, value);
  });
  const refresh = vi.fn(async () => {});
  const store = { id: 'us.1', metadataEntry, queue: { updateFirst }, ...(isShared && { shared: { refresh } }) };
  let count = 0;
  const context = { store, clock, clusterClock: clock, self: { store: 'us' }, log };
  const watch = new WriterWatch(stub(context), stub({ id: () => `own${++count}` }), 'nightly');
  await watch.check(target);
  /** Adds an object of another process, and checks the target. By default, it is an entry for copy 1. */
  const see = (name = '100-clone-0-0-1-0-0') => {
    target.objects.set(`writers/us.1/${name}`, new Uint8Array());
    return watch.check(target);
  };
  const entries = async () => (await WriterLog.read(target)).entries;
  return { watch, target, store, metadata, log, refresh, updateFirst, see, entries };
}

it('reports a clone once, and avoids its copy even after it is excluded', async () => {
  const { watch, target, log, see, entries } = await writer();
  await see();
  expect(watch.problem).toContain('meridian backup exclude nightly us@clone');
  await watch.check(target);
  expect(await entries()).toHaveLength(2);
  await see('excluded-1-clone-own1');
  expect([watch.problem, watch.wasUsedByRival(endOf(1)), watch.wasUsedByRival(endOf(2))]).toEqual([
    undefined,
    true,
    false,
  ]);
  expect(log.lines).toMatchObject([{ event: 'backup.second_writer' }]);
});

it.each([
  ['a late upload of a former process', '99-late-0-0-1-0-0'],
  ['the report of a conflict', '100-report-0-gone-1-0-0'],
])('does not take %s for a clone', async (_name, name) => {
  const { watch, see } = await writer();
  await see(name);
  expect([watch.problem, watch.wasUsedByRival(endOf(1))]).toEqual([undefined, false]);
});

it('does not take another node of its store for a clone', async () => {
  const { watch, metadata, refresh, see } = await writer({ isShared: true });
  refresh.mockImplementation(async () => void metadata.set('backup-writers', '[["nightly","twin"]]'));
  await see('100-twin-0-0-1-0-0');
  expect([watch.problem, watch.wasUsedByRival(endOf(1))]).toEqual([undefined, false]);
});

it.each([
  [true, 'us.2', false],
  [true, 'us.1', true],
  [false, 'us.2', true],
])('trusts unknown entries only after a database took a new id: shared %s, %s', async (isShared, id, isReported) => {
  const { watch, store, see } = await writer({ isShared });
  store.id = id;
  await see();
  expect(watch.problem !== undefined).toBe(isReported);
});

it('adds one entry per copy, and reports how far it had got in the copy that a clone took', async () => {
  const { watch, target, see, entries } = await writer();
  for (const copy of [1, 1, 2]) await watch.ensureLogEntry(target, endOf(copy));
  for (const end of [endOf(1, 7), endOf(3)]) watch.onSegment(end);
  await watch.ensureLogEntry(target, endOf(3));
  await see();
  const own = (await entries()).filter(({ id }) => id !== 'clone');
  expect(own.map(({ continuesFrom }) => continuesFrom)).toEqual([endOf(1), endOf(2), endOf(3), endOf(1, 7)]);
});

it.each([
  [new BackupTargetError('UNREACHABLE', 'timeout'), true],
  [new Error('unexpected'), true],
  [new BackupTargetError('NOT_FOUND', 'deleted'), false],
])('stops reporting a clone only if the target is unusable: %s', async (error, isReported) => {
  const { watch, target, see } = await writer();
  await see();
  vi.spyOn(target, 'list').mockImplementation(() => {
    throw error;
  });
  await watch.recheck();
  expect(watch.problem !== undefined).toBe(isReported);
});

it.each(['list', 'write'])('warns while it may not %s the log, and adds its entry later', async (operation) => {
  const { watch, target, entries } = await writer();
  target.denied = { [operation]: 'writers/' };
  await watch.check(target);
  await watch.ensureLogEntry(target, endOf(1));
  await watch.check(target);
  expect([watch.warning, target.objects.size]).toEqual([
    expect.stringContaining(`permission to ${operation} objects under writers/`),
    0,
  ]);
  target.denied = {};
  await watch.check(target);
  await watch.ensureLogEntry(target, endOf(1));
  expect([watch.warning, await entries()]).toMatchObject([undefined, [{ id: 'own1' }]]);
});

it.each([StoreFullError, StoreFailedError])(
  'avoids the copy of a clone, and reports it later, after a %o',
  async ({ prototype }) => {
    const { watch, target, updateFirst, see } = await writer();
    updateFirst.mockRejectedValueOnce(Object.create(prototype));
    await see();
    expect([watch.wasUsedByRival(endOf(1)), target.objects.size]).toEqual([true, 1]);
    await watch.check(target);
    expect(watch.problem).toContain('us@clone');
  },
);

it('does not hide an unexpected error of the store', async () => {
  const { watch, target, updateFirst } = await writer();
  updateFirst.mockRejectedValueOnce(new Error('unexpected'));
  await expect(watch.ensureLogEntry(target, endOf(1))).rejects.toThrow('unexpected');
});
