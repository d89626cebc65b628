// A database's table of records is emptied, or restored without the other tables.

import { deepStrictEqual, doesNotMatch, equal, match, notEqual, rejects } from 'node:assert';
import { inspect } from 'node:util';
import { carries } from '@meridian/core/protocol/messages.testing';
import { encodeMessage } from '@meridian/core/protocol/wire';
import { TRANSACTIONS_PER_MARKER } from '@meridian/server/adapters/shared-store/records-marker';
import { optionsOf, THREE_REGIONS } from '@meridian/server/node/cluster.testing';
import { smallestKeyAfter } from '@meridian/server/node/store/rows/pages';
import { StoreMismatchError } from '@meridian/server/ports/store';
import { checkAlarmsClear } from '../ending/alarms-clear.ts';
import {
  COMPARED_MS,
  compareAt,
  countAtUsAndEu,
  deleteForGood,
  EXACT,
  expectIncomplete,
  expectValues,
  hideClaimsOfAbsences,
  increment,
  isInDefault,
  keepOneOfTwoRegisters,
  refill,
} from './lost-rows.testing.ts';
import {
  databaseOf,
  expectToday,
  onDatabases,
  problemsAt,
  writeToday,
  writeYesterday,
} from './replaced-records.testing.ts';

const REFILL_US = ['meridian layout refill us-1'];

/** A dump is restored without its records, while the other regions go on updating the keys. */
export function dumpLacksRecords(): Promise<void> {
  return onDatabases(THREE_REGIONS, ['us-1'], async (cluster) => {
    await writeYesterday(cluster);
    await writeToday(cluster);
    cluster.crash('us-1');
    databaseOf(cluster, 'us-1').replaceRecords();
    await increment(cluster, 'eu-1');
    await cluster.start('us-1');
    await cluster.settle();
    equal((await cluster.node('us-1').service.status.health()).state, 'incomplete');
    await increment(cluster, 'us-1');
    await expectToday(cluster, '5');
    deepStrictEqual(await checkAlarmsClear(cluster.simulated), REFILL_US);
    await cluster.time.sleep(COMPARED_MS);
    await expectToday(cluster, '5');
  });
}

/** Last night's records come back under two running nodes. No comparison may accuse the healthy stores. */
export function oldRecordsComeBack(): Promise<void> {
  return onDatabases({ us: { sharing: 2 }, eu: 1, ap: 1 }, [], async (cluster) => {
    await writeYesterday(cluster);
    const dump = databaseOf(cluster, 'us-1').copy();
    await writeToday(cluster);
    databaseOf(cluster, 'us-1').replaceRecords(dump);
    // No poll of the database comes before these requests.
    await Promise.allSettled([increment(cluster, 'us-2'), ...['us-1', 'eu-1'].map((node) => compareAt(cluster, node))]);
    await cluster.settle();
    expectIncomplete(cluster, ['us-1', 'us-2']);
    const [count] = await cluster.get('eu-1', 'n');
    match(count ?? '', /^[34]$/);
    await expectToday(cluster, count);
    deepStrictEqual(await checkAlarmsClear(cluster.simulated), REFILL_US);
    await compareAt(cluster, 'us-1', 'eu-1', 'ap-1');
    expectIncomplete(cluster, []);
    await expectToday(cluster, count);
  });
}

/** No key was deleted since the dump, so only the number of transactions has advanced the marker. */
export function overwrittenRecordsComeBack(): Promise<void> {
  return onDatabases({ us: 1, eu: 1 }, ['us-1'], async (cluster) => {
    await cluster.put('us-1', 'k', 'old');
    const dump = databaseOf(cluster, 'us-1').copy();
    for (let at = 0; at < TRANSACTIONS_PER_MARKER; at++) await cluster.put('us-1', 'k', 'new');
    await cluster.settle();
    databaseOf(cluster, 'us-1').replaceRecords(dump);
    await Promise.allSettled([compareAt(cluster, 'us-1')]);
    await checkAlarmsClear(cluster.simulated);
    await expectValues(cluster, 'k', ['new', 'new']);
  });
}

/** A merge finds the mismatch before any poll does. It must not drop the increment that the old row lacks. */
export function mergeMeetsMismatchFirst(): Promise<void> {
  return onDatabases({ us: 1, eu: 1 }, ['us-1'], async (cluster) => {
    await writeYesterday(cluster);
    const dump = databaseOf(cluster, 'us-1').copy();
    await writeToday(cluster);
    cluster.passes = (_from, to, message) => {
      if (to !== 'us-1' || !inspect(encodeMessage(message), { depth: 5 }).includes('default.')) return true;
      cluster.passes = () => true;
      databaseOf(cluster, 'us-1').replaceRecords(dump);
      return true;
    };
    await increment(cluster, 'eu-1');
    deepStrictEqual(await checkAlarmsClear(cluster.simulated), REFILL_US);
    await expectToday(cluster, '4');
  });
}

/** The table is emptied just as a rolled-back peer asks which of its strong keys were deleted. That peer has the last copy. */
export function emptiedTableProvesNoDelete(): Promise<void> {
  return onDatabases({ us: 1, eu: 1 }, ['us-1'], async (cluster) => {
    await keepOneOfTwoRegisters(cluster);
    const older = cluster.disk('eu-1').copy();
    await cluster.put('eu-1', 'later', 'one', { level: 'strong' });
    cluster.simulated.replaceDisk(cluster.member('eu-1'), older);
    cluster.passes = (_from, _to, message) => {
      if (!carries(message, 'absent') || !message.call.keys.some((key) => key.includes('kept'))) return true;
      cluster.passes = () => true;
      databaseOf(cluster, 'us-1').replaceRecords();
      return true;
    };
    await cluster.start('eu-1');
    await cluster.settle();
    expectIncomplete(cluster, ['us-1']);
    await checkAlarmsClear(cluster.simulated);
    deepStrictEqual(await cluster.get('eu-1', 'kept', EXACT), ['one']);
  });
}

/** The store takes a new id as a precaution, and its administrator then puts an older table back. */
export function mismatchOutlastsNewIdAndSecondRestore(): Promise<void> {
  return onDatabases(THREE_REGIONS, ['us-1'], async (cluster) => {
    await cluster.put('us-1', 'k', 'old');
    const database = databaseOf(cluster, 'us-1');
    const dump = database.copy();
    await cluster.put('us-1', 'k', 'new', { level: 'strong' });
    database.replaceRecords();
    await cluster.time.sleep(2_000);
    const id = cluster.storeId('us-1');
    for (const node of ['us-1', 'ap-1']) cluster.crash(node);
    await cluster.start('us-1');
    await cluster.settle();
    notEqual(cluster.storeId('us-1'), id);
    match(await problemsAt(cluster, 'us-1'), /emptied or restored alone/);
    database.replaceRecords(dump);
    await cluster.start('ap-1');
    await cluster.time.sleep(COMPARED_MS);
    await expectValues(cluster, 'k', ['new', 'new', 'new']);
    deepStrictEqual(await checkAlarmsClear(cluster.simulated), REFILL_US);
    await expectValues(cluster, 'k', ['new', 'new', 'new']);
  });
}

/** The whole dump is outdated, and lacks its records too. The store is already bootstrapping when the operator acts. */
export function olderDumpLacksRecords(): Promise<void> {
  return onDatabases(THREE_REGIONS, ['us-1'], async (cluster) => {
    await writeYesterday(cluster);
    const dump = databaseOf(cluster, 'us-1').copy();
    await writeToday(cluster);
    cluster.crash('us-1');
    dump.replaceRecords();
    cluster.member('us-1').disk = dump;
    await cluster.start('us-1');
    await cluster.settle();
    await refill(cluster, 'eu-1', 'us-1');
    await cluster.time.sleep(COMPARED_MS);
    equal(await problemsAt(cluster, 'us-1'), '');
    await expectToday(cluster);
  });
}

/** All tables but the records are restored, so rows have sequences that the store has not reached. */
export function recordsAreNewerThanState(): Promise<void> {
  return onDatabases({ us: 1 }, ['us-1'], async (cluster) => {
    const dump = databaseOf(cluster, 'us-1').copy();
    for (const key of ['kept', 'gone']) await cluster.put('us-1', key, 'new');
    await deleteForGood(cluster, 'us-1', 'gone');
    cluster.crash('us-1');
    dump.replaceRecords(databaseOf(cluster, 'us-1'));
    cluster.member('us-1').disk = dump;
    await cluster.start('us-1');
    await cluster.node('us-1').service.refills.keepRows('us-1', optionsOf());
    await cluster.settle();
    await cluster.put('us-1', 'later', 'one');
    const { changes } = await cluster.node('us-1').service.changeFeed.after(0, 10, 'default');
    deepStrictEqual(
      changes.map(({ record }) => record.key),
      ['kept', 'later'],
    );
  });
}

/** The lost table held the layout, which has changed since the cluster file was written. */
export function recordsLostAfterLayoutChange(): Promise<void> {
  return onDatabases(THREE_REGIONS, ['us-1'], async (cluster) => {
    await writeYesterday(cluster);
    const { regions } = cluster.simulated.layout;
    const larger = regions.map((region) => ({
      ...region,
      stores: region.stores.map((store) => ({ ...store, capacity: 2, joined: 2 })),
      formerStores: region.stores.map((store) => ({ ...store, joined: 1, left: 2 })),
    }));
    await cluster.node('eu-1').applyLayout(larger, 1, optionsOf());
    await cluster.time.sleep(COMPARED_MS);
    notEqual(databaseOf(cluster, 'us-1').durableNote('layout-epoch'), undefined);
    await writeToday(cluster);
    cluster.crash('us-1');
    databaseOf(cluster, 'us-1').replaceRecords();
    await cluster.start('us-1');
    await cluster.settle();
    deepStrictEqual(await checkAlarmsClear(cluster.simulated), REFILL_US);
    await expectToday(cluster);
  });
}

/** Two of three databases get old records back. Neither refill can wait for the other store to vote. */
export function twoStoresGetOldRecords(): Promise<void> {
  const nodes = ['us-1', 'ap-1'];
  return onDatabases(THREE_REGIONS, nodes, async (cluster) => {
    await writeYesterday(cluster);
    const dumps = nodes.map((node) => databaseOf(cluster, node).copy());
    await writeToday(cluster);
    for (const [at, node] of nodes.entries()) databaseOf(cluster, node).replaceRecords(dumps[at]);
    await cluster.settle();
    await rejects(cluster.get('eu-1', 'gone', EXACT));
    for (const node of nodes) await refill(cluster, 'eu-1', node);
    await cluster.time.sleep(COMPARED_MS);
    // A minority can prove neither the latest value of a strong key, nor its deletion.
    deepStrictEqual(await checkAlarmsClear(cluster.simulated), ['meridian layout accept-loss']);
    await expectValues(cluster, 'kept', ['new', 'new', 'new']);
    await expectValues(cluster, 'gone', ['', '', '']);
  });
}

/** The refill ends while no peer can vouch for its data. The old rows must not become evidence against the peers. */
export function refillOfOldRecordsEndsWithoutWitness(): Promise<void> {
  return onDatabases({ us: 1, eu: 1 }, ['us-1'], async (cluster) => {
    await countAtUsAndEu(cluster);
    const dump = databaseOf(cluster, 'us-1').copy();
    await deleteForGood(cluster, 'eu-1', 'n');
    databaseOf(cluster, 'us-1').replaceRecords(dump);
    await cluster.settle();
    const showClaims = hideClaimsOfAbsences(cluster);
    await refill(cluster, 'eu-1', 'us-1');
    await cluster.time.sleep(COMPARED_MS);
    equal(cluster.node('us-1').isBootstrapped, true);
    showClaims();
    await cluster.time.sleep(COMPARED_MS);
    await expectValues(cluster, 'n', ['', '']);
    expectIncomplete(cluster, []);
  });
}

/** A cluster's only store has no peer to copy from. It serves nothing until the operator settles for the old rows. */
export function onlyStoreKeepsItsRows(): Promise<void> {
  return onDatabases({ us: 1 }, ['us-1'], async (cluster) => {
    for (const key of ['kept', 'gone']) await cluster.put('us-1', key, 'old');
    const dump = databaseOf(cluster, 'us-1').copy();
    await deleteForGood(cluster, 'us-1', 'gone');
    databaseOf(cluster, 'us-1').replaceRecords(dump);
    await cluster.settle();
    const problems = await problemsAt(cluster, 'us-1');
    const { changeFeed } = cluster.node('us-1').service;
    await rejects(cluster.get('us-1', 'gone'));
    await rejects(cluster.put('us-1', 'kept', 'new'));
    await rejects(changeFeed.after(0, 10, 'default'));
    // Requests between nodes reach the store without the checks of a client's request.
    const { store } = cluster.member('us-1').process!;
    const key = [...dump.durableKeys()].find(isInDefault)!;
    await rejects(store.getRow(key), StoreMismatchError);
    await rejects(store.scan(key, smallestKeyAfter(key), { rowsMax: 1, bytesMax: 1 }), StoreMismatchError);
    match(problems, /meridian layout keep-rows us-1/);
    doesNotMatch(problems, /refill/);
    await rejects(refill(cluster, 'us-1', 'us-1'), /keep-rows/);
    await cluster.node('us-1').service.refills.keepRows('us-1', optionsOf());
    await cluster.settle();
    equal(await problemsAt(cluster, 'us-1'), '');
    for (const key of ['kept', 'gone']) await expectValues(cluster, key, ['old']);
  });
}

/** A refill leaves the only replica of a namespace as it finds it, and reports that its later writes may be lost. */
export function refillKeepsOnlyReplica(): Promise<void> {
  return onDatabases(THREE_REGIONS, ['us-1'], async (cluster) => {
    await cluster.node('eu-1').service.namespaces.put('local', { placement: { us: 1 } }, optionsOf());
    await cluster.put('us-1', 'k', 'one', { in: 'local' });
    await writeYesterday(cluster);
    const dump = databaseOf(cluster, 'us-1').copy();
    await writeToday(cluster);
    databaseOf(cluster, 'us-1').replaceRecords(dump);
    await cluster.settle();
    await refill(cluster, 'eu-1', 'us-1');
    await cluster.time.sleep(COMPARED_MS);
    const { namespaces } = await cluster.node('eu-1').service.layout.acceptLoss(optionsOf());
    deepStrictEqual(namespaces, ['local']);
    await cluster.time.sleep(COMPARED_MS);
    deepStrictEqual(await checkAlarmsClear(cluster.simulated), []);
    deepStrictEqual(await cluster.get('eu-1', 'k', { in: 'local' }), ['one']);
  });
}

/** The operator keeps the old rows. The store still catches up, and its peers lose no later write. */
export function storeKeepsOldRows(): Promise<void> {
  return onDatabases(THREE_REGIONS, ['us-1'], async (cluster) => {
    await writeYesterday(cluster);
    const dump = databaseOf(cluster, 'us-1').copy();
    await writeToday(cluster);
    databaseOf(cluster, 'us-1').replaceRecords(dump);
    await cluster.settle();
    await cluster.node('eu-1').service.refills.keepRows('us-1', optionsOf());
    await cluster.time.sleep(COMPARED_MS);
    await compareAt(cluster, 'us-1');
    await expectValues(cluster, 'kept', ['new', 'new', 'new']);
    await expectValues(cluster, 'n', ['3', '3', '3']);
    await expectValues(cluster, 'gone', ['old', '', '']);
  });
}

/** Failovers with and without lost commits, and whole dumps, carry both markers along. */
export function wholeDatabasesNeverMismatch(): Promise<void> {
  return onDatabases({ us: { sharing: 2 }, eu: 1, ap: 1 }, [], async (cluster) => {
    const nodes = ['us-1', 'us-2'];
    await writeYesterday(cluster);
    const dump = databaseOf(cluster, 'us-1').copy();
    await writeToday(cluster);
    databaseOf(cluster, 'us-1').promote();
    await cluster.settle();
    databaseOf(cluster, 'us-1').failOver();
    await cluster.settle();
    for (const node of nodes) cluster.crash(node);
    for (const node of nodes) cluster.member(node).disk = dump;
    for (const node of nodes) await cluster.start(node);
    deepStrictEqual(await checkAlarmsClear(cluster.simulated), []);
    await expectToday(cluster);
  });
}
