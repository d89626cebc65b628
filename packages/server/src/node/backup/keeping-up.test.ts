// @module-tag ci

import { parseSegmentName } from '@meridian/core/protocol/backup-names';
import { describe, expect, it } from 'vitest';
import { BackupTargetError } from '../../ports/backup-target.ts';
import { onCluster, optionsOf, type TestCluster } from '../cluster.testing.ts';

const HOUR_MS = 3_600_000;

const every =
  (everyMs: number, engine = 'embedded') =>
  (cluster: TestCluster) => {
    if (engine === 'shared') cluster.member('us-1').disk = cluster.simulated.newServer();
    cluster.simulated.backupSchedules = [{ name: 'main', everyMs, keepMs: 1_000 * HOUR_MS }];
  };
const segmentsIn = ({ simulated }: TestCluster) =>
  [...simulated.backups.objects.keys()].flatMap((name) => parseSegmentName(name) ?? []);
const metricsOf = (cluster: TestCluster) => cluster.node('us-1').metrics();

function slowTarget({ simulated, time }: TestCluster, ms: number): void {
  simulated.backups.onWrite = (_name, _bytes, keep) => time.sleep(ms).then(keep);
}

/** Lets the store give a backup 30 rows a second. */
function slowReads(cluster: TestCluster): void {
  const { store } = cluster.member('us-1').process!;
  const changes = store.changes.bind(store);
  store.changes = async (after, limits) => {
    const page = await changes(after, limits);
    await cluster.time.sleep(33 * page.rows.length);
    return page;
  };
}

/** Writes new keys, one at a time. Returns the longest time that a write took, and the highest age of the backup. */
async function writeFor(cluster: TestCluster, seconds: number, pauseMs = 25) {
  const { time } = cluster;
  const worst = { writeMs: 0, ageSeconds: 0 };
  for (const endMs = time.nowMs + 1_000 * seconds; time.nowMs < endMs; await time.sleep(pauseMs)) {
    const beganMs = time.nowMs;
    await cluster.put('us-1', `key${beganMs}`, 'a value');
    worst.writeMs = Math.max(worst.writeMs, time.nowMs - beganMs);
    worst.ageSeconds = Math.max(worst.ageSeconds, metricsOf(cluster).backups[0]?.ageSeconds ?? 0);
  }
  return worst;
}

describe.each(['embedded', 'shared'])('the backup of a store that is %s', (engine) => {
  it('keeps up with a writer that is faster than it can read', () =>
    onCluster(
      { us: 1 },
      async (cluster) => {
        slowReads(cluster);
        const { ageSeconds, writeMs } = await writeFor(cluster, 15);
        expect(ageSeconds).toBeLessThanOrEqual(6);
        expect(writeMs).toBeLessThan(1_100);
      },
      every(2_000, engine),
    ));

  it.each<[string, (cluster: TestCluster) => void]>([
    ['is slow', (cluster) => slowTarget(cluster, 2_000)],
    ['hangs', (cluster) => slowTarget(cluster, HOUR_MS)],
    ['fails', failingTarget],
  ])('delays no writer while its target %s', (_how, harm) =>
    onCluster(
      { us: 1 },
      async (cluster) => {
        slowReads(cluster);
        harm(cluster);
        await writeFor(cluster, 4);
        expect((await writeFor(cluster, 4)).writeMs).toBeLessThan(40);
      },
      every(1_000, engine),
    ),
  );
});

function failingTarget({ simulated }: TestCluster): void {
  simulated.backups.onWrite = () => Promise.reject(new BackupTargetError('FULL', 'It is full.'));
}

describe('a missed copy', () => {
  it.each<[string, number, (cluster: TestCluster) => void]>([
    ['hangs', 10, (cluster) => slowTarget(cluster, 200_000)],
    ['hangs', 120, (cluster) => slowTarget(cluster, 200_000)],
    ['fails', 120, failingTarget],
    ['is too slow', 10, (cluster) => slowTarget(cluster, 25_000)],
  ])('is reported within a minute if the target %s, with a copy every %i s', (_how, seconds, harm) =>
    onCluster(
      { us: 1 },
      async (cluster) => {
        const told = async () => [
          metricsOf(cluster).lateBackups,
          (await cluster.node('us-1').service.status.health()).problems,
          metricsOf(cluster)
            .jobs()
            .flatMap(({ name, isBehind }) => (isBehind ? name : [])),
        ];
        harm(cluster);
        await writeFor(cluster, 2);
        await cluster.time.sleep(1_000 * (seconds + 55));
        expect(await told()).toEqual([['main'], [expect.stringContaining('the backup main')], ['backup:main']]);
        slowTarget(cluster, 1);
        await cluster.time.sleep(150_000);
        expect(await told()).toEqual([[], [], []]);
      },
      every(1_000 * seconds),
    ),
  );

  it('is not one that takes long but gets on, if copies are rare', () =>
    onCluster(
      { us: 1 },
      async (cluster) => {
        slowTarget(cluster, 25_000);
        await writeFor(cluster, 2);
        await cluster.time.sleep(190_000);
        expect(metricsOf(cluster)).toMatchObject({
          lateBackups: [],
          backups: [{ ageSeconds: expect.closeTo(200, -1) }],
        });
      },
      every(120_000),
    ));
});

it('a failure is reported during each retry, until the target takes something', () =>
  onCluster(
    { us: 1 },
    async (cluster) => {
      const { status, backups } = cluster.node('us-1').service;
      const { simulated, time } = cluster;
      simulated.backups.onWrite = () => time.sleep(2_000).then(() => Promise.reject(new Error('It is full.')));
      await writeFor(cluster, 5);
      for (let looks = 0; looks < 12; looks++) {
        await time.sleep(500);
        expect((await status.health()).problems).toEqual([expect.stringContaining('It is full.')]);
      }
      slowTarget(cluster, 2_000);
      await time.sleep(7_000);
      expect((await backups.status(optionsOf())).stores).toMatchObject([{ state: 'running', problem: null }]);
    },
    every(1_000),
  ));

it('a long first copy is late but leaves the node healthy, and a requested backup waits until it is late no more', () =>
  onCluster({ us: 1 }, async (cluster) => {
    await writeFor(cluster, 2);
    slowTarget(cluster, 20_000);
    every(10_000)(cluster);
    cluster.crash('us-1');
    await cluster.start('us-1');
    await cluster.time.sleep(50_000);
    const { status, backups } = cluster.node('us-1').service;
    expect(await status.health()).toMatchObject({ status: 'ok', problems: [expect.stringContaining('a full copy')] });
    await backups.start({ target: 'main' }, optionsOf());
    while ((await backups.status(optionsOf())).stores[0]?.state === 'running') await cluster.time.sleep(250);
    expect(await status.health()).toMatchObject({ status: 'ok', problems: [] });
  }));

it('restore points keep coming during the weekly full copy, also over a restart', () =>
  onCluster(
    { us: 1 },
    async (cluster) => {
      await writeFor(cluster, 8);
      slowTarget(cluster, 500);
      cluster.simulated.jumpClock(cluster.member('us-1'), 160 * HOUR_MS);
      await cluster.time.sleep(3_000);
      cluster.crash('us-1');
      await cluster.start('us-1');
      // A new process first uploads its entries of the writer log.
      expect((await writeFor(cluster, 5, 500)).ageSeconds).toBeLessThanOrEqual(4);
      expect((await writeFor(cluster, 25, 500)).ageSeconds).toBeLessThanOrEqual(3);
      const copies = [...new Set(segmentsIn(cluster).map(({ copy }) => copy))];
      expect(copies).toHaveLength(2);
      expect(segmentsIn(cluster).slice(-3)).toMatchObject(Array(3).fill({ copy: copies[1], isEnd: true }));
    },
    every(1_000),
  ));

it('an interrupted backup by hand keeps the deletions that it needs, so that it can be resumed', () =>
  onCluster({ us: 1 }, async (cluster) => {
    const start = () => cluster.node('us-1').service.backups.start({ target: 'file:///backups' }, optionsOf());
    await cluster.put('us-1', 'deleted', 'a value');
    await writeFor(cluster, 3);
    slowTarget(cluster, 500);
    await start();
    await cluster.time.sleep(1_200);
    cluster.crash('us-1');
    await cluster.start('us-1');
    await cluster.node('us-1').service.keyValues.delete('default', 'deleted', undefined, optionsOf());
    await cluster.time.sleep(30_000);
    await start();
    await cluster.time.sleep(30_000);
    expect([new Set(segmentsIn(cluster).map(({ copy }) => copy)).size, metricsOf(cluster).removal.removed]).toEqual([
      1, 1,
    ]);
  }));
