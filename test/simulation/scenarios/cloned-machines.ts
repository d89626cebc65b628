// A clone writes to the backup of its original. Disks that were moved or rolled back look much the same, and must raise no alarm.

import { deepStrictEqual, match, ok } from 'node:assert';
import { groupByChain, listBackup } from '@meridian/server/node/backup/listing';
import { WriterLog } from '@meridian/server/node/backup/writer-log';
import { excludeWriters } from '@meridian/server/restore/manage/exclude-writers';
import { verifyBackup } from '@meridian/server/restore/manage/verify-backup';
import { ask, restoredBy } from '../backups/advised-operator.ts';
import { Machines, type Setup } from '../backups/machines.ts';
import { inVirtualTime, SILENT, wallMsOf } from '../backups/simulated-restore.ts';

const EMBEDDED: Setup = { regions: [['us-east', 1]], isContinuous: true };
const SHARED: Setup = { regions: [['us-east', 2, 'shared']], isContinuous: true };
const SEVERAL: Setup = {
  regions: [
    ['us-east', 1],
    ['eu-central', 1],
  ],
  isContinuous: true,
};
const SETUPS = [EMBEDDED, SHARED, SEVERAL].flatMap((setup) => [setup, { ...setup, isContinuous: false }]);

async function withProduction(setups: readonly Setup[], play: (production: Machines) => Promise<void>): Promise<void> {
  for (const setup of setups) {
    const production = new Machines(setup);
    await production.start();
    await production.save('order', 'real');
    await play(production);
  }
}

async function ensureRejected(machines: Machines): Promise<void> {
  const { plan, error = 'it succeeds' } = await ask(machines.restore());
  await plan?.rows.close();
  match(error, /Two machines/);
}

async function advisedFlags(machines: Machines) {
  const problems = await machines.problems();
  ok(
    problems.length > 0 && problems.every((problem) => problem.includes('second machine')),
    `the status has [${problems.join()}]`,
  );
  return { withoutStores: problems.join().match(/[\w-]+@\w+/g) ?? [] };
}

/** The law: a restore picks no writer by itself, and the flags in a cluster's status give exactly that cluster's data. */
async function ensureSeparate(machines: Machines, values: Record<string, string>): Promise<void> {
  await ensureRejected(machines);
  deepStrictEqual((await restoredBy(machines.restore(await advisedFlags(machines)))).values, values);
}

async function ensureOneWriter(machines: Machines, values: Record<string, string>): Promise<void> {
  deepStrictEqual(await machines.problems(), []);
  deepStrictEqual((await restoredBy(machines.restore())).values, values);
  deepStrictEqual(await machines.problems(), []);
}

/** Runs the commands that the status prints. */
async function excludeAsAdvised(machines: Machines): Promise<void> {
  for (const problem of await machines.problems()) {
    const [, writers = ''] = /run: meridian backup exclude main (.+)$/.exec(problem) ?? [];
    await inVirtualTime(machines.cluster, excludeWriters(machines.cluster.backups, writers.split(' ')));
  }
  await machines.wait(6_000);
}

/** The full copies beyond the first of each store id. A restart may give a store a new id. */
async function extraCopiesIn({ cluster }: Machines): Promise<number> {
  const { segments } = await listBackup(cluster.backups);
  return groupByChain(segments).length - new Set(segments.map(({ store }) => store)).size;
}

/** The clone continues the very copy of its original. */
export function cloneOfIdleMachine(): Promise<void> {
  return withProduction(SETUPS, async (production) => {
    const [clone, atMs] = [production.clone(), wallMsOf(production.cluster) - 1];
    await clone.start();
    await clone.save('order', 'test');
    await ensureSeparate(production, { order: 'real' });
    await production.save('later', 'real');
    await clone.save('other', 'test');
    await ensureSeparate(production, { order: 'real', later: 'real' });
    await ensureSeparate(clone, { order: 'test', other: 'test' });
    deepStrictEqual((await restoredBy(production.restore({ atMs }))).values, { order: 'real' });
  });
}

/** The clone looks like a rollback, except that its original still runs. That needs no new full copy, not even after a restart. */
export function cloneFromOlderSnapshot(): Promise<void> {
  return withProduction(SETUPS, async (production) => {
    const clone = production.clone();
    await production.save('visit', 'real');
    await clone.start();
    await clone.save('order', 'test');
    const copies = await extraCopiesIn(production);
    await production.save('later', 'real');
    await ensureSeparate(clone, { order: 'test' });
    clone.stop();
    await ensureSeparate(production, { order: 'real', visit: 'real', later: 'real' });
    const flags = await advisedFlags(production);
    production.stop();
    await production.start();
    await production.save('later', 'again');
    deepStrictEqual([await advisedFlags(production), await extraCopiesIn(production)], [flags, copies]);
    await ensureRejected(production);
    deepStrictEqual((await restoredBy(production.restore(flags))).values, {
      order: 'real',
      visit: 'real',
      later: 'again',
    });
  });
}

export function cloneStartsWithItsOriginal(): Promise<void> {
  return withProduction(SETUPS, async (production) => {
    production.stop();
    const clone = production.clone();
    await production.start(clone);
    await production.save('later', 'real');
    await clone.save('order', 'test');
    await ensureSeparate(production, { order: 'real', later: 'real' });
    await ensureSeparate(clone, { order: 'test' });
  });
}

/** Nobody asks for the status, the segments of both are packed together, and then production is lost. */
export function cloneOutlivesItsOriginal(): Promise<void> {
  return withProduction([EMBEDDED, SHARED], async (production) => {
    const clone = production.clone();
    await clone.start();
    await clone.save('order', 'test');
    await clone.save('other', 'test');
    const atMs = wallMsOf(production.cluster);
    await production.wait(150_000);
    const flags = await advisedFlags(production);
    production.stop();
    await clone.save('order', 'again');
    await ensureRejected(production);
    for (const moment of [{}, { atMs }])
      deepStrictEqual((await restoredBy(production.restore({ ...flags, ...moment }))).values, { order: 'real' });
  });
}

export function retentionEndsConflict(): Promise<void> {
  return withProduction([EMBEDDED], async (production) => {
    const { cluster } = production;
    const clone = production.clone();
    await clone.start();
    await ensureRejected(production);
    clone.stop();
    for (const days of [8, 9]) {
      production.stop();
      cluster.jumpClock(cluster.members[0]!, days * 86_400_000);
      await production.start();
    }
    await ensureOneWriter(production, { order: 'real' });
    deepStrictEqual((await WriterLog.read(cluster.backups)).entries.length, 2);
  });
}

export function movedOrRolledBackDiskIsNoClone(): Promise<void> {
  return withProduction(SETUPS, async (production) => {
    const snapshot = production.clone();
    production.stop();
    const moved = production.clone();
    await moved.start();
    await moved.save('order', 'moved');
    await ensureOneWriter(moved, { order: 'moved' });
    moved.stop();
    await snapshot.start();
    await snapshot.save('later', 'real');
    await ensureOneWriter(snapshot, { order: 'real', later: 'real' });
  });
}

export function nodesOfOneDatabaseAreNoClones(): Promise<void> {
  return withProduction([SHARED], async (production) => {
    const { cluster } = production;
    for (const member of [...cluster.members, ...cluster.members]) {
      cluster.crash(member);
      await production.wait();
      await production.save('order', member.name);
      await ensureOneWriter(production, { order: member.name });
      await production.start();
    }
    // A paused node finds the entry of the one that has taken over meanwhile. If that one has started alone, the store has a new id.
    for (const startsAlone of [false, true])
      for (const member of cluster.members) {
        if (startsAlone) cluster.pause(member);
        for (const other of cluster.members) if (other !== member) cluster.crash(other);
        await production.start();
        if (!startsAlone) cluster.pause(member);
        await production.wait(20_000);
        cluster.resume(member);
        await production.wait();
        await ensureOneWriter(production, { order: 'us-east-2' });
      }
    const { entries } = await WriterLog.read(cluster.backups);
    deepStrictEqual(
      entries.filter(({ rival }) => rival),
      [],
    );
  });
}

/** The clone keeps running, and the operator first runs the command in the wrong cluster. */
export function exclusionEndsConflict(): Promise<void> {
  return withProduction(SETUPS, async (production) => {
    const clone = production.clone();
    await clone.start();
    await clone.save('order', 'test');
    await production.save('later', 'real');
    await ensureRejected(production);
    await ensureRejected(clone);
    const flagsOfClone = await advisedFlags(clone);
    await excludeAsAdvised(clone);
    await excludeAsAdvised(production);
    await clone.save('other', 'test');
    await ensureOneWriter(production, { order: 'real', later: 'real' });
    match((await restoredBy(production.restore())).notes, /us-east-\S*@.* is omitted/);
    deepStrictEqual((await restoredBy(clone.restore(flagsOfClone))).values, { order: 'test', other: 'test' });
  });
}

/** Replaces the first machine, and then boots the old one where it reaches no peer. */
async function bootReplacedMachine(production: Machines): Promise<Machines> {
  const [{ cluster }, old] = [production, production.clone()];
  cluster.crash(cluster.members[0]!);
  old.cluster.members[0]!.disk = cluster.members[0]!.disk;
  cluster.replaceDisk(cluster.members[0]!);
  await production.start();
  await production.save('later', 'real');
  await inVirtualTime(cluster, old.cluster.start(old.cluster.members[0]!));
  await old.wait(70_000);
  return old;
}

export function replacedMachineStaysOutOfBackup(): Promise<void> {
  return withProduction([SEVERAL], async (production) => {
    const old = await bootReplacedMachine(production);
    await ensureOneWriter(production, { order: 'real', later: 'real' });
    match((await old.problems()).join(), /stop this machine if it was replaced/);
  });
}

export function excludedMachineKeepsItsEarlierBackups(): Promise<void> {
  return withProduction([SEVERAL], async (production) => {
    const atMs = wallMsOf(production.cluster) - 1;
    const old = await bootReplacedMachine(production);
    await old.save('order', 'stray', 'eventual');
    await old.wait();
    old.stop();
    await ensureRejected(production);
    await excludeAsAdvised(production);
    await ensureOneWriter(production, { order: 'real', later: 'real' });
    const ofOldDisk = production.restore({ atMs, withoutStores: [production.cluster.members[1]!.storeName] });
    deepStrictEqual((await restoredBy(ofOldDisk)).values, { order: 'real' });
  });
}

export function storeRestartedAloneIsBackedUp(): Promise<void> {
  return withProduction([SEVERAL], async (production) => {
    const { cluster } = production;
    cluster.backups.denied = { write: '' };
    await production.save('later', 'real');
    production.stop();
    cluster.backups.denied = {};
    await inVirtualTime(cluster, cluster.start(cluster.members[0]!));
    await production.wait(20_000);
    deepStrictEqual(await production.problems(), []);
    production.stop();
    await ensureOneWriter(production, { order: 'real', later: 'real' });
  });
}

export async function backupWorksWithoutLogOfWriters(): Promise<void> {
  for (const denied of [{ write: 'writers/' }, { write: 'writers/', list: 'writers/' }]) {
    const production = new Machines(EMBEDDED);
    const { backups } = production.cluster;
    backups.denied = denied;
    await production.start();
    await production.save('order', 'real');
    await ensureOneWriter(production, { order: 'real' });
    deepStrictEqual((await restoredBy(production.restore())).notes.includes('cannot be detected'), 'list' in denied);
    deepStrictEqual((await verifyBackup(backups, SILENT)).corruptCopies, []);
    const warnings = async () => (await inVirtualTime(production.cluster, production.service.status.health())).warnings;
    match(String(await warnings()), /second writers.*not detected/);
    backups.denied = {};
    await production.wait(70_000);
    deepStrictEqual(await warnings(), []);
    deepStrictEqual((await WriterLog.read(backups)).entries.length, 1);
  }
}
