// A machine sleeps while the others go on, and gets no packets for a while after it has woken.

import { ok } from 'node:assert';
import { onCluster, type TestCluster, THREE_REGIONS } from '@meridian/server/node/cluster.testing';
import { Watcher } from './watcher.testing.ts';

const SLEEP_MS = 6_000;
const LATE_MS = 2_000;

/** Resolves when the machine has woken. */
async function sleep(cluster: TestCluster, node: string): Promise<void> {
  void cluster.simulated.suspendDuring(cluster.member(node), () => cluster.time.sleep(SLEEP_MS), LATE_MS);
  await cluster.time.sleep(SLEEP_MS + 1);
}

/** It sleeps at different moments, so that a `progress` also comes before the first page after the sleep. */
export function watchersNodeHasSlept(): Promise<void> {
  return onCluster(THREE_REGIONS, async (cluster) => {
    const watcher = new Watcher(cluster);
    await watcher.connect('ap-1');
    for (let sleeps = 0; sleeps < 8; sleeps++) {
      await cluster.time.sleep(4_000);
      ok((watcher.stalenessMs ?? Infinity) < 3_000, 'a watcher does not become fresh');
      await cluster.put('ap-1', 'key', 'on');
      await cluster.time.sleep(sleeps * 130);
      await sleep(cluster, 'ap-1');
      watcher.stalenessMs = null;
      for (let waitedMs = 0; waitedMs < LATE_MS - 100; waitedMs += 100) {
        await cluster.time.sleep(100);
        ok((watcher.stalenessMs ?? Infinity) > SLEEP_MS, `a watcher claims to be ${watcher.stalenessMs} ms behind`);
      }
    }
  });
}

export function wallClockIsSetAhead(): Promise<void> {
  return onCluster(THREE_REGIONS, async (cluster) => {
    const member = cluster.member('ap-1');
    await cluster.time.sleep(2_000);
    cluster.simulated.jumpClock(member, 3_600_000);
    await cluster.time.sleep(2_000);
    const stalenessMs = member.process?.node.metrics().stalenessMs ?? Infinity;
    ok(stalenessMs < 2_000, `a node is ${stalenessMs} ms stale long after its clock was set`);
  });
}

export const FOR_CI = [watchersNodeHasSlept];
