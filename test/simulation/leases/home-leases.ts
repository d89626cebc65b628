import { removeSoon } from '../scenarios/staging.testing.ts';
import { type LeaseRun, OTHER_NAMESPACE } from './lease-cluster.ts';
import { type Action, runWith } from './leases.ts';

const changeSetting: Action = (cluster, random) =>
  void cluster.setLocalReads(random.pick(cluster.nodes), random.pick(['home', 'home', 'home', 'all', 'none'] as const));

const changeOtherSetting: Action = (cluster, random) =>
  void cluster.setLocalReads(
    random.pick(cluster.nodes),
    random.pick(['home', 'all', 'none'] as const),
    OTHER_NAMESPACE,
  );

/**
 * The runs of `leases.ts` with `localReads: home`. The writer stays in a region for a few writes, and then moves on. Of three seeds, one also
 * has transactions, and one has deletes whose rows are soon removed.
 */
export function runSeed(seed: number): Promise<LeaseRun> {
  let node = 'us-1';
  const write: Action = (cluster, random) => {
    if (random.chance(0.6)) node = random.pick(cluster.nodes);
    if (seed % 3 === 1 && random.chance(0.5)) return cluster.transact(node);
    return seed % 3 === 2 && random.chance(0.3) ? cluster.delete(node) : cluster.write(node);
  };
  return runWith(seed, {
    localReads: 'home',
    write,
    prepare: removeSoon,
    moreFaults: [changeSetting, changeOtherSetting],
  });
}
