// The removal of deleted records in an eventual namespace.

import { deepStrictEqual } from 'node:assert';
import { onCluster, THREE_REGIONS } from '../../../packages/server/src/node/cluster.testing.ts';
import { createNamespace, deleteKey, isolate, REMOVAL_MS, removeSoon, untilRemoved } from './staging.testing.ts';

/**
 * One region writes a key, and another deletes it while the third is cut off for longer than removal takes. The third must get the delete.
 */
export function recordDeletedWhileReplicaIsAway(): Promise<void> {
  return onCluster(
    THREE_REGIONS,
    async (cluster) => {
      await cluster.put('us-1', 'key', 'value');
      await cluster.settle();
      isolate(cluster, 'ap-1');
      await deleteKey(cluster, 'eu-1', 'key');
      await cluster.time.sleep(REMOVAL_MS);
      cluster.heal();
      await cluster.settle();
      deepStrictEqual(await cluster.get('ap-1', 'key'), [], 'a replica still shows a deleted key');
    },
    removeSoon,
  );
}

/**
 * A node with a fast clock deletes a key where the last writer wins, and another writes it again once it has removed the tombstone. The new
 * value must also show where the tombstone is still there.
 */
export function writeAfterRemovalMeetsTombstone(): Promise<void> {
  return onCluster(
    THREE_REGIONS,
    async (cluster) => {
      const last = { in: 'last' };
      await createNamespace(cluster, last.in, { conflict: 'lww' });
      // From now on us-1 removes sooner than the others.
      cluster.simulated.removeEveryMs = 100;
      cluster.crash('us-1');
      await cluster.start('us-1');
      await cluster.put('us-1', 'key', 'old', last);
      await cluster.settle();
      await deleteKey(cluster, 'eu-1', 'key', last.in);
      await untilRemoved(cluster, ['us-1'], 'key');
      await cluster.put('us-1', 'key', 'new', last);
      await cluster.settle();
      for (const node of ['us-1', 'eu-1', 'ap-1'])
        deepStrictEqual(await cluster.get(node, 'key', last), ['new'], `an earlier delete hides a write at ${node}`);
    },
    (cluster) => {
      cluster.simulated.removeEveryMs = 3_600_000;
      // The cluster would correct a clock that is off by a second.
      cluster.member('eu-1').clockOffsetMs = 900;
      cluster.member('us-1').clockOffsetMs = -900;
    },
  );
}
