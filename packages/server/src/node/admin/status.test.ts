// @module-tag ci

import { type NodeName, recordKey } from '@meridian/core/base/ids';
import { namespaceIdFor } from '@meridian/core/cluster/definitions/namespace-definition';
import { partitionOf } from '@meridian/core/cluster/placement/partition';
import { carries } from '@meridian/core/protocol/messages.testing';
import { describe, expect, it } from 'vitest';
import { xxh3Hashes } from '../../adapters/system/xxh3-hashes.ts';
import { codeOf, onCluster, optionsOf, type TestCluster, THREE_REGIONS, withOldDefaults } from '../cluster.testing.ts';
import type { RegionStatus } from '../service/status.ts';

async function regionsBy(cluster: TestCluster, node: string): Promise<Record<string, RegionStatus>> {
  return Object.fromEntries((await cluster.node(node).service.status.regions()).map((region) => [region.name, region]));
}

describe('health', () => {
  it('is ok while the store is bootstrapped and writable and all peers can be reached', () =>
    onCluster(THREE_REGIONS, async (cluster) => {
      await cluster.put('us-1', 'key', 'value');
      await cluster.settle();
      const health = await cluster.node('us-1').service.status.health();
      expect(health).toMatchObject({
        status: 'ok',
        node: 'us-1',
        region: 'us',
        version: 'simulated',
        uptimeSeconds: 16,
        store: { id: cluster.storeId('us-1'), name: 'us-1', engine: 'simulated', keys: 1, isFilled: true },
      });
      expect(health.store.sequence).toBe(cluster.member('us-1').process?.store.sequence);
      expect(health.peers[0]?.link).toMatchObject({
        fullForMs: 0,
        queuedBytes: 0,
        via: null,
        sentBytes: { watches: 0 },
      });
      expect(health.peers[0]?.link.sentBytes.heartbeat).toBeGreaterThan(0);
      expect(health.peers).toMatchObject([
        { node: 'eu-1', region: 'eu', reachable: true, rttMs: expect.any(Number), lagMs: 0, version: 'simulated' },
        { node: 'ap-1', region: 'ap', reachable: true, rttMs: expect.any(Number), lagMs: 0, version: 'simulated' },
      ]);
    }));

  it('is degraded while a peer is down, and reports its lag', () =>
    onCluster(THREE_REGIONS, async (cluster) => {
      cluster.split('us-1', 'eu-1');
      await cluster.put('us-1', 'key', 'value');
      await cluster.settle();
      const { status, peers } = await cluster.node('us-1').service.status.health();
      expect(status).toBe('degraded');
      const [eu, ap] = peers;
      expect(eu).toMatchObject({ node: 'eu-1', reachable: false });
      expect(eu?.lagMs).toBeGreaterThan(7_500);
      expect(eu?.lagMs).toBeLessThan(8_500);
      expect(ap).toMatchObject({ node: 'ap-1', reachable: true, lagMs: 0 });
      cluster.heal();
      await cluster.settle();
      expect((await cluster.node('us-1').service.status.health()).status).toBe('ok');
    }));

  it('says which stores other nodes cannot reach', () =>
    onCluster(THREE_REGIONS, async (cluster) => {
      cluster.split('eu-1', 'ap-1');
      await cluster.settle();
      const regions = await cluster.node('us-1').service.status.regions();
      const unreachable = regions.flatMap(({ nodes }) =>
        nodes.map((node) => [node.name, ...(node.unreachable ?? ['unknown'])]),
      );
      expect(unreachable).toEqual([['us-1'], ['eu-1', 'ap-1'], ['ap-1', 'eu-1']]);
    }));

  it('reports the lag of a peer whose request for changes was lost', () =>
    onCluster(THREE_REGIONS, async (cluster) => {
      cluster.crash('eu-1');
      await cluster.put('us-1', 'key', 'value');
      cluster.crash('us-1');
      cluster.passes = (from, to, message) => !(from === 'eu-1' && to === 'us-1' && message.kind === 'follow');
      await cluster.start('us-1');
      await cluster.start('eu-1');
      const lagOfEu = async () =>
        (await cluster.node('us-1').service.status.health()).peers.find(({ node }) => node === 'eu-1')?.lagMs;
      await cluster.settle();
      expect(await lagOfEu()).toBeGreaterThan(1_000);
      cluster.passes = () => true;
      await cluster.settle();
      expect(await lagOfEu()).toBe(0);
    }));

  it('is degraded while the disk is full, until the next successful write', () =>
    onCluster(THREE_REGIONS, async (cluster) => {
      const disk = cluster.disk('us-1');
      disk.isFull = true;
      expect(await codeOf(cluster.put('us-1', 'key', 'value'))).toBe('STORE_FULL');
      expect(await cluster.node('us-1').service.status.health()).toMatchObject({
        status: 'degraded',
        store: { isWritable: false, bytesFree: 0 },
      });
      disk.isFull = false;
      await cluster.put('us-1', 'key', 'value');
      expect(await cluster.node('us-1').service.status.health()).toMatchObject({
        status: 'ok',
        store: { isWritable: true },
      });
    }));

  it('is degraded while the store is being bootstrapped', () =>
    onCluster(THREE_REGIONS, async (cluster) => {
      cluster.passes = (_from, _to, message) => message.kind !== 'replicationBatch';
      cluster.wipe('us-1');
      await cluster.start('us-1');
      await cluster.settle();
      const { status, store, peers } = await cluster.node('us-1').service.status.health();
      expect([status, store.isFilled, ...peers.map(({ reachable }) => reachable)]).toEqual([
        'degraded',
        false,
        true,
        true,
      ]);
    }));

  it('reports that the node is stopping and not ready', () =>
    onCluster(THREE_REGIONS, async (cluster) => {
      const node = cluster.node('us-1');
      expect(node.service.status.isReady()).toBe(true);
      const stopped = node.stop();
      expect(node.service.status.isReady()).toBe(false);
      expect((await node.service.status.health()).status).toBe('stopping');
      await stopped;
    }));
});

describe('regions', () => {
  it('show what is wrong with a node, as seen from any other', () =>
    onCluster(THREE_REGIONS, async (cluster) => {
      const problems = async () => {
        await cluster.time.sleep(1_000);
        const seen = Object.values(await regionsBy(cluster, 'ap-1')).flatMap(({ nodes }) => nodes);
        return seen.flatMap((node) => node.problems.map((problem) => `${node.name}: ${problem}`));
      };
      expect(await problems()).toEqual([]);
      cluster.disk('us-1').isFull = true;
      await codeOf(cluster.put('us-1', 'key', 'value'));
      cluster.crash('eu-1');
      cluster.member('eu-1').clockOffsetMs = -600_000;
      await cluster.start('eu-1');
      await cluster.settle();
      expect(await problems()).toEqual([
        'us-1: its disk is full, so it rejects writes',
        "eu-1: its clock is 10 min behind the cluster's",
      ]);
      expect((await cluster.node('us-1').service.status.health()).problems).toHaveLength(1);
      cluster.disk('us-1').isFull = false;
      cluster.passes = (_from, _to, message) => message.kind !== 'replicationBatch';
      cluster.wipe('eu-1');
      cluster.member('eu-1').clockOffsetMs = 0;
      await cluster.start('eu-1');
      await cluster.settle();
      expect(await problems()).toEqual([
        'eu-1: its store is bootstrapping, and does not count towards quorums until that is complete',
      ]);
    }));

  it('show the state that each node has in its own health, which asking does not change', () =>
    onCluster(THREE_REGIONS, async (cluster) => {
      const statesAt = async (node: string) => {
        await cluster.settle();
        return (await cluster.node(node).service.status.regions()).map(({ nodes }) => nodes[0]?.state);
      };
      const id = cluster.storeId('ap-1');
      cluster.crash('ap-1');
      for (const peer of ['us-1', 'eu-1']) cluster.split('ap-1', peer);
      await cluster.start('ap-1');
      cluster.node('eu-1').drain();
      expect(await statesAt('us-1')).toEqual(['serving', 'stopping', null]);
      expect(await statesAt('eu-1')).toEqual(['serving', 'stopping', null]);
      const { status } = cluster.node('ap-1').service;
      expect([(await status.health()).state, status.isReady()]).toEqual(['verifying', true]);
      expect(await statesAt('ap-1')).toEqual([null, null, 'verifying']);
      expect(cluster.storeId('ap-1')).toBe(id);
    }));

  it('show each node as this one sees it, and their sums', () =>
    onCluster({ us: 2, eu: 1 }, async (cluster) => {
      await cluster.node('us-1').service.namespaces.put('near', { placement: { us: 1 } }, optionsOf());
      for (let at = 0; at < 40; at++) await cluster.put('us-1', `key-${at}`, 'value', { in: 'near' });
      await cluster.settle();
      const { us, eu } = await regionsBy(cluster, 'us-1');
      const [first, second] = us?.nodes ?? [];
      expect(first).toMatchObject({ name: 'us-1', http: '-', store: 'us-1', reachable: true, rttMs: 0, lagMs: 0 });
      expect(second).toMatchObject({ name: 'us-2', reachable: true, lagMs: 0 });
      expect(second?.rttMs).toBeGreaterThan(0);
      expect(us?.keys).toBe(40);
      expect((first?.keys ?? 0) + (second?.keys ?? 0)).toBe(40);
      for (const node of [first, second]) expect(node?.keys).toBeGreaterThan(1);
      expect(us?.bytes).toBe((first?.bytes ?? 0) + (second?.bytes ?? 0));
      expect(us).toMatchObject({ reachable: true, rttMs: 0, lagMs: 0 });
      expect(eu).toMatchObject({ reachable: true, keys: 0, lagMs: 0 });
      expect(eu?.rttMs).toBeGreaterThan(second?.rttMs ?? 0);
    }));

  it('that are cut off show their lag, but not what they hold', () =>
    onCluster(
      { us: 2, eu: 1 },
      async (cluster) => {
        for (const node of ['us-1', 'us-2']) cluster.split(node, 'eu-1');
        for (let at = 0; at < 40; at++) await cluster.put('us-1', `key-${at}`, 'value');
        await cluster.settle();
        const { us, eu } = await regionsBy(cluster, 'us-1');
        expect(us).toMatchObject({ reachable: true, keys: 40 });
        expect(eu).toMatchObject({ reachable: false, keys: null, bytes: null });
        expect(eu?.lagMs).toBeGreaterThan(7_500);
      },
      withOldDefaults,
    ));

  it('with one node down can be reached, and show the lag of that node', () =>
    onCluster({ us: 2, eu: 1 }, async (cluster) => {
      cluster.crash('us-2');
      for (let at = 0; at < 40; at++) await cluster.put('eu-1', `key-${at}`, 'value');
      await cluster.settle();
      const { us } = await regionsBy(cluster, 'eu-1');
      expect(us?.nodes.map(({ reachable }) => reachable)).toEqual([true, false]);
      expect(us?.nodes[0]?.lagMs).toBe(0);
      expect(us?.reachable).toBe(true);
      expect(us?.lagMs).toBeGreaterThan(7_500);
    }));

  it('are returned in time if a connected node does not report what it holds', () =>
    onCluster({ us: 2, eu: 1 }, async (cluster) => {
      cluster.passes = (_from, to, message) => !(to === 'us-2' && carries(message, 'status'));
      const askedAtMs = cluster.time.nowMs;
      const { us } = await regionsBy(cluster, 'us-1');
      expect(cluster.time.nowMs - askedAtMs).toBeLessThan(1_600);
      expect(us?.nodes[1]).toMatchObject({ reachable: true, keys: null, bytes: null });
      expect(us?.keys).not.toBeNull();
      expect(us?.keys).toBe(us?.nodes[0]?.keys);
    }));
});

describe('the ring', () => {
  it('lists the replicas of a key nearest first, with reasons', () =>
    onCluster(THREE_REGIONS, async (cluster) => {
      const response = await cluster.node('ap-1').service.status.ring('default', 'cart');
      const [usMs, euMs] = cluster
        .node('ap-1')
        .metrics()
        .peers.map(({ rttMs }) => rttMs);
      expect(usMs).toBeLessThan(euMs ?? 0);
      expect(response).toEqual({
        key: 'cart',
        namespace: 'default',
        partition: partitionOf(xxh3Hashes.text, recordKey(namespaceIdFor('default', 1), 'cart'), 'key'),
        placement: 'all',
        preferenceList: [
          {
            store: 'ap-1',
            region: 'ap',
            nodes: ['ap-1'],
            reachable: true,
            why: "the only store of ap; this node's own store",
          },
          {
            store: 'us-1',
            region: 'us',
            nodes: ['us-1'],
            reachable: true,
            why: `the only store of us; round trip ${usMs} ms`,
          },
          {
            store: 'eu-1',
            region: 'eu',
            nodes: ['eu-1'],
            reachable: true,
            why: `the only store of eu; round trip ${euMs} ms`,
          },
        ],
      });
    }));

  it('shows which replica cannot be reached, and which distance is unknown', () =>
    onCluster(THREE_REGIONS, async (cluster) => {
      for (const node of ['us-1', 'eu-1', 'ap-1']) cluster.crash(node);
      await cluster.start('us-1');
      await cluster.settle();
      const { preferenceList } = await cluster.node('us-1').service.status.ring('default', 'cart');
      expect(preferenceList.map(({ reachable }) => reachable)).toEqual([true, false, false]);
      for (const { why } of preferenceList.slice(1)) expect(why).toMatch(/^the only store of .*; round trip unknown$/);
    }));

  it('explains the choice among several stores of a region', () =>
    onCluster(
      { us: 2, eu: 1 },
      async (cluster) => {
        const holders = new Set<NodeName | undefined>();
        for (let at = 0; at < 20; at++) {
          const { partition, preferenceList } = await cluster.node('us-1').service.status.ring('default', `key-${at}`);
          const [first, ...others] = preferenceList;
          holders.add(first?.nodes[0]);
          const whose = first?.store === 'us-1' ? "this node's own store" : "this node's own region";
          expect(first?.why).toBe(`one of 2 stores of us, next on its ring from partition ${partition}; ${whose}`);
          expect(others.map(({ store }) => store)).toEqual(['eu-1']);
        }
        expect(holders).toEqual(new Set(['us-1', 'us-2']));
      },
      withOldDefaults,
    ));

  it('fails for an unknown namespace', () =>
    onCluster(THREE_REGIONS, async (cluster) => {
      expect(await codeOf(cluster.node('us-1').service.status.ring('none', 'cart'))).toBe('NAMESPACE_NOT_FOUND');
    }));
});
