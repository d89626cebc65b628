// A store that was retired comes back with a value whose deletion the others have removed.

import { deepStrictEqual } from 'node:assert';
import { MERGE, REGISTER } from '@meridian/core/protocol/calls';
import { REQUEST } from '@meridian/core/protocol/messages';
import {
  onCluster,
  optionsOf,
  type TestCluster,
  THREE_REGIONS,
} from '../../../packages/server/src/node/cluster.testing.ts';
import { isCall } from './stage.testing.ts';
import { createLocks, deleteKey, isolate, LOCKS, removeSoon, unlessRefused, untilRemoved } from './staging.testing.ts';

/** Plays on from the moment at which ap-1 is cut off and retired, and has the only row of the deleted register `key`. */
function afterDeleteWithoutRetired(play: (cluster: TestCluster) => Promise<void>): Promise<void> {
  return onCluster(
    THREE_REGIONS,
    async (cluster) => {
      await createLocks(cluster);
      await cluster.put('us-1', 'key', 'value', LOCKS);
      await cluster.settle();
      isolate(cluster, 'ap-1');
      await cluster.settle();
      await cluster.node('us-1').service.layout.retire('ap-1', optionsOf({ level: 'strong' }));
      await deleteKey(cluster, 'us-1', 'key', LOCKS.in);
      await untilRemoved(cluster, ['us-1', 'eu-1'], 'key');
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
