// A strong namespace is watched while one of its three replicas is down.

import { deepStrictEqual, ok } from 'node:assert';
import { onCluster, THREE_REGIONS } from '@meridian/server/node/cluster.testing';
import { createLocks, isolate, LOCKS } from './staging.testing.ts';
import { Watcher } from './watcher.testing.ts';

/** Only the stream of eu-1 would bring its last write to us-1. */
export function watchersNodeRestartsInOutage(): Promise<void> {
  return onCluster(THREE_REGIONS, async (cluster) => {
    await createLocks(cluster);
    cluster.crash('us-1');
    await cluster.put('eu-1', 'missed', 'on', LOCKS);
    await cluster.settle();
    cluster.crash('eu-1');
    await cluster.start('us-1');
    await cluster.time.sleep(2_000);
    const watcher = new Watcher(cluster, LOCKS.in);
    await watcher.connect('us-1');
    await cluster.settle();
    deepStrictEqual(watcher.keys, new Set(['missed']));
    for (let round = 0; round < 60; round++) {
      ok((watcher.stalenessMs ?? Infinity) < 12_000, `a watcher may be ${watcher.stalenessMs} ms behind`);
      await Promise.all(['us-1', 'ap-1'].map((node) => cluster.put(node, 'busy', 'on', LOCKS)));
    }
  });
}

export function watchersNodeIsInMinority(): Promise<void> {
  return onCluster(THREE_REGIONS, async (cluster) => {
    await createLocks(cluster);
    const watcher = new Watcher(cluster, LOCKS.in);
    await watcher.connect('us-1');
    isolate(cluster, 'us-1');
    await cluster.put('eu-1', 'missed', 'on', LOCKS);
    await cluster.time.sleep(12_000);
    ok((watcher.stalenessMs ?? Infinity) > 10_000, 'a watcher claims a write that it lacks');
  });
}

/** A replica whose disk fails soon after its start keeps responding to pings, but its stream cannot bring what it has last proposed. */
export function replicaCannotWrite(): Promise<void> {
  return onCluster(THREE_REGIONS, async (cluster) => {
    await createLocks(cluster);
    cluster.crash('us-1');
    await cluster.start('us-1');
    await cluster.time.sleep(2_000);
    const watcher = new Watcher(cluster, LOCKS.in);
    await watcher.connect('eu-1');
    await cluster.put('us-1', 'last', 'on', LOCKS);
    cluster.disk('us-1').failureShare = 1;
    for (let second = 0; second < 30; second++) {
      await Promise.all([cluster.put('eu-1', 'busy', 'on', LOCKS), cluster.time.sleep(1_000)]);
      if (second > 10)
        ok((watcher.stalenessMs ?? Infinity) < 12_000, `a watcher may be ${watcher.stalenessMs} ms behind`);
    }
  });
}
