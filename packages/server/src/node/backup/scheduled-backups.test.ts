// @module-tag ci

import { tmpdir } from 'node:os';
import { parseSegmentName } from '@meridian/core/protocol/backup-names';
import { describe, expect, it } from 'vitest';
import { type BackupSchedule, BackupTargetError } from '../../ports/backup-target.ts';
import type { Observer } from '../../restore/contract/dependencies.ts';
import { verifyBackup } from '../../restore/manage/verify-backup.ts';
import { readSegments } from '../../restore/points/read-segments.ts';
import { readBackup } from '../../restore/read/read-backup.ts';
import { onCluster, optionsOf, type TestCluster, THREE_REGIONS } from '../cluster.testing.ts';
import type { Health } from '../service/status.ts';
import { listBackup } from './listing.ts';

const PERIODS = { shortMs: 5_000, longMs: 20_000 };
const SILENT: Observer = { warn: async () => {}, progress: () => ({ update: () => {}, stop: () => {} }) };
const FAR_FUTURE_MS = 4e12;

const schedule =
  (given: Partial<BackupSchedule> = {}) =>
  (cluster: TestCluster) => {
    cluster.simulated.backupSchedules = [{ name: 'main', everyMs: 1_000, keepMs: 3_600_000, ...given }];
    cluster.simulated.packPeriods = PERIODS;
  };
const namesIn = (cluster: TestCluster) => [...cluster.simulated.backups.objects.keys()].sort();
const copiesIn = (cluster: TestCluster) =>
  new Set(namesIn(cluster).flatMap((name) => parseSegmentName(name)?.copy ?? []));
const healthOf = (cluster: TestCluster) => cluster.node('us-1').metrics().backups[0];
const sleep = (cluster: TestCluster, ms: number) => cluster.simulated.time.sleep(ms);

async function allOf<Item>(items: AsyncIterable<Item>): Promise<Item[]> {
  const all: Item[] = [];
  for await (const item of items) all.push(item);
  return all;
}

async function writeFor(cluster: TestCluster, seconds: number, prefix = 'key'): Promise<void> {
  for (let at = 0; at < seconds; at++) {
    await cluster.put('us-1', `${prefix}${at}`, 'a value');
    await sleep(cluster, 1_100);
  }
}

async function restart(cluster: TestCluster): Promise<void> {
  cluster.crash('us-1');
  await cluster.start('us-1');
  await sleep(cluster, 2_000);
}

it('encrypts a one-off backup with the key of the cluster, in a new copy if the location began without it', () =>
  onCluster({ us: 1 }, async (cluster) => {
    const backUp = async (target: string) => {
      await cluster.node('us-1').service.backups.start({ target }, optionsOf());
      await sleep(cluster, 2_000);
    };
    await writeFor(cluster, 1);
    await backUp('file:///once');
    const [plainCopy] = copiesIn(cluster);
    // All targets of a simulated cluster are one location, so the scheduled one must never open.
    const { simulated } = cluster;
    const keys: (string | undefined)[] = [];
    simulated.openBackupTarget = async ({ target, publicKey }) => {
      if (target === 'main') throw new BackupTargetError('INVALID', 'The target is not available.');
      keys.push(publicKey);
      return simulated.backups.open();
    };
    schedule({ publicKey: 'age1main' })(cluster);
    await restart(cluster);
    await backUp('file:///once');
    expect(new Set(keys)).toEqual(new Set(['age1main']));
    expect([...copiesIn(cluster)]).toEqual([plainCopy, expect.any(Number)]);
  }));

/** Runs a story on virtual time, and returns its target, which is then read with a real directory. */
async function targetAfter(regions: typeof THREE_REGIONS, story: (cluster: TestCluster) => Promise<void>, given = {}) {
  let target!: TestCluster['simulated']['backups'];
  const run = (cluster: TestCluster) => {
    target = cluster.simulated.backups;
    return story(cluster);
  };
  await onCluster(regions, run, schedule(given));
  return target;
}

async function keysIn(backup: TestCluster['simulated']['backups'], more = {}, name = 'default'): Promise<string[]> {
  const { rows, checkNamespace } = await readBackup(
    { backup, nowMs: FAR_FUTURE_MS, scratchDirectory: tmpdir(), ...more },
    () => true,
    SILENT,
  );
  try {
    const namespace = (await rows.namespaces()).find((one) => one.name === name)!;
    await checkNamespace(namespace);
    return (await allOf(rows.keys(namespace))).map(({ key }) => key);
  } finally {
    await rows.close();
  }
}

describe('a scheduled backup', () => {
  it('reports a namespace that no target gets', () =>
    onCluster(
      { us: 1, eu: 1 },
      async (cluster) => {
        const problems = async () => (await cluster.node('us-1').service.status.health()).problems;
        await sleep(cluster, 3_000);
        expect(await problems()).toEqual([]);
        await cluster.node('us-1').service.namespaces.put('private', { placement: { eu: 1 } }, optionsOf());
        expect(await problems()).toEqual([expect.stringContaining('no backup includes private')]);
        expect(cluster.node('us-1').metrics().namespacesWithoutBackup).toEqual(['private']);
      },
      schedule({ region: 'us' }),
    ));

  it('is made at the start, however long its pause is, and its age comes from the target', () =>
    onCluster(
      { us: 1 },
      async (cluster) => {
        await sleep(cluster, 120_000);
        expect(copiesIn(cluster).size).toBe(1);
        cluster.simulated.backups.onWrite = () => Promise.reject(new BackupTargetError('FULL', 'It is full.'));
        await restart(cluster);
        expect(healthOf(cluster)).toMatchObject({ problem: 'It is full.', ageSeconds: expect.closeTo(125, -1.5) });
      },
      schedule({ everyMs: 86_400_000 }),
    ));

  it('gets the last writes of a node that is stopped', async () => {
    const story = async (cluster: TestCluster) => {
      await sleep(cluster, 3_000);
      await cluster.put('us-1', 'last', 'a value');
      await cluster.node('us-1').stop();
    };
    expect(await keysIn(await targetAfter({ us: 1 }, story, { everyMs: 86_400_000 }))).toEqual(['last']);
  });

  it('asks the target once a minute while the store is idle', () =>
    onCluster(
      { us: 1 },
      async (cluster) => {
        await sleep(cluster, 5_000);
        let asked = 0;
        cluster.simulated.backups.has = async () => ++asked > 0;
        await sleep(cluster, 130_000);
        expect([asked, healthOf(cluster)?.ageSeconds]).toEqual([2, expect.closeTo(0.5, -0.3)]);
      },
      (cluster) => {
        schedule()(cluster);
        cluster.simulated.packPeriods = undefined;
      },
    ));

  it.each<[string, (cluster: TestCluster) => unknown]>([
    ['an object is lost', (cluster) => cluster.simulated.backups.objects.delete(namesIn(cluster)[0]!)],
    [
      'verify has found corruption',
      async (cluster) => {
        const { backups } = cluster.simulated;
        backups.corrupt.add(namesIn(cluster).findLast(parseSegmentName)!);
        expect((await verifyBackup(backups, SILENT)).corruptCopies).toMatchObject([
          { store: 'us-1', isReported: true },
        ]);
      },
    ],
    [
      'its public key is another',
      (cluster) => {
        schedule({ publicKey: 'age1new' })(cluster);
        return restart(cluster);
      },
    ],
  ])('begins a new copy, once, if %s', (_name, harm) =>
    onCluster(
      { us: 1 },
      async (cluster) => {
        await writeFor(cluster, 3);
        await restart(cluster);
        expect(copiesIn(cluster).size).toBe(1);
        await harm(cluster);
        await writeFor(cluster, 15);
        expect(copiesIn(cluster).size).toBe(2);
      },
      schedule(),
    ),
  );

  it.each<[string, (cluster: TestCluster) => unknown]>([
    ['its beginning is gone', (cluster) => cluster.simulated.backups.objects.delete(namesIn(cluster)[0]!)],
    [
      'verify has found corruption',
      (cluster) => {
        cluster.simulated.backups.corrupt.add(namesIn(cluster)[0]!);
        return verifyBackup(cluster.simulated.backups, SILENT);
      },
    ],
  ])('stops counting on a copy within a minute if %s', (_name, harm) =>
    onCluster(
      { us: 1 },
      async (cluster) => {
        await writeFor(cluster, 3);
        await harm(cluster);
        const begun = Promise.withResolvers<void>();
        cluster.simulated.backups.onWrite = (_object, _bytes, store) => begun.promise.then(store);
        await sleep(cluster, 65_000);
        expect(healthOf(cluster)?.ageSeconds).toBeNull();
        begun.resolve();
        await sleep(cluster, 2_000);
        expect([copiesIn(cluster).size, healthOf(cluster)?.ageSeconds]).toEqual([2, expect.any(Number)]);
      },
      (cluster) => {
        schedule()(cluster);
        cluster.simulated.packPeriods = undefined;
      },
    ),
  );

  it('removes old objects from a full target, and then goes on', () =>
    onCluster(
      { us: 1 },
      async (cluster) => {
        const { backups } = cluster.simulated;
        schedule({ publicKey: 'age1new' })(cluster);
        await restart(cluster);
        const { size } = backups.objects;
        backups.onWrite = async (_name, _bytes, store) => {
          if (backups.objects.size >= size) throw new BackupTargetError('FULL', 'It is full.');
          store();
        };
        schedule({ publicKey: 'age1new', keepMs: 1, everyMs: 5_000 })(cluster);
        await restart(cluster);
        await sleep(cluster, 5_000);
        expect([copiesIn(cluster).size, healthOf(cluster)?.problem]).toEqual([1, null]);
      },
      schedule(),
    ));

  it('says so if a node does not see the files of the others', () =>
    onCluster(
      { us: 1, eu: 1 },
      async (cluster) => {
        const problems = async () => ((await cluster.node('us-1').service.status.health()) as Health).problems;
        await sleep(cluster, 15_000);
        expect(await problems()).toEqual([]);
        const { backups } = cluster.simulated;
        backups.onWrite = async (name, _bytes, store) => (name.includes('/eu-1.') ? undefined : store());
        for (const name of namesIn(cluster)) if (name.includes('/eu-1.')) backups.objects.delete(name);
        await sleep(cluster, 15_000);
        expect(await problems()).toEqual([expect.stringContaining('no files of eu-1')]);
      },
      schedule(),
    ));
});

describe('packs', () => {
  it('leave few objects, and every moment', async () => {
    const target = await targetAfter({ us: 1 }, (cluster) => writeFor(cluster, 60));
    const { segments, packed } = await listBackup(target);
    expect([segments.length < 20, packed]).toEqual([true, []]);
    const { pack } = segments.findLast((one) => (one.pack?.segments ?? 0) > 10)!;
    const counts = [];
    for (const laterMs of [0, 3_300]) counts.push((await keysIn(target, { atMs: pack!.fromMs + laterMs })).length);
    expect(counts[1]! - counts[0]!).toBeOneOf([2, 3, 4]);
    expect(await keysIn(target)).toHaveLength(60);
  });

  it('stay apart if one of them is corrupt, so that the others can still be read', () =>
    onCluster(
      { us: 1 },
      async (cluster) => {
        const { backups } = cluster.simulated;
        await sleep(cluster, PERIODS.longMs - (cluster.simulated.time.nowMs % PERIODS.longMs));
        await writeFor(cluster, 14);
        const pack = namesIn(cluster).findLast((name) => name.endsWith('.tar'))!;
        backups.objects.set(pack, backups.objects.get(pack)!.subarray(0, -1_500));
        await writeFor(cluster, 20);
        const read = await allOf(readSegments(backups, (await listBackup(backups)).segments));
        expect(read.filter(({ rows }) => !rows).map(({ segment }) => segment.object.name)).toEqual([pack]);
      },
      schedule(),
    ));

  it('are found by a reader that has listed their segments', () =>
    onCluster(
      { us: 1 },
      async (cluster) => {
        const { backups } = cluster.simulated;
        await writeFor(cluster, 10);
        const { segments } = await listBackup(backups);
        const rowsIn = async () => (await allOf(readSegments(backups, segments))).map(({ rows }) => rows?.length);
        const before = await rowsIn();
        await writeFor(cluster, 30);
        expect(segments.filter(({ object }) => !backups.objects.has(object.name)).length).toBeGreaterThan(2);
        expect(await rowsIn()).toEqual(before);
      },
      schedule(),
    ));

  it('are made while nothing may be removed, which fails no copy, and what they hold goes later', () =>
    onCluster(
      { us: 1 },
      async (cluster) => {
        const { backups } = cluster.simulated;
        const remove = backups.remove.bind(backups);
        backups.remove = () => Promise.reject(new BackupTargetError('DENIED', 'It refuses.'));
        await writeFor(cluster, 30);
        expect(healthOf(cluster)?.problem).toBeNull();
        expect((await listBackup(backups)).packed.length).toBeGreaterThan(15);
        backups.remove = remove;
        await sleep(cluster, 10_000);
        expect((await listBackup(backups)).packed).toEqual([]);
      },
      schedule(),
    ));
});

describe('a restore', () => {
  it('needs one whole replica of each key', async () => {
    const target = await targetAfter(THREE_REGIONS, (cluster) =>
      writeFor(cluster, 3).then(() => sleep(cluster, 2_000)),
    );
    const lose = (store: string) =>
      target.objects.delete([...target.objects.keys()].sort().find((name) => name.includes(store))!);
    for (const store of ['/us-1.', '/eu-1.']) lose(store);
    expect(await keysIn(target)).toHaveLength(3);
    await expect(keysIn(target, { withoutStores: ['ap-1'] })).rejects.toMatchObject({
      rejection: { kind: 'keys-missing' },
    });
  });

  it('rejects a namespace that the target never got', async () => {
    const story = async (cluster: TestCluster) => {
      await cluster.node('us-1').service.namespaces.put('private', { placement: { eu: 1 } }, optionsOf());
      await sleep(cluster, 3_000);
    };
    const target = await targetAfter({ us: 1, eu: 1 }, story, { region: 'us' });
    await expect(keysIn(target, {}, 'private')).rejects.toMatchObject({ rejection: { kind: 'never-held' } });
  });

  it('leaves out a retired store, which has not received a deletion', async () => {
    const target = await targetAfter(THREE_REGIONS, async (cluster) => {
      await cluster.put('ap-1', 'only-here', 'a value');
      await sleep(cluster, 3_000);
      cluster.crash('ap-1');
      await sleep(cluster, 20_000);
      await cluster.node('us-1').service.layout.retire('ap-1', optionsOf());
      await sleep(cluster, 3_000);
    });
    const warned: string[] = [];
    const observer = { ...SILENT, warn: async ({ kind }: { kind: string }) => void warned.push(kind) };
    for (const withRetired of [true, false]) {
      const source = { backup: target, nowMs: FAR_FUTURE_MS, scratchDirectory: tmpdir(), withRetired };
      await (await readBackup(source, () => true, observer)).rows.close();
    }
    expect(warned).toEqual(['store-retired']);
  });
});

it.each([false, true])('replaces a copy that verify has found corrupt, on request (while copying: %s)', (isRunning) =>
  onCluster(
    { us: 1 },
    async (cluster) => {
      const { backups } = cluster.simulated;
      await writeFor(cluster, 3);
      backups.corrupt.add(namesIn(cluster).find(parseSegmentName)!);
      await verifyBackup(backups, SILENT);
      const held = Promise.withResolvers<void>();
      if (isRunning) backups.onWrite = (_object, _bytes, store) => held.promise.then(store);
      await writeFor(cluster, 1, 'more');
      await cluster.node('us-1').service.backups.start({ target: 'main' }, optionsOf());
      held.resolve();
      await sleep(cluster, 5_000);
      expect(copiesIn(cluster).size).toBe(2);
    },
    (cluster) => {
      schedule()(cluster);
      cluster.simulated.packPeriods = undefined;
    },
  ),
);
