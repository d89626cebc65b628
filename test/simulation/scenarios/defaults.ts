// What the namespace `default` is like in a new cluster and in an old one, whose nodes must never disagree about that.

import { deepStrictEqual, ok } from 'node:assert';
import { isInCatalog } from '@meridian/core/cluster/definitions/namespace-definition';
import { withStoreHistory } from '@meridian/core/cluster/placement/plan/continued-layout';
import { PROTOCOL_METADATA } from '@meridian/server/ports/store';
import {
  codeOf,
  layoutOf,
  onCluster,
  optionsOf,
  type TestCluster,
  THREE_REGIONS,
  withOldDefaults,
} from '../../../packages/server/src/node/cluster.testing.ts';
import { beginChange, changeTo } from '../../../packages/server/src/node/layout/rebalance/changing-cluster.testing.ts';
import { isolate } from './staging.testing.ts';

const NODES = ['us-1', 'us-2', 'us-3', 'us-4'];
const KEYS = Array.from({ length: 24 }, (_none, at) => `{cart${at >> 1}}.${at}`);

async function ensureSettings(cluster: TestCluster, wanted: object, nodes = NODES): Promise<void> {
  for (const node of nodes) {
    const { placement, partitionBy } = await cluster.node(node).service.namespaces.find('default', optionsOf());
    deepStrictEqual({ placement, partitionBy }, wanted, node);
  }
}

async function ensureKeys(cluster: TestCluster, node: string, keys = KEYS): Promise<void> {
  for (const key of keys)
    deepStrictEqual(await cluster.get(node, key, { level: 'quorum' }), [key], `${key} at ${node}`);
}

/** A namespace that is created while a region loses a store is placed for the layout that is to come. */
export function namespaceIsCreatedDuringChange(): Promise<void> {
  const play = async (cluster: TestCluster): Promise<void> => {
    await beginChange(cluster, layoutOf({ us: 2 }).regions);
    const { placement } = await cluster.node('us-1').service.namespaces.create('orders', {}, optionsOf());
    deepStrictEqual(placement, 'all');
  };
  return onCluster({ us: 3 }, play);
}

/** Clients write from the first moment on, while the nodes start one by one. */
export function newClusterKeepsThreeCopies(): Promise<void> {
  const play = async (cluster: TestCluster): Promise<void> => {
    for (const node of NODES) cluster.wipe(node);
    const writes: Promise<string[]>[] = [];
    for (const node of NODES) {
      await cluster.start(node);
      for (const key of KEYS.map((one) => one + node)) {
        writes.push(codeOf(cluster.put(node, key, key)).then((code) => (code === 'no error' ? [key] : [])));
        await cluster.time.sleep(100);
      }
    }
    const written = (await Promise.all(writes)).flat();
    ok(written.length >= KEYS.length, 'the cluster has taken no writes');
    await cluster.settle();
    await ensureSettings(cluster, { placement: { us: 3 }, partitionBy: 'tag' });
    await cluster.node('us-2').service.namespaces.put('names', { mode: 'strong' }, optionsOf());
    deepStrictEqual((await cluster.node('us-1').service.namespaces.find('names', optionsOf())).placement, { us: 3 });
    cluster.wipe('us-3');
    await ensureKeys(cluster, 'us-1', written);
    await cluster.start('us-3');
    await ensureSettings(cluster, { placement: { us: 3 }, partitionBy: 'tag' }, ['us-3']);
    await cluster.settle();
    await ensureKeys(cluster, 'us-3', written);
  };
  return onCluster({ us: 4 }, play);
}

function onOneMachine(cluster: TestCluster): void {
  cluster.changeClusterFile((region) => ({
    ...region,
    nodes: region.nodes.map((node, at) => ({ ...node, peer: `10.0.0.1:${9001 + at}` })),
  }));
}

async function placementOfNew(cluster: TestCluster, name: string, settings = {}) {
  return (await cluster.node('us-1').service.namespaces.put(name, settings, optionsOf())).namespace.placement;
}

export function oneMachineKeepsOneCopyUnlessAsked(): Promise<void> {
  const play = async (cluster: TestCluster): Promise<void> => {
    await ensureSettings(cluster, { placement: 'all', partitionBy: 'tag' });
    deepStrictEqual(await placementOfNew(cluster, 'plain'), 'all');
    deepStrictEqual(await placementOfNew(cluster, 'asked', { placement: { us: 3 } }), { us: 3 });
    const changed = await cluster.node('us-2').service.namespaces.put('asked', { defaultTtlSeconds: 60 }, optionsOf());
    deepStrictEqual(changed.namespace.placement, { us: 3 });
  };
  return onCluster({ us: 4 }, play, onOneMachine);
}

/**
 * The first release agreed on no layout, so only the versions in its stores show that the cluster is not new. The
 * stopped nodes start one after another.
 */
export function clusterOfFirstReleaseKeepsItsKeys(): Promise<void> {
  const play = async (cluster: TestCluster): Promise<void> => {
    const nodes = cluster.simulated.members.map(({ name }) => name);
    for (const key of KEYS) await cluster.put('us-1', key, key);
    await cluster.settle();
    for (const node of nodes) {
      await cluster.member(node).process?.store.setMetadataEntry(PROTOCOL_METADATA, '{"madeBy":9}');
      cluster.crash(node);
      cluster.disk(node).loseRows(isInCatalog);
    }
    cluster.simulated.keepsOldDefaults = false;
    for (const node of nodes) {
      await cluster.start(node);
      await cluster.time.sleep(3_000);
    }
    await cluster.settle();
    for (const node of nodes) await ensureKeys(cluster, node);
    await ensureSettings(cluster, { placement: 'all', partitionBy: undefined }, nodes);
  };
  return onCluster({ us: 2, eu: 1, ap: 1 }, play, withOldDefaults);
}

/** In the end, no disk is left that the earlier release has made. */
export function oldClusterKeepsItsDefault(): Promise<void> {
  return onCluster(
    { us: 2, eu: 1, ap: 1 },
    async (cluster) => {
      const nodes = cluster.simulated.members.map(({ name }) => name);
      for (const key of KEYS) await cluster.put('us-1', key, key);
      await cluster.settle();
      cluster.simulated.keepsOldDefaults = false;
      for (const node of nodes) {
        cluster.wipe(node);
        await cluster.start(node);
        await cluster.settle();
        await ensureKeys(cluster, node);
      }
      await ensureSettings(cluster, { placement: 'all', partitionBy: undefined }, nodes);
    },
    withOldDefaults,
  );
}

/** With one store in each region, both definitions place keys alike. So a node that starts alone need not wait for the others. */
export function firstNodeOfThreeRegionsTakesWrites(): Promise<void> {
  const play = async (cluster: TestCluster): Promise<void> => {
    const nodes = cluster.simulated.members.map(({ name }) => name);
    for (const node of nodes) cluster.wipe(node);
    await cluster.start('us-1');
    await cluster.node('us-1').service.layout.startAlone(optionsOf());
    for (const key of KEYS) await cluster.put('us-1', key, key);
    for (const node of nodes.slice(1)) await cluster.start(node);
    await cluster.settle();
    await ensureSettings(cluster, { placement: 'all', partitionBy: 'tag' }, nodes);
    await ensureKeys(cluster, 'ap-1');
  };
  return onCluster({ us: 1, eu: 1, ap: 1 }, play);
}

/** The cluster began with two stores in a region, so its `default` is not the built-in one. Only the history in its file still shows that. */
export function newDiskOfShrunkClusterLosesNoWrite(): Promise<void> {
  const play = async (cluster: TestCluster): Promise<void> => {
    const { simulated } = cluster;
    await changeTo(cluster, THREE_REGIONS);
    cluster.crash('us-2');
    cluster.wipe('us-1');
    const regions = withStoreHistory(simulated.layout.regions, layoutOf(THREE_REGIONS).regions);
    simulated.layout = { ...simulated.layout, regions };
    isolate(cluster, 'us-1');
    await cluster.start('us-1');
    await cluster.settle();
    await cluster.node('us-1').service.layout.startAlone(optionsOf());
    deepStrictEqual(await codeOf(cluster.put('us-1', 'key', 'key')), 'QUORUM_UNAVAILABLE');
    cluster.heal();
    await cluster.put('us-1', 'key', 'key', { timeoutMs: 10_000 });
    await cluster.settle();
    await ensureKeys(cluster, 'eu-1', ['key']);
  };
  return onCluster({ us: 2, eu: 1, ap: 1 }, play);
}

/** A region of two stores has left, of which the file keeps no history. The write arrives before the node has met a peer. */
export function firstWriteOnNewDiskWaitsForPeers(): Promise<void> {
  const play = async (cluster: TestCluster): Promise<void> => {
    await changeTo(cluster, THREE_REGIONS);
    for (const node of ['sa-1', 'sa-2']) cluster.crash(node);
    cluster.wipe('us-1');
    cluster.simulated.layout = layoutOf(THREE_REGIONS);
    await cluster.start('us-1');
    await cluster.node('us-1').service.layout.startAlone(optionsOf());
    await cluster.put('us-1', 'key', 'key', { timeoutMs: 5_000 });
    await cluster.settle();
    await ensureKeys(cluster, 'eu-1', ['key']);
  };
  return onCluster({ ...THREE_REGIONS, sa: 2 }, play);
}
