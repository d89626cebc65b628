import { deepStrictEqual, equal, ok } from 'node:assert';
import { onCluster, optionsOf, type TestCluster, THREE_REGIONS } from '@meridian/server/node/cluster.testing';
import { checkAlarmsClear } from '../ending/alarms-clear.ts';
import { COMPARED_MS, compareAt, expectValues, isInDefault, loseRows, refill } from './lost-rows.testing.ts';

const TWO_REGIONS = { us: 1, eu: 1 };
const [ACCEPT_LOSS, REFILL] = ['meridian layout accept-loss', 'meridian layout refill us-1'];

async function makeUsIncomplete(cluster: TestCluster): Promise<void> {
  await cluster.put('eu-1', 'k', 'one');
  await cluster.settle();
  await loseRows(cluster, 'us-1');
  await compareAt(cluster, 'eu-1');
}

function passing({ simulated }: TestCluster, check: 'isReady' | 'isReadyWithData' | 'isClusterHealthy'): string[] {
  return simulated.alive.filter(({ process }) => process?.node.service.status[check]()).map(({ name }) => name);
}

/** The disruption budget keeps the good replica until the refill has finished. Load balancers keep all nodes. */
export function incompleteStoreHoldsUpReplacements(): Promise<void> {
  return onCluster(TWO_REGIONS, async (cluster) => {
    await makeUsIncomplete(cluster);
    deepStrictEqual(passing(cluster, 'isReadyWithData'), ['eu-1']);
    deepStrictEqual(passing(cluster, 'isClusterHealthy'), []);
    await cluster.settle();
    cluster.passes = (_from, _to, message) => message.kind !== 'replicationBatch';
    let hasBegun = false;
    const begun = refill(cluster, 'us-1', 'us-1').finally(() => {
      hasBegun = true;
    });
    for (; !hasBegun; await cluster.time.sleep(0.1)) deepStrictEqual(passing(cluster, 'isReady'), ['us-1', 'eu-1']);
    await begun;
    equal(cluster.node('us-1').isBootstrapped, false);
    deepStrictEqual(passing(cluster, 'isReadyWithData'), ['eu-1']);
    cluster.crash('eu-1');
    await cluster.settle();
    deepStrictEqual(passing(cluster, 'isReadyWithData'), ['us-1']);
    await cluster.start('eu-1');
    cluster.passes = () => true;
    await cluster.time.sleep(COMPARED_MS);
    deepStrictEqual(passing(cluster, 'isReadyWithData'), ['us-1', 'eu-1']);
    deepStrictEqual(passing(cluster, 'isClusterHealthy'), ['us-1', 'eu-1']);
  });
}

/** In Kubernetes, a cluster without a ready node serves nobody. */
export function oneIncompleteStoreStaysReady(): Promise<void> {
  return onCluster(TWO_REGIONS, async (cluster) => {
    const nodes = ['us-1', 'eu-1'];
    for (const node of nodes) await cluster.put(node, node, 'one', { level: 'quorum' });
    for (const node of nodes) await loseRows(cluster, node, (key) => isInDefault(key) && key.endsWith(node));
    await compareAt(cluster, 'us-1');
    deepStrictEqual(passing(cluster, 'isReadyWithData'), ['eu-1']);
    cluster.crash('eu-1');
    await cluster.settle();
    deepStrictEqual(passing(cluster, 'isReadyWithData'), ['us-1']);
  });
}

export function lastGoodCopyIsReplaced(): Promise<void> {
  return onCluster(TWO_REGIONS, async (cluster) => {
    await makeUsIncomplete(cluster);
    cluster.wipe('eu-1');
    await cluster.start('eu-1');
    await cluster.settle();
    await refill(cluster, 'us-1', 'us-1');
    await cluster.time.sleep(COMPARED_MS);
    deepStrictEqual(await checkAlarmsClear(cluster.simulated), [ACCEPT_LOSS]);
  });
}

/** Either bootstrap may end first. */
export async function lastGoodCopyIsReplacedDuringRefill(): Promise<void> {
  for (const last of ['us-1', 'eu-1'])
    await onCluster(TWO_REGIONS, async (cluster) => {
      await makeUsIncomplete(cluster);
      cluster.passes = (_from, _to, message) => message.kind !== 'replicationBatch';
      await refill(cluster, 'us-1', 'us-1');
      cluster.wipe('eu-1');
      await cluster.start('eu-1');
      await cluster.settle();
      cluster.passes = (_from, to, message) => to !== last || message.kind !== 'replicationBatch';
      await cluster.time.sleep(COMPARED_MS);
      cluster.passes = () => true;
      await cluster.time.sleep(COMPARED_MS);
      deepStrictEqual(await checkAlarmsClear(cluster.simulated), [ACCEPT_LOSS]);
    });
}

export function oneOfTwoGoodCopiesIsReplaced(): Promise<void> {
  return onCluster(THREE_REGIONS, async (cluster) => {
    await makeUsIncomplete(cluster);
    cluster.wipe('eu-1');
    await cluster.start('eu-1');
    await cluster.time.sleep(COMPARED_MS);
    deepStrictEqual(await checkAlarmsClear(cluster.simulated), [REFILL]);
    await expectValues(cluster, 'k', ['one', 'one', 'one']);
  });
}

/** A retired store does not block a refill. If it was the only other replica of a namespace, that is reported. */
export async function storeIsRefilledWithoutRetiredOne(): Promise<void> {
  for (const other of ['eu', 'ap'])
    await onCluster(THREE_REGIONS, async (cluster) => {
      const { layout, namespaces } = cluster.node('eu-1').service;
      await namespaces.put('two', { placement: { us: 1, [other]: 1 } }, optionsOf());
      await makeUsIncomplete(cluster);
      cluster.crash('ap-1');
      await cluster.settle();
      await layout.retire('ap-1', optionsOf());
      await cluster.settle();
      await refill(cluster, 'eu-1', 'us-1');
      await cluster.time.sleep(COMPARED_MS);
      ok(cluster.node('us-1').isBootstrapped);
      await expectValues(cluster, 'k', ['one', 'one']);
      deepStrictEqual((await layout.acceptLoss(optionsOf())).namespaces, other === 'ap' ? ['two'] : []);
      await cluster.start('ap-1');
      await cluster.time.sleep(COMPARED_MS);
      deepStrictEqual(await checkAlarmsClear(cluster.simulated), []);
      await expectValues(cluster, 'k', ['one', 'one', 'one']);
    });
}
