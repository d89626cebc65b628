import { deepStrictEqual, ok } from 'node:assert';
import { onCluster, optionsOf, type Regions, type TestCluster } from '@meridian/server/node/cluster.testing';
import { SimulatedServer } from '../ports/simulated-database.ts';
import { countAtUsAndEu, deleteForGood, EXACT, increment, withQuickRemoval } from './lost-rows.testing.ts';

/** Runs `play` on a cluster in which the nodes `onDatabase` each have a database of their own. */
export function onDatabases(
  regions: Regions,
  onDatabase: readonly string[],
  play: (cluster: TestCluster) => Promise<void>,
): Promise<void> {
  return onCluster(regions, play, (cluster) => {
    withQuickRemoval(cluster);
    for (const node of onDatabase) cluster.member(node).disk = cluster.simulated.newServer();
  });
}

export function databaseOf(cluster: TestCluster, node: string): SimulatedServer {
  const { disk } = cluster.member(node);
  ok(disk instanceof SimulatedServer);
  return disk;
}

export async function problemsAt(cluster: TestCluster, node: string): Promise<string> {
  return (await cluster.node(node).service.status.health()).problems.join(' | ');
}

/** Writes the keys `kept` and `gone`, as eventual and as strong ones, and the counter `n`. */
export async function writeYesterday(cluster: TestCluster): Promise<void> {
  await cluster.node('eu-1').service.namespaces.put('exact', { mode: 'strong' }, optionsOf());
  for (const key of ['kept', 'gone']) {
    await cluster.put('us-1', key, 'old');
    await cluster.put('us-1', key, 'old', EXACT);
  }
  await countAtUsAndEu(cluster);
}

/** Overwrites `kept`, deletes `gone` for good, and counts on. */
export async function writeToday(cluster: TestCluster): Promise<void> {
  await cluster.put('us-1', 'kept', 'new');
  await cluster.put('us-1', 'kept', 'new', EXACT);
  await increment(cluster, 'us-1');
  await cluster.node('eu-1').service.keyValues.delete('exact', 'gone', undefined, optionsOf(EXACT));
  await cluster.settle();
  await deleteForGood(cluster, 'eu-1', 'gone');
}

/** Every node shows the result of `writeToday`. */
export async function expectToday(cluster: TestCluster, count = '3'): Promise<void> {
  for (const { name } of cluster.simulated.alive) {
    const reads = [
      ...['kept', 'gone', 'n'].map((key) => cluster.get(name, key)),
      ...['kept', 'gone'].map((key) => cluster.get(name, key, EXACT)),
      cluster.get(name, 'gone', { in: 'exact' }),
    ];
    deepStrictEqual([name, ...(await Promise.all(reads))], [name, ['new'], [], [count], ['new'], [], []]);
  }
}
