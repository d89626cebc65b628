// A node with an empty store reaches no peer. It either serves nothing, or keeps what it acknowledges.

import { deepStrictEqual, equal, match, ok } from 'node:assert';
import {
  codeOf,
  onCluster,
  optionsOf,
  type TestCluster,
  THREE_REGIONS,
} from '../../../packages/server/src/node/cluster.testing.ts';
import { ensureRejects, healthOf, onBothEngines, restartOn, stopAll, withData } from './mistakes.testing.ts';

async function startEmptyAndCutOff(cluster: TestCluster): Promise<void> {
  for (const { name, region } of cluster.simulated.members)
    if (region === 'eu') for (const other of ['us-1', 'ap-1']) cluster.split(name, other);
  await restartOn(cluster, 'eu-1');
  await cluster.settle();
}

const restart = (cluster: TestCluster) => restartOn(cluster, 'eu-1', cluster.member('eu-1').disk);
const startAlone = (cluster: TestCluster) => cluster.node('eu-1').service.layout.startAlone(optionsOf());

/** Replaces `default` as a restore does. */
async function replaceDefault(cluster: TestCluster): Promise<void> {
  const { backupRestore, drops } = cluster.node('us-1').service;
  await drops.replace(
    'default',
    await backupRestore.prepare('default', {}, { generation: 1 }, optionsOf()),
    optionsOf(),
  );
  await cluster.put('us-1', 'kept', 'real');
}

export function emptyNodeWaitsForItsCluster(): Promise<void> {
  return onBothEngines(async (cluster) => {
    await startEmptyAndCutOff(cluster);
    await ensureRejects(cluster, 'eu-1', 'empty-alone');
    await restart(cluster);
    await cluster.settle();
    await ensureRejects(cluster, 'eu-1', 'empty-alone');
    cluster.heal();
  });
}

export function onePeerWithDataIsEnough(): Promise<void> {
  const play = async (cluster: TestCluster): Promise<void> => {
    for (const other of ['ap-1', 'sa-1', 'af-1']) cluster.split('eu-1', other);
    await restartOn(cluster, 'eu-1');
    await cluster.settle();
    deepStrictEqual(await cluster.get('eu-1', 'kept'), ['real']);
    cluster.heal();
  };
  return withData({ ...THREE_REGIONS, sa: 1, af: 1 }, play);
}

export async function majorityOrOnlyStoreFoundsCluster(): Promise<void> {
  for (const regions of [{ us: 1 }, { us: { sharing: 2 } }, THREE_REGIONS]) {
    const play = async (cluster: TestCluster): Promise<void> => {
      stopAll(cluster);
      await restartOn(cluster, 'us-1');
      if (regions === THREE_REGIONS) await restartOn(cluster, 'eu-1');
      await cluster.settle();
      equal(await codeOf(cluster.put('us-1', 'first', 'value')), 'no error');
    };
    await onCluster(regions, play);
  }
}

export function startAloneHoldsForOneDisk(): Promise<void> {
  return onBothEngines(async (cluster) => {
    equal((await startAlone(cluster)).wasWaiting, false);
    await startEmptyAndCutOff(cluster);
    equal((await startAlone(cluster)).wasWaiting, true);
    await restart(cluster);
    await cluster.settle();
    await cluster.put('eu-1', 'early', 'value');
    await startEmptyAndCutOff(cluster);
    await ensureRejects(cluster, 'eu-1', 'empty-alone');
    cluster.heal();
  });
}

/** The replaced `default` is first purged already, and then still restorable. The restart gives the store a second id. */
export async function earlyWritesAreCarriedOver(): Promise<void> {
  const play = async (cluster: TestCluster): Promise<void> => {
    for (const key of ['undone', 'both']) await cluster.put('us-1', key, 'before the restore');
    await replaceDefault(cluster);
    await cluster.node('us-1').service.namespaces.put('default', { defaultTtlSeconds: 3_600 }, optionsOf());
    await startEmptyAndCutOff(cluster);
    await startAlone(cluster);
    await cluster.put('eu-1', 'both', 'early');
    await restart(cluster);
    await cluster.settle();
    const large = 'compressible '.repeat(2_000);
    await cluster.put('eu-1', 'order', large);
    await cluster.put('us-1', 'both', 'later');
    cluster.heal();
    await cluster.settle();
    for (const { name } of cluster.simulated.members) {
      const found = await Promise.all(['both', 'undone'].map((key) => cluster.get(name, key)));
      deepStrictEqual(found, [['later', 'early'], []], name);
      const { values, head } = await cluster.node(name).service.keyValues.get('default', 'order', optionsOf());
      ok(values[0]?.expiresAtMs);
      deepStrictEqual(await cluster.get('ap-1', 'order', { level: 'session', session: head.session }), [large]);
    }
  };
  await onBothEngines(play, ({ simulated }) => Object.assign(simulated, { dropRetentionMs: 0 }));
  await onBothEngines(play);
}

export function earlyWritesWaitForQuota(): Promise<void> {
  const play = async (cluster: TestCluster): Promise<void> => {
    const setQuota = (quotaBytes: number) =>
      cluster.node('us-1').service.namespaces.put('default', { quotaBytes }, optionsOf());
    await replaceDefault(cluster);
    await setQuota(1);
    await startEmptyAndCutOff(cluster);
    await startAlone(cluster);
    await cluster.put('eu-1', 'order', 'early');
    cluster.heal();
    await cluster.settle();
    await restart(cluster);
    await cluster.settle();
    match((await healthOf(cluster, 'eu-1')).problems.join(), /cannot move.*quota/i);
    await setQuota(1_000_000);
    await cluster.settle();
    deepStrictEqual(await cluster.get('ap-1', 'order'), ['early']);
    deepStrictEqual((await healthOf(cluster, 'eu-1')).problems, []);
    ok(![...cluster.disk('eu-1').durableKeys()].some((key) => key.startsWith('default.1')));
  };
  return withData(THREE_REGIONS, play, ({ simulated }) => Object.assign(simulated, { dropRetentionMs: 0 }));
}
