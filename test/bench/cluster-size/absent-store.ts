import { MeridianError } from '@meridian/core/base/errors';
import type { Namespace } from '@meridian/core/cluster/placement/namespace';
import { type CountingCluster, numbered } from './counting-cluster.ts';

const KEYS = 200;
const STALENESS_MS_MAX = 3_000;

/**
 * Stops a store of the last region, and reads with bounded staleness in the first. Returns the percentage of the reads that fail, among all
 * keys and among those of which that store is no replica.
 */
export async function boundedReadsWithStoreDown(cluster: CountingCluster, namespace: Namespace) {
  const keys = numbered('bounded', KEYS);
  const absent = cluster.members.at(-1)!;
  const fails = (key: string): Promise<boolean> =>
    cluster.get(namespace, key, { maxStalenessMs: STALENESS_MS_MAX, timeoutMs: 1_000 }).then(
      () => false,
      (error: unknown) => error instanceof MeridianError || Promise.reject(error),
    );

  await Promise.all(keys.map((key) => cluster.put(namespace, key)));
  cluster.simulated.crash(absent);
  await cluster.time.sleep(STALENESS_MS_MAX + 1_000);
  const outcomes = await Promise.all(keys.map(fails));
  await cluster.simulated.start(absent);
  await cluster.time.sleep(2_000);

  const failed = keys.filter((_key, at) => outcomes[at]);
  const unrelated = failed.filter((key) => !cluster.replicasOf(namespace, key).includes(absent));
  return {
    failedReadsPercent: (100 * failed.length) / KEYS,
    unrelatedFailedReadsPercent: (100 * unrelated.length) / KEYS,
  };
}
