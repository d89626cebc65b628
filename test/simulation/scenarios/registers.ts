// Keys of a strong namespace that one replica has missed or lost.

import { deepStrictEqual, ok } from 'node:assert';
import type { StoreId } from '@meridian/core/base/ids';
import { EMPTY_VECTOR } from '@meridian/core/record/causality/version-vector';
import { onCluster, optionsOf, THREE_REGIONS } from '../../../packages/server/src/node/cluster.testing.ts';
import { isChosenNotice } from '../../../packages/server/src/node/strong/registers/register-messages.testing.ts';
import {
  createLocks,
  deleteKey,
  isolate,
  LOCKS,
  REMOVAL_MS,
  removeSoon,
  unlessRejected,
  untilRemoved,
} from './staging.testing.ts';

/** The first value of a key reaches two replicas, and its writer crashes before it tells anybody. The third replica must still read it. */
export function readAtReplicaThatMissedFirstWrite(): Promise<void> {
  return onCluster(THREE_REGIONS, async (cluster) => {
    await createLocks(cluster);
    cluster.passes = (from, to, message) => from !== 'us-1' || (to === 'eu-1' && !isChosenNotice(message));
    await cluster.put('us-1', 'key', 'value', LOCKS);
    cluster.crash('us-1');
    deepStrictEqual(await cluster.get('ap-1', 'key', LOCKS), ['value'], 'an acknowledged write reads as absent');
  });
}

/**
 * Of the two replicas that have a write, one loses its disk and the other is down. The empty disk and the third replica must not deny it.
 */
export function emptyDiskMeetsOutdatedReplica(): Promise<void> {
  return onCluster(THREE_REGIONS, async (cluster) => {
    await createLocks(cluster);
    await cluster.put('us-1', 'key', 'old', LOCKS);
    await cluster.settle();
    isolate(cluster, 'ap-1');
    await cluster.put('us-1', 'key', 'new', LOCKS);
    cluster.wipe('us-1');
    cluster.crash('eu-1');
    cluster.heal();
    await cluster.start('us-1');
    await cluster.settle();
    for (const node of ['us-1', 'ap-1']) {
      const found = await unlessRejected(cluster.get(node, 'key', LOCKS));
      if (found) deepStrictEqual(found, ['new'], `${node} reads past an acknowledged write`);
    }
    await cluster.start('eu-1');
    await cluster.settle();
    deepStrictEqual(await cluster.get('us-1', 'key', LOCKS), ['new'], 'an acknowledged write is lost');
  });
}

/** ap-1 takes a new id while eu-1 is down, and then dies for good. The two intact replicas know different ids of it. */
export function survivorsKnowDifferentIds(): Promise<void> {
  return onCluster(THREE_REGIONS, async (cluster) => {
    await createLocks(cluster);
    await cluster.put('us-1', 'key', 'old', LOCKS);
    await cluster.settle();
    cluster.crash('eu-1');
    cluster.wipe('ap-1');
    await cluster.start('ap-1');
    await cluster.settle();
    cluster.crash('ap-1');
    await cluster.start('eu-1');
    await cluster.settle();
    for (const node of ['us-1', 'eu-1']) {
      ok(await unlessRejected(cluster.put(node, 'key', node, LOCKS)), `a healthy majority cannot write at ${node}`);
      deepStrictEqual(await cluster.get(node, 'key', LOCKS), [node]);
    }
  });
}

/** A key is deleted while one replica is cut off for longer than removal takes. That replica must not bring the value back. */
export function registerDeletedWhileReplicaIsAway(): Promise<void> {
  return onCluster(
    THREE_REGIONS,
    async (cluster) => {
      await createLocks(cluster);
      await cluster.put('us-1', 'key', 'value', LOCKS);
      await cluster.settle();
      isolate(cluster, 'ap-1');
      await deleteKey(cluster, 'us-1', 'key', LOCKS.in);
      await cluster.time.sleep(2 * REMOVAL_MS);
      cluster.heal();
      await cluster.settle();
      deepStrictEqual(await cluster.get('ap-1', 'key', LOCKS), [], 'a deleted key is back');
      // The other two would outvote an old value. So ask a majority that needs ap-1.
      cluster.crash('eu-1');
      await cluster.settle();
      deepStrictEqual(
        await cluster.get('ap-1', 'key', LOCKS),
        [],
        'a deleted key is back once another replica is down',
      );
    },
    removeSoon,
  );
}

/**
 * A replica misses a write, and gets it by replication only after a younger key was deleted and removed, so it looks like a removed value.
 * Eventual reads at that replica must show it in the end.
 */
export function missedWriteArrivesAfterRemovalOfAnotherKey(): Promise<void> {
  return onCluster(
    THREE_REGIONS,
    async (cluster) => {
      await createLocks(cluster);
      cluster.passes = (_from, to) => to !== 'ap-1';
      await cluster.put('us-1', 'missed', 'value', LOCKS);
      await cluster.time.sleep(200);
      cluster.passes = (_from, to, { kind }) => to !== 'ap-1' || kind !== 'replicationBatch';
      await cluster.put('us-1', 'brief', 'value', LOCKS);
      await deleteKey(cluster, 'us-1', 'brief', LOCKS.in);
      await untilRemoved(cluster, ['us-1', 'eu-1', 'ap-1'], 'brief');
      cluster.passes = () => true;
      await cluster.time.sleep(20_000);
      deepStrictEqual(
        await cluster.get('ap-1', 'missed', { in: LOCKS.in }),
        ['value'],
        'a replica never shows a write',
      );
    },
    removeSoon,
  );
}

/** A namespace is dropped, and made anew. */
export function fencingTokensRiseInNamespaceMadeAnew(): Promise<void> {
  return onCluster(THREE_REGIONS, async (cluster) => {
    let highest = 0;
    for (let round = 0; round < 3; round++) {
      await createLocks(cluster);
      const { version = 0 } = (await cluster.put('eu-1', 'lock', 'mine', LOCKS)).head;
      ok(version > highest, `the token ${version} follows ${highest}`);
      highest = version;
      await cluster.node('us-1').service.drops.drop(LOCKS.in, optionsOf());
    }
  });
}

/** The backup is of another cluster, which went on giving out versions after it. */
export function fencingTokensRiseAfterRestoreIntoNewCluster(): Promise<void> {
  return onCluster(THREE_REGIONS, async (cluster) => {
    await createLocks(cluster);
    const past = {
      version: 5,
      writer: cluster.storeId('us-1') as StoreId,
      timeMs: 1,
      expiresAtMs: null,
      requests: [],
      body: null,
      contentType: '',
      session: EMPTY_VECTOR,
    };
    const record = { key: 'lock', values: [{ body: Uint8Array.of(1), contentType: 'application/octet-stream' }], past };
    await cluster.node('us-1').service.backupRestore.write(LOCKS.in, [record], { replace: false }, optionsOf());
    const { version = 0 } = (await cluster.put('eu-1', 'lock', 'mine', LOCKS)).head;
    ok(version > 1_000_000, `the former cluster may have given out the token ${version}`);
  });
}
