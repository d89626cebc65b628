// One store has keys that another lacks, and no marker tells whether they were lost there or restored here.

import { deepStrictEqual, equal, match, rejects } from 'node:assert';
import { optionsOf, type TestCluster, THREE_REGIONS } from '@meridian/server/node/cluster.testing';
import { checkAlarmsClear } from '../ending/alarms-clear.ts';
import { COMPARED_MS, compareAt, expectIncomplete, expectValues, loseRows, refill } from './lost-rows.testing.ts';
import {
  databaseOf,
  expectToday,
  onDatabases,
  problemsAt,
  writeToday,
  writeYesterday,
} from './replaced-records.testing.ts';

const GONE = { namespace: 'default', key: 'gone' };
const STRONG_GONE = { namespace: 'exact', key: 'gone' };

/** Puts the deleted keys back into the database of us-1. `meanwhile` runs before us-1 is compared with its peers. */
async function restoreDeletedRows(cluster: TestCluster, meanwhile?: () => Promise<void>): Promise<void> {
  await writeYesterday(cluster);
  const dump = databaseOf(cluster, 'us-1').copy();
  await writeToday(cluster);
  databaseOf(cluster, 'us-1').insertMissingRows(dump);
  await meanwhile?.();
  await compareAt(cluster, 'us-1');
}

async function dropRestoredAtUs(cluster: TestCluster): Promise<void> {
  await cluster.node('eu-1').service.refills.dropRestored('us-1', optionsOf());
  await cluster.time.sleep(COMPARED_MS);
}

/** The status shows both readings. The operator previews the erasure, and decides that the keys were deleted. */
export function restoredRowsAreDropped(): Promise<void> {
  return onDatabases(THREE_REGIONS, ['us-1'], async (cluster) => {
    await restoreDeletedRows(cluster);
    await compareAt(cluster, 'us-1', 'eu-1');
    expectIncomplete(cluster, ['eu-1', 'ap-1']);
    match(await problemsAt(cluster, 'us-1'), /1 or more keys that eu-1 lacks.*drop-restored us-1 .*refill eu-1/);
    const { refills } = cluster.node('eu-1').service;
    deepStrictEqual(
      await refills.disputes(optionsOf()),
      ['eu-1', 'ap-1'].map((missingAt) => ({ store: 'us-1', missingAt, keys: 1, samples: [GONE] })),
    );
    deepStrictEqual(await refills.previewDrop('us-1', undefined, optionsOf()), {
      store: 'us-1',
      erased: 2,
      kept: 0,
      samples: [GONE, STRONG_GONE],
      cursor: null,
    });
    await expectValues(cluster, 'gone', ['old', '', '']);
    await dropRestoredAtUs(cluster);
    deepStrictEqual(await checkAlarmsClear(cluster.simulated), []);
    deepStrictEqual(await refills.disputes(optionsOf()), []);
    await expectToday(cluster);
  });
}

/** The operator names the accused store by mistake. Its refill would copy the deleted keys. */
export function dropAtWrongStoreIsRejected(): Promise<void> {
  return onDatabases(THREE_REGIONS, ['us-1'], async (cluster) => {
    await restoreDeletedRows(cluster);
    await rejects(cluster.node('us-1').service.refills.dropRestored('eu-1', optionsOf()), /eu-1 has no key that all/);
    await dropRestoredAtUs(cluster);
    await expectToday(cluster);
  });
}

/** With the same evidence, the operator decides that the keys were lost. */
export function disputedRowsAreCopied(): Promise<void> {
  return onDatabases({ us: 1, eu: 1 }, ['us-1'], async (cluster) => {
    await restoreDeletedRows(cluster);
    await refill(cluster, 'us-1', 'eu-1');
    await cluster.time.sleep(COMPARED_MS);
    deepStrictEqual(await checkAlarmsClear(cluster.simulated), []);
    await expectValues(cluster, 'gone', ['old', 'old']);
  });
}

/** One accused store has really lost a key too. The third replica has that key, so it stays, and so does the accusation. */
export function dropKeepsWhatThirdReplicaHas(): Promise<void> {
  return onDatabases(THREE_REGIONS, ['us-1'], async (cluster) => {
    await restoreDeletedRows(cluster, () => loseRows(cluster, 'ap-1', (key) => /^default.*kept$/.test(key)));
    await compareAt(cluster, 'eu-1');
    const { erased, kept } = await cluster.node('us-1').service.refills.previewDrop('us-1', undefined, optionsOf());
    deepStrictEqual([erased, kept], [2, 1]);
    await cluster.node('us-1').service.refills.dropRestored('us-1', optionsOf());
    await cluster.time.sleep(600);
    expectIncomplete(cluster, ['ap-1']);
    await cluster.time.sleep(COMPARED_MS);
    await expectValues(cluster, 'kept', ['new', 'new', 'new']);
    await expectValues(cluster, 'gone', ['', '', '']);
    deepStrictEqual(await checkAlarmsClear(cluster.simulated), ['meridian layout refill ap-1']);
    await expectValues(cluster, 'kept', ['new', 'new', 'new']);
  });
}

/** The third replica has not noticed the loss yet, so the store that has lost the key is cleared for a moment. */
export function dropKeepsKeyOfUnnoticedLoss(): Promise<void> {
  return onDatabases(THREE_REGIONS, ['us-1'], async (cluster) => {
    await restoreDeletedRows(cluster, () => loseRows(cluster, 'ap-1', (key) => /^default.*kept$/.test(key)));
    await dropRestoredAtUs(cluster);
    await expectValues(cluster, 'kept', ['new', 'new', 'new']);
    expectIncomplete(cluster, ['ap-1']);
  });
}

/** A write that has not been replicated yet is no deleted key, in the preview or in the refill. */
export function dropKeepsUnreplicatedWrite(): Promise<void> {
  return onDatabases({ us: 1, eu: 1 }, ['us-1'], async (cluster) => {
    await restoreDeletedRows(cluster);
    cluster.passes = (_from, _to, message) => message.kind !== 'replicationBatch';
    await cluster.put('us-1', 'young', 'one');
    equal((await cluster.node('eu-1').service.refills.previewDrop('us-1', undefined, optionsOf())).erased, 2);
    await dropRestoredAtUs(cluster);
    cluster.passes = () => true;
    await cluster.time.sleep(COMPARED_MS);
    await expectValues(cluster, 'young', ['one', 'one']);
    await expectValues(cluster, 'gone', ['', '']);
  });
}

/** Nothing is erased while a replica is down. */
export function dropNeedsEveryReplica(): Promise<void> {
  return onDatabases(THREE_REGIONS, ['us-1'], async (cluster) => {
    await restoreDeletedRows(cluster);
    const { refills } = cluster.node('us-1').service;
    cluster.crash('ap-1');
    await cluster.settle();
    await rejects(refills.previewDrop('us-1', undefined, optionsOf()), /ap-1/);
    await rejects(refills.dropRestored('us-1', optionsOf()), /ap-1/);
    await cluster.start('ap-1');
    await cluster.settle();
    await cluster.time.sleep(COMPARED_MS);
    await expectValues(cluster, 'gone', ['old', '', '']);
    expectIncomplete(cluster, ['eu-1', 'ap-1']);
  });
}

/** An accusation that release 0.10.0 has stored has no evidence. The store that made it must compare again first. */
export function dropNeedsEvidence(): Promise<void> {
  return onDatabases({ us: 1, eu: 1 }, ['us-1'], async (cluster) => {
    await restoreDeletedRows(cluster);
    await cluster.member('us-1').process?.store.setMetadataEntry('accusations', '');
    cluster.crash('us-1');
    await cluster.start('us-1');
    await cluster.time.sleep(3_000);
    await rejects(dropRestoredAtUs(cluster), /replicate\/sync/);
    await compareAt(cluster, 'us-1');
    await dropRestoredAtUs(cluster);
    await expectValues(cluster, 'gone', ['', '']);
  });
}

/** With a short timeout, the preview takes several requests, which together count each key once. */
export function previewContinuesAtItsCursor(): Promise<void> {
  return onDatabases({ us: 1, eu: 1 }, ['us-1'], async (cluster) => {
    await restoreDeletedRows(cluster);
    const { refills } = cluster.node('us-1').service;
    const startedAtMs = cluster.time.nowMs;
    await refills.disputes(optionsOf());
    // Long enough for the round trip of one page, and too short for a second page to begin.
    const timeoutMs = Math.ceil(3 * (cluster.time.nowMs - startedAtMs));
    const first = await refills.previewDrop('us-1', undefined, optionsOf({ timeoutMs }));
    const rest = await refills.previewDrop('us-1', first.cursor ?? undefined, optionsOf());
    deepStrictEqual([first.samples, rest.samples, rest.cursor], [[GONE], [STRONG_GONE], null]);
    await rejects(refills.previewDrop('us-1', 'x'.repeat(5_000), optionsOf()), { code: 'INVALID_BODY' });
  });
}
