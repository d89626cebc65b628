// @module-tag ci

import { expect, it } from 'vitest';
import { codeOf, onCluster, optionsOf, type TestCluster, THREE_REGIONS } from './cluster.testing.ts';
import { onStrongCluster } from './strong/registers/strong-cluster.testing.ts';

const FOUR_REGIONS = { us: 1, eu: 1, sa: 1, ap: 1 };
/** The keys of these namespaces are not held in ap: what is asked there is passed on. Any two regions are a majority. */
const placement = { us: 1, eu: 1, sa: 1 };

/** Begins an operation every millisecond until the node has stopped, and returns what became of them, each kind once. */
async function outcomesWhileStopping(
  cluster: TestCluster,
  node: string,
  begin: (at: number) => Promise<unknown>,
): Promise<readonly string[]> {
  let isStopped = false;
  const begun: Promise<string>[] = [];
  const stopped = cluster
    .node(node)
    .stop()
    .then(() => {
      isStopped = true;
    });
  for (let at = 0; !isStopped || at < 100; at++) {
    begun.push(codeOf(begin(at)));
    await cluster.time.sleep(1);
  }
  await stopped;
  return [...new Set(await Promise.all(begun))];
}

const operations: Record<string, (cluster: TestCluster, at: number) => Promise<unknown>> = {
  'a write': (cluster, at) => cluster.put('ap-1', `key-${at}`, 'x', { in: 'eventual' }),
  'a write at level quorum': (cluster, at) =>
    cluster.put('ap-1', `key-${at}`, 'x', { in: 'eventual', level: 'quorum' }),
  'a read': (cluster) => cluster.get('ap-1', 'key', { in: 'eventual' }),
  'a read at level quorum': (cluster) => cluster.get('ap-1', 'key', { in: 'eventual', level: 'quorum' }),
  'a listing': (cluster) =>
    cluster.node('ap-1').service.listing.list('eventual', { prefix: '', limit: 10 }, optionsOf()),
  'a strong write': (cluster, at) => cluster.put('ap-1', `key-${at}`, 'x', { in: 'strong', level: 'strong' }),
  'a strong read': (cluster) => cluster.get('ap-1', 'key', { in: 'strong', level: 'strong' }),
};

it.each(Object.keys(operations).flatMap((name) => ['us-1', 'eu-1', 'sa-1'].map((node) => [name, node])))(
  'does not fail %s that another node passes on or takes part in: %s',
  (name, node) =>
    onCluster(FOUR_REGIONS, async (cluster) => {
      await cluster.node('ap-1').service.namespaces.put('eventual', { placement }, optionsOf());
      await cluster.node('ap-1').service.namespaces.put('strong', { placement, mode: 'strong' }, optionsOf());
      await cluster.settle();
      for (const namespace of ['eventual', 'strong']) await cluster.put('us-1', 'key', 'value', { in: namespace });
      await cluster.settle();
      const begin = operations[name] as (typeof operations)[string];
      expect(await outcomesWhileStopping(cluster, node, (at) => begin(cluster, at))).toEqual(['no error']);
    }),
);

it('sends what was chosen to the others before it stops', () =>
  onStrongCluster(THREE_REGIONS, {}, async (clients, cluster) => {
    await clients.put('us-1', 'key', 'old');
    await cluster.settle();
    cluster.split('us-1', 'ap-1');
    await cluster.time.sleep(2_500);
    await clients.put('us-1', 'key', 'acknowledged');
    cluster.heal();
    await cluster.time.sleep(1_500);
    expect(await clients.relaxed('ap-1', 'key')).toBe('old');
    await cluster.node('us-1').stop();
    expect(await clients.relaxed('ap-1', 'key')).toBe('acknowledged');
  }));
