import { STREAM_LIMITS } from '@meridian/server/node/runtime/limits';
import {
  onCluster,
  optionsOf,
  type Regions,
  type TestCluster,
} from '../../../packages/server/src/node/cluster.testing.ts';
import { LOCKS, removeSoon, unlessRejected } from './staging.testing.ts';

export const MB = 1_000_000;

export function onLinks(
  mbit: number,
  regions: Regions,
  play: (cluster: TestCluster) => Promise<void>,
  bulkBytesPerSecondMax = Number.POSITIVE_INFINITY,
): Promise<void> {
  return onCluster(regions, play, (cluster) => {
    const { simulated } = cluster;
    removeSoon(cluster);
    simulated.streamLimits = STREAM_LIMITS;
    simulated.linkLimits = { bulkBytesPerSecondMax };
    simulated.network.wires.mbit = mbit;
  });
}

export function putBytes(cluster: TestCluster, namespace: string, key: string, body: Uint8Array, timeoutMs = 20_000) {
  const options = optionsOf({ level: namespace === LOCKS.in ? 'strong' : 'eventual', timeoutMs });
  const value = { body, contentType: 'application/octet-stream' };
  return unlessRejected(cluster.node('us-1').service.keyValues.put(namespace, key, value, undefined, options));
}

/** The bytes that cross for some work and its consequences, beyond those of an idle cluster. */
export async function bytesOf(cluster: TestCluster, work: () => Promise<unknown>): Promise<number> {
  const { wires } = cluster.simulated.network;
  const [before, beganAtMs] = [wires.bytes, cluster.time.nowMs];
  await work();
  await cluster.settle();
  const after = wires.bytes;
  await cluster.time.sleep(cluster.time.nowMs - beganAtMs);
  return after - before - (wires.bytes - after);
}
