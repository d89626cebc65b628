// Nodes restart at new addresses, as pods do, and their peers' DNS keeps the old ones for a while.

import { deepStrictEqual, ok } from 'node:assert';
import type { NodeName } from '@meridian/core/base/ids';
import { onCluster, type TestCluster, THREE_REGIONS } from '@meridian/server/node/cluster.testing';
import { createLocks, LOCKS, unlessRejected, until } from './staging.testing.ts';

const DNS_CACHE_MS = 30_000;

const passes = (cluster: TestCluster, node: string): boolean => cluster.node(node).service.status.isReadyWithData();

async function restartAtNewAddress(cluster: TestCluster, node: string, staleMs: number): Promise<void> {
  const { network } = cluster.simulated;
  cluster.crash(node);
  network.staleAddresses.add(node as NodeName);
  cluster.time.at(staleMs, () => {
    network.staleAddresses.delete(node as NodeName);
    cluster.heal();
  });
  await cluster.start(node);
}

/** Both peers of us-1 dial it, because its name sorts last. */
export function rolloutKeepsStrongWrites(): Promise<void> {
  return onCluster(THREE_REGIONS, async (cluster) => {
    await createLocks(cluster);
    await restartAtNewAddress(cluster, 'us-1', DNS_CACHE_MS);
    await until(cluster, 'us-1 passes', () => passes(cluster, 'us-1'));
    await cluster.time.sleep(1_000);
    cluster.crash('eu-1');
    await cluster.time.sleep(1_000);
    ok(await unlessRejected(cluster.put('ap-1', 'lock', 'held', LOCKS)), 'a strong write has failed');
  });
}

export function waitForPeersEnds(): Promise<void> {
  return onCluster(THREE_REGIONS, async (cluster) => {
    await restartAtNewAddress(cluster, 'us-1', 4 * DNS_CACHE_MS);
    await cluster.time.sleep(58_000);
    deepStrictEqual([cluster.node('us-1').service.status.isReady(), passes(cluster, 'us-1')], [true, false]);
    await cluster.time.sleep(3_000);
    ok(passes(cluster, 'us-1'), 'the node still waits');
  });
}
