// A continuous backup of transactions meets a target that is slow, or cuts that fail.

import { deepStrictEqual, match, ok } from 'node:assert';
import { parseSegmentName } from '@meridian/core/protocol/backup-names';
import { carries } from '@meridian/core/protocol/messages.testing';
import { restored } from '../../../packages/server/src/node/backup/snapshots.testing.ts';
import {
  onCluster,
  optionsOf,
  type TestCluster,
  THREE_REGIONS,
} from '../../../packages/server/src/node/cluster.testing.ts';
import type { SimulatedTarget } from '../ports/simulated-target.ts';

const CALL_MS = 2_000;
/** By then the keys of a transaction change no more. */
const MARKERS_GONE_MS = 30_000;

function schedule({ simulated }: TestCluster): void {
  simulated.backupSchedules = [{ name: 'main', everyMs: 10_000, keepMs: 3_600_000 }];
}

/** Plays a story after a first transfer has been backed up. Returns the balance of `b` in a restore of the latest moment. */
async function restoredAfter(story: (cluster: TestCluster) => Promise<void>): Promise<number | undefined> {
  let target!: SimulatedTarget;
  const play = async (cluster: TestCluster) => {
    target = cluster.simulated.backups;
    await cluster.node('us-1').service.namespaces.put('bank', { mode: 'strong' }, optionsOf());
    await transfer(cluster);
    await cluster.time.sleep(15_000);
    await story(cluster);
    for (const { name } of cluster.simulated.alive) cluster.crash(name);
    target.onWrite = async () => {};
  };
  await onCluster(THREE_REGIONS, play, schedule);
  return (await restored(target)).balances.b;
}

function transfer(cluster: TestCluster) {
  const add = (key: string, by: number) =>
    ({ key, action: { kind: 'edit', edit: { kind: 'increment', by } } }) as const;
  return cluster
    .node('us-1')
    .service.transactions.run('bank', { operations: [add('a', -1), add('b', 1)] }, optionsOf());
}

function slowDown({ simulated, time }: TestCluster): void {
  simulated.backups.beforeCall = () => time.sleep(CALL_MS);
}

async function healthOf(cluster: TestCluster) {
  const { backups, problems } = await cluster.node('us-1').service.status.health();
  return { ageSeconds: backups[0]?.ageSeconds ?? Number.POSITIVE_INFINITY, problems };
}

export async function cutWithSlowTarget(): Promise<void> {
  const balance = await restoredAfter(async (cluster) => {
    slowDown(cluster);
    await transfer(cluster);
    await cluster.time.sleep(30_000);
    const { ageSeconds, problems } = await healthOf(cluster);
    deepStrictEqual([ageSeconds <= 10, problems], [true, []]);
  });
  deepStrictEqual(balance, 2);
}

/** The stores make cuts, but the target takes the part of only one of them. It takes all other copies. */
export async function cutThatIsNotStored(): Promise<void> {
  const balance = await restoredAfter(async (cluster) => {
    cluster.simulated.backups.onWrite = async (name, _bytes, store) => {
      if (name.includes('-cut.') && !name.includes('us-1')) throw new Error('refused');
      store();
    };
    await transfer(cluster);
    await cluster.time.sleep(55_000);
    const { ageSeconds, problems } = await healthOf(cluster);
    ok(ageSeconds >= 55, `the backup is said to be ${ageSeconds} s old`);
    match(problems.join(), /is late: the target has no recent snapshot of transactions .*\(this affects \w+\)/);
    deepStrictEqual(cluster.node('us-1').metrics().lateBackups, ['main']);
  });
  deepStrictEqual(balance, 1);
}

/** A backup is asked for while the pages of an earlier cut wait for the target. No later cut succeeds. */
export async function requestBehindACut(): Promise<void> {
  await restoredAfter(async (cluster) => {
    const { simulated, time } = cluster;
    slowDown(cluster);
    await transfer(cluster);
    const released = Promise.withResolvers<void>();
    const { backups } = cluster.node('us-1').service;
    // The request comes during a scheduled copy, and the cut's pages are read before that copy has ended.
    let isCut = false;
    cluster.passes = (_from, to, message) => {
      if (!carries(message, 'cut')) return true;
      if (isCut) return false;
      if (message.call.step === 'release' && to === 'us-1') released.resolve();
      return true;
    };
    const uploads = Promise.withResolvers<void>();
    simulated.backups.onWrite = async (name, _bytes, store) => {
      if (name.includes('us-1')) await uploads.promise;
      store();
    };
    await released.promise;
    await time.sleep(500);
    isCut = true;
    await cluster.put('us-1', 'later', '1');
    const { sequence } = cluster.member('us-1').process!.store;
    await backups.start({ target: 'main' }, optionsOf());
    uploads.resolve();
    const isAsked = Promise.withResolvers<void>();
    cluster.passes = (from, _to, message) => {
      const isCall = carries(message, 'cut');
      if (isCall && from === 'us-1' && message.call.step === 'lead-now') isAsked.resolve();
      return !isCall;
    };
    await isAsked.promise;
    const ends = [...simulated.backups.objects.keys()].flatMap((name) => parseSegmentName(name) ?? []);
    ok(
      ends.some(({ store, upTo }) => store.startsWith('us-1') && upTo >= sequence),
      'the copy has ended too early',
    );
  });
}

/** All nodes restart after their first copies with a transaction, and before any cut. Their next copies read no such row. */
export async function restartBeforeFirstCut(): Promise<void> {
  let target!: SimulatedTarget;
  const play = async (cluster: TestCluster) => {
    const { simulated, time } = cluster;
    target = simulated.backups;
    await cluster.node('us-1').service.namespaces.put('bank', { mode: 'strong' }, optionsOf());
    await time.sleep(12_000);
    target.onWrite = () => Promise.reject(new Error('refused'));
    await transfer(cluster);
    await time.sleep(MARKERS_GONE_MS);
    // The nodes do not learn that the target has taken these copies, so they ask for no cut.
    target.onWrite = (_name, _bytes, store) => new Promise(() => store());
    await time.sleep(12_000);
    for (const { name } of simulated.members) cluster.crash(name);
    target.onWrite = async (_name, _bytes, store) => store();
    for (const { name } of simulated.members) await cluster.start(name);
    await time.sleep(25_000);
  };
  await onCluster(THREE_REGIONS, play, schedule);
  deepStrictEqual((await restored(target)).warnings, []);
}

/** The other two stores have all keys, until a namespace has its only replica in the third. */
export async function ageWithStoreDown(): Promise<void> {
  const balance = await restoredAfter(async (cluster) => {
    const { backups, namespaces } = cluster.node('us-1').service;
    const isKnown = async () => (await backups.status(optionsOf())).targets[0]?.restorableAtMs !== null;
    await namespaces.put('sole', { mode: 'strong', placement: { us: 1 } }, optionsOf());
    cluster.crash('eu-1');
    await transfer(cluster);
    await cluster.time.sleep(25_000);
    deepStrictEqual([await isKnown(), (await healthOf(cluster)).ageSeconds <= 10], [true, true]);
    await namespaces.put('away', { placement: { eu: 1 } }, optionsOf());
    deepStrictEqual(await isKnown(), false);
    deepStrictEqual((await backups.status(optionsOf())).targets[0]?.lacking, ['away']);
  });
  deepStrictEqual(balance, 2);
}
