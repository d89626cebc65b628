// A synchronous standby is promoted, and the former primary goes on serving reads.

import { deepStrictEqual } from 'node:assert';
import { onCluster, type TestCluster } from '../../../packages/server/src/node/cluster.testing.ts';
import type { SimulatedServer } from '../ports/simulated-database.ts';
import { createLocks, LOCKS } from './staging.testing.ts';

const databaseOf = (cluster: TestCluster) => cluster.member('us-1').disk as SimulatedServer;

/** The reader writes nothing and gets no notice of the commit, so nothing fails on its own connections. */
export function readerLeavesFormerPrimary(): Promise<void> {
  return onCluster({ us: { sharing: 2 } }, async (cluster) => {
    await createLocks(cluster);
    await cluster.put('us-1', 'key', 'old', LOCKS);
    await cluster.settle();
    const id = cluster.storeId('us-1');
    cluster.passes = (_from, _to, message) => message.kind !== 'committed';
    databaseOf(cluster).promote();
    await cluster.put('us-1', 'key', 'new', LOCKS);
    deepStrictEqual(await cluster.get('us-2', 'key', LOCKS), ['new'], 'a strong read is stale');
    await cluster.settle();
    deepStrictEqual(cluster.storeId('us-2'), id, 'the store reports a loss');
  });
}

export function readerMissesPromotion(): Promise<void> {
  return onCluster({ us: { sharing: 2 } }, async (cluster) => {
    await cluster.settle();
    const id = cluster.storeId('us-1');
    cluster.passes = () => false;
    databaseOf(cluster).promote();
    await cluster.put('us-1', 'key', 'new');
    cluster.passes = () => true;
    await cluster.settle();
    deepStrictEqual(await cluster.get('us-2', 'key'), ['new'], 'us-2 stays with the former primary');
    deepStrictEqual(cluster.storeId('us-2'), id, 'the store reports a loss');
  });
}

export function otherRegionsShowWarningsOfDatabase(): Promise<void> {
  return onCluster({ us: { sharing: 2 }, eu: 1 }, async (cluster) => {
    const shown = async () => {
      await cluster.settle();
      const nodes = (await cluster.node('eu-1').service.status.regions()).flatMap((region) => region.nodes);
      const { warnings, problems } = nodes.find(({ name }) => name === 'us-2') ?? {};
      return { warnings, problems };
    };
    databaseOf(cluster).warnings = [{ text: 'always' }, { text: 'for strong', isForStrongOnly: true }];
    deepStrictEqual(await shown(), { warnings: ['always'], problems: [] });
    await createLocks(cluster);
    deepStrictEqual(await shown(), { warnings: ['always', 'for strong'], problems: [] });
    databaseOf(cluster).warnings = [];
    deepStrictEqual(await shown(), { warnings: [], problems: [] });
  });
}
