// What failures and changes leave behind in a node must go, although no client touches it again.

import { deepStrictEqual, doesNotReject } from 'node:assert';
import { onCluster, optionsOf } from '@meridian/server/node/cluster.testing';
import { changeTo } from '@meridian/server/node/layout/rebalance/changing-cluster.testing';
import { inBank, put, transact } from '@meridian/server/node/strong/transactions/transactions.testing';
import { checkNothingIsLeft, hasIntent } from '../ending/nothing-left.ts';

/** The coordinator dies after a commit, and the others are restarted. Nobody reads the keys, so only a scan can find their intents. */
export function intentsOutliveRestart(): Promise<void> {
  return inBank(async (cluster) => {
    const others = ['eu-1', 'ap-1'];
    const withIntents = () =>
      others.filter((node) => [...cluster.disk(node).durableRows()].some(([, row]) => hasIntent(row)));
    await transact(cluster, 'us-1', [put('a', 1), put('b', 1)]);
    cluster.passes = (_from, _to, { kind }) => kind !== 'request' && kind !== 'decided';
    await cluster.time.sleep(1_000);
    cluster.crash('us-1');
    await Promise.all(others.map((node) => cluster.node(node).stop()));
    for (const node of others) cluster.crash(node);
    if (withIntents().length === 0) throw new Error('the intents were resolved too early');
    cluster.passes = () => true;
    for (const node of others) await cluster.start(node);
    await cluster.time.sleep(15_000);
    deepStrictEqual(withIntents(), []);
  });
}

/** A node that has left the layout acknowledges no more batches of the others. */
export function nodeLeavesLayout(): Promise<void> {
  return onCluster({ us: 1, eu: 1, ap: 1 }, async (cluster) => {
    await changeTo(cluster, { us: 1, eu: 1 });
    cluster.simulated.remove(cluster.member('ap-1'));
    await cluster.put('us-1', 'key', 'value');
    await cluster.settle();
    await doesNotReject(checkNothingIsLeft(cluster.simulated));
  });
}

/** The purge makes the chunks stale, and the background scan no longer visits their namespace. */
export function namespaceIsPurged(): Promise<void> {
  return onCluster(
    { us: 1 },
    async (cluster) => {
      const { namespaces, drops, status } = cluster.node('us-1').service;
      await namespaces.put('old', {}, optionsOf());
      for (let at = 0; at < 20; at++) await cluster.put('us-1', `key-${at}`, 'value', { in: 'old' });
      await cluster.settle();
      await drops.drop('old', optionsOf());
      await cluster.time.sleep(20_000);
      deepStrictEqual(drops.restorable(), []);
      deepStrictEqual((await status.health()).jobs.find(({ name }) => name === 'scan')?.backlog, 0);
      await doesNotReject(checkNothingIsLeft(cluster.simulated));
    },
    ({ simulated }) => Object.assign(simulated, { dropRetentionMs: 1_000 }),
  );
}
