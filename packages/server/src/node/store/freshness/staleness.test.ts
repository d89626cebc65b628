import { describe, expect, it } from 'vitest';
import { onCluster, optionsOf, type TestCluster, THREE_REGIONS } from '../../cluster.testing.ts';
import { CHOSEN_VALUE_DELAY_MS_MAX, PING_MS } from '../../runtime/limits.ts';
import type { NamespaceChange } from '../../service/namespaces.ts';
import { manualClock, storedKey, stub } from '../context.testing.ts';
import type { NodeContext } from '../context.ts';
import { rowStalenessMsInNamespace } from './staleness.ts';

/** The most that a healthy cluster states: a ping, and the report that follows it. */
const USUAL_MS = 2 * PING_MS + 300;

async function create(cluster: TestCluster, namespaces: Readonly<Record<string, NamespaceChange>>): Promise<void> {
  for (const [name, settings] of Object.entries(namespaces))
    await cluster.node('us-1').service.namespaces.put(name, settings, optionsOf());
  await cluster.settle();
}

/** What an eventual read at us-1 states. */
async function stalenessIn(cluster: TestCluster, namespace: string): Promise<number | null> {
  const { head } = await cluster.node('us-1').service.keyValues.get(namespace, 'key', optionsOf());
  return head.receipt.stalenessMs;
}

const about = (ms: number) => expect.toSatisfy((stated: number) => stated >= ms && stated <= ms + USUAL_MS);

describe('the staleness that a result states', () => {
  it('grows while a replica is away, is unknown until that has reported, and ignores other regions', () =>
    onCluster(THREE_REGIONS, async (cluster) => {
      await create(cluster, { pair: { placement: { us: 1, eu: 1 } } });
      const both = async () => [await stalenessIn(cluster, 'default'), await stalenessIn(cluster, 'pair')];
      expect(await both()).toEqual([about(0), about(0)]);
      cluster.crash('ap-1');
      await cluster.time.sleep(5_000);
      expect(await both()).toEqual([about(5_000), about(0)]);
      cluster.crash('us-1');
      await cluster.start('us-1');
      await cluster.settle();
      expect(await both()).toEqual([null, about(0)]);
    }));

  it('counts an absent node of a shared store only for strong keys, and only until streams have its values', () =>
    onCluster({ us: 1, eu: { sharing: 2 } }, async (cluster) => {
      await create(cluster, { exact: { mode: 'strong' } });
      const both = async () => [await stalenessIn(cluster, 'default'), await stalenessIn(cluster, 'exact')];
      cluster.crash('eu-2');
      await cluster.time.sleep(5_000);
      expect(await both()).toEqual([about(0), about(5_000)]);
      await cluster.time.sleep(CHOSEN_VALUE_DELAY_MS_MAX);
      expect(await both()).toEqual([about(0), about(CHOSEN_VALUE_DELAY_MS_MAX)]);
    }));

  it('is that of the store which has taken a write, and unknown if the write was forwarded', () =>
    onCluster({ us: 1, eu: 1 }, async (cluster) => {
      await create(cluster, { far: { placement: { eu: 1 } } });
      const stated = async (node: string) =>
        (await cluster.put(node, 'key', 'value', { in: 'far' })).head.receipt.stalenessMs;
      expect([await stated('eu-1'), await stated('us-1')]).toEqual([0, null]);
    }));
});

it.each([
  ['only the replicas of its key', {}, 100],
  ['all stores while keys are moving', { layoutChange: {} }, 900],
  ['all stores during a bootstrap', { isBootstrapped: false }, 900],
  ['all stores in a strong namespace', { mode: 'strong' }, 900 + CHOSEN_VALUE_DELAY_MS_MAX],
  ['all stores if each region has one', { hasRegionOfSeveralStores: false }, 900],
])('the staleness of a row counts %s', (_name, situation, expected) => {
  const given = { mode: 'eventual', isBootstrapped: true, hasRegionOfSeveralStores: true, ...situation };
  const nodesAt = (caughtUpAsOfMs: number) => [
    { region: 'eu', caughtUpAsOfMs, registersCaughtUpAsOfMs: caughtUpAsOfMs },
  ];
  const nodes: Record<string, object[]> = { us: [{ region: 'us' }], 'eu-1': nodesAt(900), 'eu-2': nodesAt(100) };
  const context = stub<NodeContext>({
    bootstrap: { isBootstrapped: () => given.isBootstrapped },
    catalog: { ...given, replicas: () => [{ store: 'us' }, { store: 'eu-1' }, { store: 'without-nodes' }] },
    clock: manualClock(1_000),
    peers: {
      nodesOf: (name) => nodes[name] ?? [],
      otherStores: () => Object.entries(nodes).slice(1),
      sharesStore: ({ region }) => region === 'us',
      nodesSharingOwnStore: () => [],
    },
    sleeps: { sleptSinceMs: () => 0 },
  });
  expect(rowStalenessMsInNamespace(context, stub({ mode: given.mode, placement: 'all' }), storedKey('cart'))).toBe(
    expected,
  );
});
