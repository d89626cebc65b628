import { carries } from '@meridian/core/protocol/messages.testing';
import { describe, expect, it } from 'vitest';
import { codeOf, onCluster, optionsOf, type TestCluster, THREE_REGIONS } from '../cluster.testing.ts';

const MODES = ['eventual', 'strong'] as const;
const TIMEOUT_MS = 5_000;

/** Whether a value that is written at this node now expires some time. */
async function expires(cluster: TestCluster, node: string, namespace: string, key = `of-${node}`): Promise<boolean> {
  return (await cluster.put(node, key, 'value', { in: namespace })).expiresAtMs !== null;
}

async function createKnown(cluster: TestCluster): Promise<void> {
  for (const mode of MODES) await cluster.node('us-1').service.namespaces.put(mode, { mode }, optionsOf());
  await cluster.settle();
}

function setTtl(cluster: TestCluster, node: string, name: string): Promise<unknown> {
  return cluster
    .node(node)
    .service.namespaces.put(name, { defaultTtlSeconds: 60 }, optionsOf({ timeoutMs: TIMEOUT_MS }));
}

describe('an acknowledged change of a namespace', () => {
  it('applies to the next write in every region', () =>
    onCluster(THREE_REGIONS, async (cluster) => {
      await createKnown(cluster);
      for (const mode of MODES) {
        await setTtl(cluster, 'eu-1', mode);
        for (const node of ['us-1', 'ap-1']) expect([mode, node, await expires(cluster, node, mode)]).toContain(true);
      }
    }));

  it('is the same in every region, whichever setting was changed', () =>
    onCluster(THREE_REGIONS, async (cluster) => {
      const changes = [{}, { conflict: 'lww' }, { ledgerKeepSeconds: 60 }, { conflict: 'siblings' }] as const;
      for (const change of changes) {
        const { namespace } = await cluster.node('eu-1').service.namespaces.put('shop', change, optionsOf());
        for (const node of ['us-1', 'ap-1'])
          expect(cluster.node(node).service.namespaces.all()).toContainEqual(namespace);
      }
      await cluster.node('eu-1').service.drops.drop('shop', optionsOf());
      for (const node of ['us-1', 'ap-1']) expect(cluster.node(node).service.namespaces.all()).toHaveLength(1);
    }));

  it('applies to the next write at every node that shares a store', { tags: 'ci' }, () =>
    onCluster({ us: 1, eu: { sharing: 3 }, ap: 1 }, async (cluster) => {
      await createKnown(cluster);
      for (const mode of MODES) {
        await setTtl(cluster, 'eu-1', mode);
        for (const node of ['eu-2', 'eu-3', 'us-1']) expect(await expires(cluster, node, mode)).toBe(true);
      }
    }),
  );

  it('waits for a region whose connection has just broken', () =>
    onCluster(THREE_REGIONS, async (cluster) => {
      await createKnown(cluster);
      for (const mode of MODES) {
        cluster.simulated.network.breakConnection(cluster.member('eu-1').name, cluster.member('ap-1').name);
        await setTtl(cluster, 'eu-1', mode);
        expect(await expires(cluster, 'ap-1', mode)).toBe(true);
      }
    }));

  it('does not wait for a region that is cut off, which reads the change before its next write', () =>
    onCluster(THREE_REGIONS, async (cluster) => {
      await createKnown(cluster);
      for (const node of ['us-1', 'eu-1']) cluster.split(node, 'ap-1');
      await cluster.settle();
      const startedAtMs = cluster.time.nowMs;
      await setTtl(cluster, 'eu-1', 'eventual');
      expect(cluster.time.nowMs - startedAtMs).toBeLessThan(1_000);
      expect(await expires(cluster, 'ap-1', 'eventual')).toBe(false);
      cluster.heal();
      const hears = () =>
        cluster
          .node('ap-1')
          .metrics()
          .peers.some(({ reachable }) => reachable);
      while (!hears()) await cluster.time.sleep(1);
      expect(await expires(cluster, 'ap-1', 'eventual')).toBe(true);
    }));

  it('is read by a process that was suspended, before its next write', () =>
    onCluster(THREE_REGIONS, async (cluster) => {
      await createKnown(cluster);
      const { clock } = cluster.member('ap-1').process ?? {};
      clock?.pause();
      await setTtl(cluster, 'eu-1', 'eventual');
      const written = expires(cluster, 'ap-1', 'eventual');
      clock?.resume();
      expect(await written).toBe(true);
    }));

  it('is read by a machine that has slept, before its next write', () =>
    onCluster(THREE_REGIONS, async (cluster) => {
      await createKnown(cluster);
      const { clock } = cluster.member('ap-1').process ?? {};
      const changed = Promise.withResolvers<void>();
      const woken = clock?.suspendDuring(() => changed.promise, 300);
      await setTtl(cluster, 'eu-1', 'eventual');
      changed.resolve();
      await cluster.time.sleep(1);
      expect(await expires(cluster, 'ap-1', 'eventual')).toBe(true);
      await woken;
    }));

  it('applies to the next write in every region, though the disk of the node that made it is full', () =>
    onCluster(THREE_REGIONS, async (cluster) => {
      await createKnown(cluster);
      cluster.disk('eu-1').isFull = true;
      for (const mode of MODES) {
        await setTtl(cluster, 'eu-1', mode);
        for (const node of ['us-1', 'ap-1']) expect([mode, node, await expires(cluster, node, mode)]).toContain(true);
      }
    }));

  it('does not wait for a full disk of another node, which applies it too', () =>
    onCluster(THREE_REGIONS, async (cluster) => {
      await createKnown(cluster);
      cluster.disk('ap-1').isFull = true;
      const startedAtMs = cluster.time.nowMs;
      const { namespace } = await cluster
        .node('eu-1')
        .service.namespaces.put('eventual', { defaultTtlSeconds: 60 }, optionsOf());
      expect(cluster.time.nowMs - startedAtMs).toBeLessThan(1_000);
      expect(cluster.node('ap-1').service.namespaces.all()).toContainEqual(namespace);
    }));

  it('fails if the request times out before a connected region has confirmed it', () =>
    onCluster(THREE_REGIONS, async (cluster) => {
      await createKnown(cluster);
      cluster.passes = (_from, to, message) => !(to === 'ap-1' && carries(message, 'merge'));
      const change = (timeoutMs: number) =>
        codeOf(
          cluster.node('eu-1').service.namespaces.put('eventual', { defaultTtlSeconds: 60 }, optionsOf({ timeoutMs })),
        );
      expect(await change(1_000)).toBe('OUTCOME_UNKNOWN');
      // One that is there and never confirms must not keep everybody from changing anything.
      expect(await change(TIMEOUT_MS)).toBe('no error');
    }));
});
