// A store that was retired comes back with a value whose deletion the others have removed.

import { deepStrictEqual, ok, rejects } from 'node:assert';
import { namespaceIdFor } from '@meridian/core/cluster/definitions/namespace-definition';
import { carries } from '@meridian/core/protocol/messages.testing';
import { entriesToRaiseFloor } from '@meridian/server/node/store/metadata/register-floors';
import {
  codeOf,
  onCluster,
  optionsOf,
  type TestCluster,
  THREE_REGIONS,
} from '../../../packages/server/src/node/cluster.testing.ts';
import {
  createLocks,
  deleteKey,
  isolate,
  LOCKS,
  removeSoon,
  unlessRejected,
  until,
  untilRemoved,
} from './staging.testing.ts';

const NODES = ['us-1', 'eu-1', 'ap-1'];

async function retireAndDelete(cluster: TestCluster, namespace: string): Promise<void> {
  await cluster.settle();
  isolate(cluster, 'ap-1');
  await cluster.settle();
  await cluster.node('us-1').service.layout.retire('ap-1', optionsOf({ level: 'strong' }));
  await deleteKey(cluster, 'us-1', 'key', namespace);
  await untilRemoved(cluster, ['us-1', 'eu-1'], 'key');
}

/** Plays on from the moment at which ap-1 is cut off and retired, and has the only row of the deleted register `key`. */
function afterDeleteWithoutRetired(play: (cluster: TestCluster) => Promise<void>): Promise<void> {
  return onCluster(
    THREE_REGIONS,
    async (cluster) => {
      await createLocks(cluster);
      await cluster.put('us-1', 'key', 'value', LOCKS);
      await retireAndDelete(cluster, LOCKS.in);
      await play(cluster);
    },
    removeSoon,
  );
}

/** A key of a strong namespace is deleted and removed while a store is retired. It must stay deleted when that store has joined again. */
export function retiredStoreRejoinsWithDeletedRegister(): Promise<void> {
  return afterDeleteWithoutRetired(async (cluster) => {
    cluster.heal();
    await cluster.time.sleep(20_000);
    for (const node of ['ap-1', 'us-1', 'eu-1'])
      deepStrictEqual(await cluster.get(node, 'key', LOCKS), [], `a deleted key is back at ${node}`);
    // The other two would outvote an old value. So ask a majority that needs ap-1.
    cluster.crash('eu-1');
    await cluster.settle();
    deepStrictEqual(await cluster.get('ap-1', 'key', LOCKS), [], 'a deleted key is back once another replica is down');
  });
}

/**
 * A store is reachable again, but has not heard that it was retired. A read that no other replica replies to must not take its old value.
 */
export function onlyRetiredStoreAnswersRead(): Promise<void> {
  return afterDeleteWithoutRetired(async (cluster) => {
    cluster.passes = (from, to, message) => {
      const isNews = (from === 'ap-1' && message.kind === 'request') || (to === 'ap-1' && carries(message, 'merge'));
      return !isNews && !(to === 'eu-1' && carries(message, 'register'));
    };
    cluster.heal();
    await cluster.time.sleep(1_500);
    const found = await unlessRejected(cluster.get('us-1', 'key', LOCKS));
    deepStrictEqual(found ?? [], [], 'a deleted key is back');
  });
}

/** A key is deleted and removed while a store is retired. While that store is bootstrapped again, it must let a client create the key. */
export async function returnedStoreCreatesDeletedKey(): Promise<void> {
  for (const level of ['eventual', 'quorum'] as const) await createAtReturnedStore(level);
}

function createAtReturnedStore(level: 'eventual' | 'quorum'): Promise<void> {
  return onCluster(
    THREE_REGIONS,
    async (cluster) => {
      await cluster.put('us-1', 'key', 'old');
      await retireAndDelete(cluster, 'default');
      cluster.passes = (_from, _to, message) => !carries(message, 'absent') && !carries(message, 'removed');
      cluster.heal();
      await until(cluster, 'ap-1 is filled again', () => !cluster.node('ap-1').isBootstrapped);
      await cluster.time.sleep(4_000);
      const value = { body: Buffer.from('new'), contentType: 'text/plain' };
      const created = cluster
        .node('ap-1')
        .service.keyValues.create('default', 'key', value, undefined, optionsOf({ level }));
      deepStrictEqual(await codeOf(created), 'no error', `a deleted key exists at level ${level}`);
    },
    removeSoon,
  );
}

/** eu-1 starts empty, and the retired ap-1 comes back with its old disk. Each needs the other, and both must be bootstrapped. */
async function loseSecondDisk(cluster: TestCluster): Promise<void> {
  cluster.wipe('eu-1');
  cluster.heal();
  cluster.passes = () => true;
  // The new disk reads the old values before it hears that they were deleted.
  cluster.split('eu-1', 'us-1');
  await cluster.start('eu-1');
  await cluster.settle();
  cluster.heal();
  for (let waitedMs = 0; waitedMs < 30_000; waitedMs += 100) {
    for (const node of NODES.filter((name) => cluster.node(name).isBootstrapped))
      deepStrictEqual(await cluster.get(node, 'key'), [], `a deleted key is back at ${node}`);
    await cluster.time.sleep(100);
  }
  for (const node of NODES) ok(cluster.node(node).isBootstrapped, `${node} is not filled`);
}

/** The retired store has a write of its own, and a deleted value. Only the deleted one may be gone. */
export function secondDiskIsLostBesideRetiredStore(): Promise<void> {
  return onCluster(
    THREE_REGIONS,
    async (cluster) => {
      await createLocks(cluster);
      await cluster.put('us-1', 'key', 'deleted');
      await retireAndDelete(cluster, 'default');
      await cluster.put('ap-1', 'young', 'only here');
      await cluster.put('eu-1', 'lock', 'taken', LOCKS);
      await loseSecondDisk(cluster);
      for (const node of NODES) {
        deepStrictEqual(await cluster.get(node, 'young'), ['only here']);
        deepStrictEqual(await cluster.get(node, 'lock', LOCKS), ['taken']);
        deepStrictEqual((await cluster.node(node).service.status.health()).problems, []);
      }
    },
    removeSoon,
  );
}

/** The lost disk and the retired store have chosen a value of which the third store knows nothing. */
export function retiredStoreHasLastCopyOfChosenValue(): Promise<void> {
  return onCluster(THREE_REGIONS, async (cluster) => {
    await createLocks(cluster);
    await cluster.settle();
    cluster.split('us-1', 'ap-1');
    cluster.passes = (_from, _to, message) => !carries(message, 'digests');
    await cluster.put('ap-1', 'lock', 'taken', LOCKS);
    await cluster.settle();
    isolate(cluster, 'ap-1');
    await cluster.settle();
    await cluster.node('us-1').service.layout.retire('ap-1', optionsOf());
    if ([...cluster.disk('us-1').durableKeys()].some((key) => key.endsWith('\0lock'))) throw new Error('us-1 has it');
    // Promises that a store gives while it is cut off end up in its floor, although nothing was deleted.
    await cluster.member('ap-1').process?.store.update([], (view) => ({
      writes: [],
      metadataEntries: new Map(entriesToRaiseFloor(view, namespaceIdFor(LOCKS.in, 1), { round: 1_000, version: 0 })),
      result: undefined,
    }));
    // us-1 must still lack the value when the new disk decides whether to keep it.
    cluster.simulated.network.isLost = (from, to, message) =>
      (to === 'us-1'
        ? message.kind === 'replicationBatch' || carries(message, 'merge')
        : from === 'us-1' && carries(message, 'digests')) && !cluster.member('eu-1').process?.node.isBootstrapped;
    await loseSecondDisk(cluster);
    for (const node of NODES) deepStrictEqual(await cluster.get(node, 'lock', LOCKS), ['taken']);
  });
}

/** Only the lost disk could tell whether the third store has removed a register or has missed it. So an operator is asked. */
export function secondDiskIsLostAfterRegisterWasRemoved(): Promise<void> {
  return afterDeleteWithoutRetired(async (cluster) => {
    await loseSecondDisk(cluster);
    await rejects(cluster.get('us-1', 'key', LOCKS), /accept-loss/);
    await cluster.node('us-1').service.layout.acceptLoss(optionsOf());
    for (const node of NODES)
      deepStrictEqual(await cluster.get(node, 'key', LOCKS), [], `a deleted key is back at ${node}`);
  });
}
