import { deepStrictEqual, equal, notEqual, ok, rejects } from 'node:assert';
import { inspect } from 'node:util';
import { CATALOG_NAMESPACE } from '@meridian/core/cluster/definitions/namespace-definition';
import { carries } from '@meridian/core/protocol/messages.testing';
import { encodeMessage } from '@meridian/core/protocol/wire';
import { codeOf, onCluster, optionsOf, THREE_REGIONS } from '@meridian/server/node/cluster.testing';
import { putRow } from '@meridian/server/node/store/context.testing';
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
  loseRows,
  ownValues,
  refill,
  withQuickRemoval,
} from './lost-rows.testing.ts';

const TWO_REGIONS = { us: 1, eu: 1 };

/** A store loses all rows, the catalog's too. It finds that by its own comparison, still votes, and is healed by the printed command. */
export function storeLosesAllRows(): Promise<void> {
  return onCluster(THREE_REGIONS, async (cluster) => {
    await countAtUsAndEu(cluster);
    await loseRows(cluster, 'us-1', () => true);
    await compareAt(cluster, 'us-1');
    expectIncomplete(cluster, ['us-1']);
    await compareAt(cluster, 'eu-1', 'ap-1');
    await expectValues(cluster, 'n', ['', '2', '2']);
    cluster.crash('ap-1');
    await cluster.time.sleep(1_000);
    deepStrictEqual(await cluster.get('us-1', 'n', { level: 'quorum' }), ['2']);
    await rejects(refill(cluster, 'eu-1', 'us-1'), { code: 'LAYOUT_CONFLICT', message: /ap-1/ });
    await cluster.start('ap-1');
    await cluster.time.sleep(3_000);
    deepStrictEqual(await checkAlarmsClear(cluster.simulated), ['meridian layout refill us-1']);
    await expectValues(cluster, 'n', ['2', '2', '2']);
  });
}

/** Rows vanish under running nodes, whose digests still include them. */
export function databaseLosesRowsWhileNodesRun(): Promise<void> {
  return onCluster({ us: { sharing: 2 }, eu: 1 }, async (cluster) => {
    await countAtUsAndEu(cluster);
    await rejects(refill(cluster, 'eu-1', 'us-2'), /uses the store us-1/);
    for (const comparing of ['eu-1', 'us-2']) {
      await compareAt(cluster, 'us-1', 'us-2');
      cluster.member('us-1').disk.loseRows(isInDefault);
      await compareAt(cluster, comparing);
      expectIncomplete(cluster, ['us-1', 'us-2']);
      await checkAlarmsClear(cluster.simulated);
      await expectValues(cluster, 'n', ['2', '2', '2']);
    }
  });
}

/** The incomplete dump is also outdated, so the store bootstraps by itself. It must take back its own writes, which it claims to have. */
export function olderCopyLacksRows(): Promise<void> {
  return onCluster(TWO_REGIONS, async (cluster) => {
    await cluster.put('us-1', 'own', 'one');
    await countAtUsAndEu(cluster);
    const older = cluster.disk('us-1').copy();
    await increment(cluster, 'us-1');
    cluster.simulated.replaceDisk(cluster.member('us-1'), older);
    await loseRows(cluster, 'us-1');
    await cluster.time.sleep(COMPARED_MS);
    await expectValues(cluster, 'n', ['3', '3']);
    await expectValues(cluster, 'own', ['one', 'one']);
  });
}

/** An update from another region brings the whole record back, if the store cannot have removed it, or knows that it has lost rows. */
export function lostKeyIsUpdatedElsewhere(): Promise<void> {
  return onCluster(
    TWO_REGIONS,
    async (cluster) => {
      await countAtUsAndEu(cluster);
      await loseRows(cluster, 'us-1');
      await increment(cluster, 'eu-1');
      await expectValues(cluster, 'n', ['3', '3']);
      await cluster.put('us-1', 'other', 'one');
      await deleteForGood(cluster, 'us-1', 'other');
      await loseRows(cluster, 'us-1');
      await compareAt(cluster, 'eu-1');
      await increment(cluster, 'eu-1');
      await expectValues(cluster, 'n', ['4', '4']);
    },
    withQuickRemoval,
  );
}

/** The only good store is moved, and bootstraps from the incomplete one, which has taken a new id meanwhile. */
export function incompleteStoreIsNoWitness(): Promise<void> {
  return onCluster(
    TWO_REGIONS,
    async (cluster) => {
      await keepOneOfTwoRegisters(cluster);
      await countAtUsAndEu(cluster);
      await loseRows(cluster, 'us-1');
      await compareAt(cluster, 'eu-1');
      cluster.split('us-1', 'eu-1');
      await loseRows(cluster, 'us-1', (key) => key.startsWith('exact.'));
      cluster.simulated.replaceDisk(cluster.member('eu-1'), cluster.disk('eu-1').copy());
      await cluster.start('eu-1');
      await cluster.time.sleep(4_000);
      for (const node of ['us-1', 'eu-1']) await cluster.put(node, node, 'alone');
      cluster.passes = (_from, _to, message) => !carries(message, 'digests');
      cluster.heal();
      await cluster.time.sleep(3_000);
      equal(cluster.node('eu-1').isBootstrapped, false);
      await expectValues(cluster, 'n', ['', '2']);
      cluster.passes = (from, _to, message) => from === 'eu-1' || !carries(message, 'digests');
      await cluster.time.sleep(COMPARED_MS);
      equal(cluster.node('eu-1').isBootstrapped, true);
      await expectValues(cluster, 'n', ['', '2']);
      ok([...cluster.disk('eu-1').durableKeys()].some((key) => key.endsWith('\0kept')));
    },
    withQuickRemoval,
  );
}

/** Each of two stores has the only copy of a key. Operators refill both at once. */
export function twoStoresLoseDifferentRows(): Promise<void> {
  return onCluster(TWO_REGIONS, async (cluster) => {
    const nodes = ['us-1', 'eu-1'];
    for (const node of nodes) await cluster.put(node, node, 'one', { level: 'quorum' });
    for (const node of nodes) await loseRows(cluster, node, (key) => isInDefault(key) && key.endsWith(node));
    await compareAt(cluster, 'us-1');
    expectIncomplete(cluster, nodes);
    const codes = await Promise.all(nodes.map((node) => codeOf(refill(cluster, node, node))));
    ok(codes.includes('LAYOUT_CONFLICT'), `both refills have begun: ${codes.join()}`);
    await checkAlarmsClear(cluster.simulated);
    for (const node of nodes) await expectValues(cluster, node, ['one', 'one']);
  });
}

/** A proxy repeats the request, and the node crashes during the copy. A write that only this store has survives. */
export function refillIsRepeatedAndInterrupted(): Promise<void> {
  return onCluster(TWO_REGIONS, async (cluster) => {
    await countAtUsAndEu(cluster);
    await loseRows(cluster, 'us-1');
    const before = cluster.storeId('us-1');
    await rejects(refill(cluster, 'us-1', 'mars'), { code: 'INVALID_BODY' });
    await Promise.all([
      refill(cluster, 'us-1', 'us-1'),
      refill(cluster, 'us-1', 'us-1'),
      cluster.put('us-1', 'new', 'one'),
    ]);
    const renewed = cluster.storeId('us-1');
    await refill(cluster, 'us-1', 'us-1');
    notEqual(renewed, before);
    equal(cluster.storeId('us-1'), renewed);
    cluster.crash('us-1');
    await cluster.start('us-1');
    await cluster.settle();
    await expectValues(cluster, 'n', ['2', '2']);
    await expectValues(cluster, 'new', ['one', 'one']);
  });
}

/** Before any comparison, the operator refills the good store by mistake. It must keep and show its values. */
export function wrongStoreIsRefilled(): Promise<void> {
  return onCluster(
    TWO_REGIONS,
    async (cluster) => {
      await keepOneOfTwoRegisters(cluster);
      await cluster.put('eu-1', 'k', 'one');
      await countAtUsAndEu(cluster);
      await loseRows(cluster, 'us-1', (key) => !key.startsWith(CATALOG_NAMESPACE));
      cluster.passes = (_from, _to, message) => !carries(message, 'digests');
      await refill(cluster, 'eu-1', 'eu-1');
      await cluster.time.sleep(1_000);
      deepStrictEqual(await cluster.get('eu-1', 'k'), ['one']);
      cluster.passes = (from, _to, message) => from === 'eu-1' || !carries(message, 'digests');
      await loseRows(cluster, 'eu-1', () => false);
      equal(cluster.node('eu-1').isBootstrapped, true);
      cluster.passes = () => true;
      await cluster.time.sleep(COMPARED_MS);
      deepStrictEqual(await checkAlarmsClear(cluster.simulated), ['meridian layout refill us-1']);
      await expectValues(cluster, 'k', ['one', 'one']);
      deepStrictEqual(await cluster.get('us-1', 'kept', EXACT), ['one']);
    },
    withQuickRemoval,
  );
}

/** A refill keeps what only one peer has, but not a deleted value that a late message brings. */
export function refillMeetsSecondLossAndLateMessage(): Promise<void> {
  return onCluster(
    THREE_REGIONS,
    async (cluster) => {
      await cluster.put('us-1', 'gone', 'one');
      const [key, bytes] = [...cluster.disk('us-1').durableRows()].find(([stored]) => isInDefault(stored))!;
      await deleteForGood(cluster, 'us-1', 'gone');
      await countAtUsAndEu(cluster);
      for (const node of ['us-1', 'eu-1']) await loseRows(cluster, node);
      await refill(cluster, 'us-1', 'us-1');
      await putRow(cluster.member('us-1').process!.store, key, bytes);
      await cluster.time.sleep(3_000);
      equal(cluster.node('us-1').isBootstrapped, true);
      await expectValues(cluster, 'n', ['2', '', '2']);
      await expectValues(cluster, 'gone', ['', '', '']);
    },
    withQuickRemoval,
  );
}

/** A store that knows of its loss fetches a missing key before it writes to it. */
export function incompleteStoreWritesLostKeys(): Promise<void> {
  return onCluster(TWO_REGIONS, async (cluster) => {
    await cluster.put('eu-1', 'k', 'one');
    await countAtUsAndEu(cluster);
    await loseRows(cluster, 'us-1');
    await compareAt(cluster, 'eu-1');
    await cluster.node('us-1').service.keyValues.delete('default', 'k', undefined, optionsOf());
    await increment(cluster, 'us-1');
    await expectValues(cluster, 'n', ['3', '3']);
    await expectValues(cluster, 'k', ['', '']);
  });
}

export function onlyStoreIsNotRefilled(): Promise<void> {
  return onCluster({ us: 1 }, (cluster) => rejects(refill(cluster, 'us-1', 'us-1'), /from a backup/));
}

/** The namespace moves away from both old replicas, before anybody has noticed that one of them lacks its rows. */
export function namespaceMovesFromIncompleteStore(): Promise<void> {
  return onCluster(THREE_REGIONS, async (cluster) => {
    const { namespaces } = cluster.node('eu-1').service;
    await namespaces.put('moving', { placement: { us: 1, eu: 1 } }, optionsOf());
    await cluster.put('eu-1', 'k', 'one', { in: 'moving', level: 'quorum' });
    await loseRows(cluster, 'us-1', (key) => key.startsWith('moving.'));
    await namespaces.put('moving', { placement: { ap: 1 } }, optionsOf());
    await cluster.time.sleep(COMPARED_MS);
    deepStrictEqual(await cluster.get('ap-1', 'k', { in: 'moving' }), ['one']);
    equal(
      [...cluster.disk('eu-1').durableKeys()].some((key) => key.startsWith('moving.')),
      false,
    );
  });
}

/** Two stores go back to volume snapshots, and hide that with writes and a restart. The third must not take their deleted value. */
export function rolledBackStoresBelieveThemselvesCurrent(): Promise<void> {
  return onCluster(
    THREE_REGIONS,
    async (cluster) => {
      const nodes = ['us-1', 'eu-1'];
      await countAtUsAndEu(cluster);
      const snapshots = nodes.map((node) =>
        Object.assign(cluster.disk(node).copy(), { birth: cluster.disk(node).birth }),
      );
      await deleteForGood(cluster, 'ap-1', 'n');
      for (const [at, node] of nodes.entries()) {
        cluster.simulated.replaceDisk(cluster.member(node), snapshots[at]);
        cluster.split(node, 'ap-1');
      }
      for (const node of nodes) await cluster.start(node);
      await cluster.time.sleep(4_000);
      for (let at = 0; at < 5; at++) await cluster.put('us-1', 'later', `${at}`, { level: 'quorum' });
      for (const node of nodes) await loseRows(cluster, node, () => false);
      const id = cluster.storeId('ap-1');
      cluster.heal();
      await cluster.settle();
      await compareAt(cluster, 'us-1', 'eu-1', 'ap-1');
      expectIncomplete(cluster, ['ap-1']);
      deepStrictEqual([await ownValues(cluster, 'ap-1', 'n'), cluster.storeId('ap-1')], [[], id]);
      await deleteForGood(cluster, 'us-1', 'n');
      await checkAlarmsClear(cluster.simulated);
      await expectValues(cluster, 'n', ['', '', '']);
    },
    withQuickRemoval,
  );
}

/** A new disk copies a deleted value from a store that was rolled back, and has yet to remove it. */
export function newDiskCopiesFromOlderOne(): Promise<void> {
  return onCluster(
    THREE_REGIONS,
    async (cluster) => {
      await countAtUsAndEu(cluster);
      const older = cluster.disk('eu-1').copy();
      await deleteForGood(cluster, 'ap-1', 'n');
      cluster.simulated.replaceDisk(cluster.member('eu-1'), older);
      cluster.wipe('us-1');
      cluster.passes = (from, _to, message) => from !== 'eu-1' || !carries(message, 'absent');
      for (const node of ['eu-1', 'us-1']) await cluster.start(node);
      await cluster.settle();
      cluster.passes = () => true;
      await cluster.time.sleep(COMPARED_MS);
      await compareAt(cluster, 'us-1');
      await expectValues(cluster, 'n', ['', '', '']);
      expectIncomplete(cluster, []);
    },
    withQuickRemoval,
  );
}

/** A rolled-back store ends its bootstrap while its peer cannot vouch for its data, as just after a restart. */
export function bootstrapEndsWithoutWitness(): Promise<void> {
  return onCluster(
    TWO_REGIONS,
    async (cluster) => {
      await countAtUsAndEu(cluster);
      await cluster.put('us-1', 'kept', 'one');
      const older = cluster.disk('us-1').copy();
      await deleteForGood(cluster, 'eu-1', 'n');
      cluster.simulated.replaceDisk(cluster.member('us-1'), older);
      const showClaims = hideClaimsOfAbsences(cluster);
      await cluster.start('us-1');
      await cluster.time.sleep(COMPARED_MS);
      equal(cluster.node('us-1').isBootstrapped, true);
      showClaims();
      await cluster.time.sleep(COMPARED_MS);
      await expectValues(cluster, 'n', ['', '']);
      expectIncomplete(cluster, []);
      // From then on it is current again.
      await loseRows(cluster, 'eu-1');
      await compareAt(cluster, 'us-1');
      await expectValues(cluster, 'kept', ['one', '']);
    },
    withQuickRemoval,
  );
}

/** A retired store extends a TTL. One peer has removed the value by the time it returns, and the other has not. */
export function retiredStoreExtendsRemovedValue(): Promise<void> {
  return onCluster(
    THREE_REGIONS,
    async (cluster) => {
      cluster.simulated.removeEveryMs = 600_000;
      await loseRows(cluster, 'us-1', () => false);
      const { keyValues } = cluster.node('ap-1').service;
      await keyValues.put(
        'default',
        'k',
        { body: Buffer.from('one'), contentType: 'text/plain', ttlSeconds: 3 },
        undefined,
        optionsOf(),
      );
      await cluster.time.sleep(1_000);
      for (const node of ['us-1', 'eu-1']) cluster.split('ap-1', node);
      await keyValues.edit('default', 'k', { kind: 'touch', ttlMs: 600_000 }, optionsOf());
      await cluster.settle();
      await cluster.node('us-1').service.layout.retire('ap-1', optionsOf());
      await cluster.settle();
      cluster.passes = (from, _to, message) => from === 'ap-1' || !carries(message, 'digests');
      // The extension reaches us-1 before ap-1 learns from eu-1 that the value is gone.
      cluster.heal();
      cluster.split('ap-1', 'eu-1');
      await cluster.time.sleep(3_000);
      deepStrictEqual(await cluster.get('us-1', 'k'), ['one']);
      cluster.heal();
      await cluster.time.sleep(COMPARED_MS);
      cluster.passes = () => true;
      await compareAt(cluster, 'us-1', 'ap-1');
      expectIncomplete(cluster, []);
    },
    withQuickRemoval,
  );
}

/** A store was retired, and has not heard of that. Its old value says nothing against its peers. */
export function retiredStoreReportsNobody(): Promise<void> {
  return onCluster(
    THREE_REGIONS,
    async (cluster) => {
      await countAtUsAndEu(cluster);
      for (const node of ['us-1', 'eu-1']) cluster.split('ap-1', node);
      await cluster.settle();
      await cluster.node('us-1').service.layout.retire('ap-1', optionsOf());
      await deleteForGood(cluster, 'eu-1', 'n');
      cluster.passes = (_from, _to, message) =>
        !inspect(encodeMessage(message), { depth: 5 }).includes(CATALOG_NAMESPACE);
      cluster.heal();
      await cluster.time.sleep(3_000);
      await cluster.node('ap-1').service.storeComparison.compareRegions('eu', 'default', optionsOf());
      await cluster.time.sleep(1_500);
      expectIncomplete(cluster, []);
    },
    withQuickRemoval,
  );
}
