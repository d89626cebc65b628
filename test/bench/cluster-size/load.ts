import type { Namespace } from '@meridian/core/cluster/placement/namespace';
import { median } from '../statistics.ts';
import { type CountingCluster, cpuMs, numbered } from './counting-cluster.ts';

/** Its own rows, and those of the other regions. Each store has the same load in a cluster of any size. */
const ROWS_PER_STORE_SECOND = 3_000;
/** Longer than a round trip between the farthest regions, so that one round fills all streams. */
const ROUND_MS = 200;

/** The cost of a put while clients in all regions write. It includes heartbeats, and the CPU time includes that of the simulator. */
export async function putsUnderLoad(cluster: CountingCluster, namespace: Namespace, rounds: number) {
  const count = (cluster.shape.storesPerRegion * ROWS_PER_STORE_SECOND * ROUND_MS) / 1_000;
  const puts: Promise<unknown>[] = [];
  const playRound = async (name: string): Promise<void> => {
    for (const [region, key] of numbered(name, count).entries()) {
      const put = cluster.put(namespace, key, region);
      // Awaited below.
      put.catch(() => undefined);
      puts.push(put);
      await cluster.time.sleep(ROUND_MS / count);
    }
  };

  await playRound('warm-up');
  let messages = 0;
  const timesMs: number[] = [];
  for (const name of numbered('round', rounds)) {
    const beforeMs = cpuMs();
    messages += (await cluster.costOf(() => playRound(name))).messages;
    timesMs.push(cpuMs() - beforeMs);
  }
  await Promise.all(puts);
  return { loadedPutMessages: messages / rounds / count, loadedPutMicroseconds: (1_000 * median(timesMs)) / count };
}
