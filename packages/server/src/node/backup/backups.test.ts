import { plainKeyOf, type StoreId } from '@meridian/core/base/ids';
import { BACKUP_TARGETS_MAX } from '@meridian/core/protocol/calls/operations';
import { decodeResult, encodeResult } from '@meridian/core/protocol/wire';
import { expect, it, onTestFinished, vi } from 'vitest';
import type { SimulatedServer } from '../../../../../test/simulation/ports/simulated-database.ts';
import { BackupTargetError, type BackupWriter } from '../../ports/backup-target.ts';
import { REPAIRED_METADATA } from '../../ports/store.ts';
import { findRestorePointAt, hasAllSegments } from '../../restore/points/restore-point.ts';
import { onCluster, optionsOf, type TestCluster } from '../cluster.testing.ts';
import { manualClock, SILENT_LOG, stub } from '../store/context.testing.ts';
import { Backups } from './backups.ts';
import { listBackup } from './listing.ts';
import { decodeSegmentRows } from './segment.ts';
import { WriterWatch } from './writer-watch.ts';

it('resumes a copy that was cut off, and gets further with each attempt', { tags: 'ci' }, () =>
  onCluster({ us: 1 }, async (cluster) => {
    // The last keys have the first sequences.
    const keys = Array.from({ length: 60 }, (_none, at) => `key-${99 - at}`);
    for (const key of keys) await cluster.put('us-1', key, 'a value');
    const target = cluster.simulated.backups;
    const kinds: string[] = [];
    while (!kinds.includes('end')) {
      let left = 2;
      target.onWrite = async (name, _bytes, store) => {
        if (left-- <= 0) throw new Error('the target is full');
        if (name.startsWith('stores/')) kinds.push(name.slice(name.lastIndexOf('-') + 1));
        store();
      };
      await cluster.node('us-1').service.backups.start({ target: 'file:///backups' }, optionsOf());
      await cluster.settle();
      expect(kinds.length).toBeLessThan(20);
    }
    expect(kinds.join()).toMatch(/^(keys,){4,}end$/);
    const [point] = findRestorePointAt((await listBackup(target)).segments, Number.MAX_SAFE_INTEGER);
    expect(point && hasAllSegments(point)).toBe(true);
    expect(point?.segments).toHaveLength(kinds.length);
    const rows = point?.segments.flatMap(({ object }) => [
      ...decodeSegmentRows(target.objects.get(object.name) as Uint8Array),
    ]);
    expect(rows?.map(({ key }) => plainKeyOf(key))).toEqual(expect.arrayContaining(keys));
  }),
);

it('begins again if the target is emptied during a copy', () =>
  onCluster({ us: 1 }, async (cluster) => {
    for (let at = 0; at < 60; at++) await cluster.put('us-1', `key-${at}`, 'a value');
    const target = cluster.simulated.backups;
    let written = 0;
    target.onWrite = async (_name, _bytes, store) => {
      if (++written === 3) target.objects.clear();
      store();
    };
    await cluster.node('us-1').service.backups.start({ target: 'file:///backups' }, optionsOf());
    await cluster.settle();
    expect(written).toBeGreaterThan(3);
    expect(
      findRestorePointAt((await listBackup(target)).segments, Number.MAX_SAFE_INTEGER).map(hasAllSegments),
    ).toEqual([true]);
  }));

/** Writes these keys and takes a backup. Returns how many full copies the target has then. */
async function copiesAfter(cluster: TestCluster, node: string, keys: readonly string[]): Promise<number> {
  await cluster.settle();
  await Promise.all(keys.map((key) => cluster.put(node, key, 'a value')));
  const { backups } = cluster.node(node).service;
  await backups.start({ target: 'file:///backups' }, optionsOf());
  while ((await backups.status(optionsOf())).stores[0]?.state === 'running') await cluster.time.sleep(1);
  return new Set((await listBackup(cluster.simulated.backups)).segments.map(({ copy }) => copy)).size;
}

it('continues the copy that another node of its store has begun', () =>
  onCluster({ us: { sharing: 2 } }, async (cluster) => {
    await copiesAfter(cluster, 'us-1', ['early']);
    const { node } = (await cluster.node('us-1').service.backups.status(optionsOf())).stores[0]!;
    const { segments } = await listBackup(cluster.simulated.backups);
    cluster.crash(node);
    expect(await copiesAfter(cluster, node === 'us-1' ? 'us-2' : 'us-1', ['late'])).toBe(1);
    expect((await listBackup(cluster.simulated.backups)).segments).toHaveLength(segments.length + 1);
  }));

it('begins again if its database has gone back unnoticed', () =>
  onCluster(
    { us: 1 },
    async (cluster) => {
      const id = cluster.storeId('us-1');
      await copiesAfter(cluster, 'us-1', ['early']);
      expect(await copiesAfter(cluster, 'us-1', ['undone'])).toBe(1);
      cluster.crash('us-1');
      (cluster.member('us-1').disk as SimulatedServer).failOver();
      await cluster.start('us-1');
      expect([await copiesAfter(cluster, 'us-1', ['morning', 'evening']), cluster.storeId('us-1')]).toEqual([2, id]);
    },
    (cluster) => {
      cluster.member('us-1').disk = cluster.simulated.newServer();
    },
  ));

it('makes one new full copy of a store that has repaired wrong rows', () =>
  onCluster({ us: 1 }, async (cluster) => {
    const copiesAfterRestart = async () => {
      cluster.crash('us-1');
      await cluster.start('us-1');
      await cluster.put('us-1', 'key', 'a value');
      await cluster.node('us-1').service.backups.start({ target: 'file:///backups' }, optionsOf());
      await cluster.settle();
      return new Set((await listBackup(cluster.simulated.backups)).segments.map(({ copy }) => copy)).size;
    };
    expect([await copiesAfterRestart(), await copiesAfterRestart()]).toEqual([1, 1]);
    await cluster.member('us-1').process!.store.setMetadataEntry(REPAIRED_METADATA, '{}');
    expect([await copiesAfterRestart(), await copiesAfterRestart()]).toEqual([2, 2]);
  }));

it('a request does not fail with a copy that has found the target taken before the request took it over', () =>
  onCluster({ us: 1, eu: 1 }, async (cluster) => {
    const { simulated } = cluster;
    const backups = () => cluster.node('us-1').service.backups;
    const listing = Promise.withResolvers<void>();
    let isTakenOver = false;
    simulated.openBackupTarget = async (_place, { mayTakeOver = false }) => {
      isTakenOver ||= mayTakeOver;
      if (isTakenOver) return simulated.backups.open();
      await listing.promise;
      throw new BackupTargetError('INVALID', 'It has backups of another cluster.');
    };
    const states = async () => (await backups().status(optionsOf())).stores.map(({ state }) => state);
    simulated.backupSchedules = [{ name: 'main', everyMs: 3_600_000, keepMs: 86_400_000 }];
    for (const node of ['us-1', 'eu-1']) {
      cluster.crash(node);
      await cluster.start(node);
    }
    await cluster.settle();
    expect(await states()).toEqual(['running', 'running']);
    await backups().start({ target: 'main', takeOver: true }, optionsOf());
    listing.resolve();
    await cluster.settle();
    expect(await states()).toEqual(['done', 'done']);
  }));

it('tells the client why a place is rejected, and takes no place of another cluster unasked', async () => {
  const writers: BackupWriter[] = [];
  const store = { id: 'us.new', positions: { has: (id: string) => id === 'us.old' } };
  const lostKeys = { salvage: { formerIds: ['us.damaged'] } };
  const backups = new Backups(
    stub({ store, lostKeys, status: {}, clock: manualClock(0), peers: { all: () => [{ storeId: 'eu.a' }].values() } }),
    stub({}),
    {
      random: stub({}),
      openBackupTarget: async (_place, writer) => {
        writers.push(writer);
        throw new BackupTargetError('INVALID', 'It is taken.');
      },
    },
  );
  for (const more of [{}, { takeOver: true }])
    await expect(backups.start({ target: 'main', ...more }, optionsOf())).rejects.toMatchObject({
      code: 'INVALID_BODY',
      message: 'It is taken.',
    });
  expect(writers.map(({ mayTakeOver }) => mayTakeOver)).toEqual([false, true]);
  expect(
    (['us.new', 'us.old', 'us.damaged', 'eu.a', 'eu.foreign'] as StoreId[]).map(writers[0]!.isOfSameCluster),
  ).toEqual([true, true, true, true, false]);
});

it.each([
  [3_599_999, 0],
  [3_600_000, Number.MAX_SAFE_INTEGER],
])('a schedule without a copy for %i ms lets tombstones go up to %i', (nowMs, upTo) => {
  const backups = new Backups(
    stub({ clock: manualClock(0), clusterClock: manualClock(nowMs), store: { metadataEntry: () => undefined } }),
    stub({}),
    stub({ backupSchedules: [{ name: 'main' }] }),
  );
  expect(backups.copiedUpTo()).toBe(upTo);
});

it.each([
  ['for a status request', {}, 1],
  ['for no status request while its disk may have been replaced', { mayWrite: false }, 0],
  ['for no status request if another node makes the backups', { isTaskAssignedHere: false }, 0],
  ['for no status request while a requested backup runs', { hasEnded: false }, 0],
  ['for no request to start a backup', { target: 'other' }, 0],
  ['periodically while it knows of one', { isPeriodic: true, problem: 'a clone' }, 1],
  ['not periodically while it knows of none', { isPeriodic: true }, 0],
  [
    'not periodically while its disk may have been replaced',
    { isPeriodic: true, problem: 'a clone', mayWrite: false },
    0,
  ],
])('a node looks for second writers %s', async (_name, setup, checks) => {
  const usual = {
    mayWrite: true,
    isTaskAssignedHere: true,
    hasEnded: true,
    isPeriodic: false,
    target: null,
    problem: undefined,
  };
  const { mayWrite, isTaskAssignedHere, hasEnded, isPeriodic, target, problem } = { ...usual, ...setup };
  const recheck = vi.spyOn(WriterWatch.prototype, 'recheck').mockResolvedValue();
  vi.spyOn(WriterWatch.prototype, 'problem', 'get').mockReturnValue(problem);
  onTestFinished(() => void vi.restoreAllMocks());
  const clock = { ...manualClock(), timer: () => () => {} };
  const linkOwner = { isTaskAssignedHere: () => true };
  const backups = new Backups(
    stub({
      clock,
      clusterClock: clock,
      log: SILENT_LOG,
      status: { mayWrite },
      lostKeys: {},
      store: { metadataEntry: () => undefined },
      catalog: { all: () => [] },
    }),
    stub(linkOwner),
    stub({ openBackupTarget: () => (hasEnded ? Promise.reject(new Error('full')) : new Promise<never>(() => {})) }),
  );
  backups.onCall({ kind: 'backup', target: 'main', publicKey: null });
  await new Promise((resolve) => setImmediate(resolve));
  linkOwner.isTaskAssignedHere = () => isTaskAssignedHere;
  if (isPeriodic) backups.onStart();
  else await backups.calls.backup({ kind: 'backup', target, publicKey: null }, stub('us-2'), stub({}), stub({}));
  expect(recheck).toHaveBeenCalledTimes(checks);
});

it('a node with more running copies than a result has room for reports the latest to its peers', async () => {
  const clock = { ...manualClock(), timer: () => () => {} };
  const backups = new Backups(
    stub({
      clock,
      clusterClock: clock,
      log: SILENT_LOG,
      status: { mayWrite: true },
      lostKeys: {},
      store: { metadataEntry: () => undefined },
      catalog: { all: () => [] },
    }),
    stub({ isTaskAssignedHere: () => true }),
    stub({ openBackupTarget: () => new Promise<never>(() => {}) }),
  );
  for (let at = 0; at < BACKUP_TARGETS_MAX; at++) backups.onCall({ kind: 'backup', target: `${at}`, publicKey: null });
  const call = { kind: 'backup', target: 'last', publicKey: null } as const;
  const result = await backups.calls.backup(call, stub('us-2'), stub({}), stub({}));
  expect(decodeResult('backup', encodeResult('backup', result)).at(-1)).toMatchObject({
    target: 'last',
    state: 'running',
  });
});
