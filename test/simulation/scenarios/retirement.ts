// A store that was retired comes back with a value whose deletion the others have removed.

import { deepStrictEqual } from 'node:assert';
import { ABSENT, MERGE, REGISTER, REMOVED } from '@meridian/core/protocol/calls';
import { REQUEST } from '@meridian/core/protocol/messages';
import {
  codeOf,
  onCluster,
  optionsOf,
  type TestCluster,
  THREE_REGIONS,
} from '../../../packages/server/src/node/cluster.testing.ts';
import { isCall } from './stage.testing.ts';
import {
  createLocks,
  deleteKey,
  isolate,
  LOCKS,
  removeSoon,
  unlessRefused,
  until,
  untilRemoved,
} from './staging.testing.ts';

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
  });
}

/** A store is reachable again, but has not heard that it was retired. A read that no other replica answers must not take its old value. */
export function onlyRetiredStoreAnswersRead(): Promise<void> {
  return afterDeleteWithoutRetired(async (cluster) => {
    cluster.passes = (from, to, message) => {
      const isNews = (from === 'ap-1' && message[0] === REQUEST) || (to === 'ap-1' && isCall(message, MERGE));
      return !isNews && !(to === 'eu-1' && isCall(message, REGISTER));
    };
    cluster.heal();
    await cluster.time.sleep(1_500);
    const found = await unlessRefused(cluster.get('us-1', 'key', LOCKS));
    deepStrictEqual(found ?? [], [], 'a deleted key is back');
  });
}

/** A key is deleted and removed while a store is retired. While that store is filled again, it must let a client create the key. */
export async function returnedStoreCreatesDeletedKey(): Promise<void> {
  for (const level of ['eventual', 'quorum', 'strong'] as const) await createAtReturnedStore(level);
}

function createAtReturnedStore(level: 'eventual' | 'quorum' | 'strong'): Promise<void> {
  return onCluster(
    THREE_REGIONS,
    async (cluster) => {
      await cluster.put('us-1', 'key', 'old');
      await retireAndDelete(cluster, 'default');
      cluster.passes = (_from, _to, message) => !isCall(message, ABSENT) && !isCall(message, REMOVED);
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
