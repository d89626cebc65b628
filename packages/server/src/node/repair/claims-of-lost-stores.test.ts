import { describe, expect, it } from 'vitest';
import { onCluster, optionsOf, type TestCluster, THREE_REGIONS } from '../cluster.testing.ts';
import { changeTo } from '../layout/rebalance/changing-cluster.testing.ts';

const MINUTE_MS = 60_000;

/** From then on, only these nodes get the changes of us-1. */
function streamOnlyTo(cluster: TestCluster, ...nodes: readonly string[]): void {
  cluster.passes = (from, to, message) => from !== 'us-1' || nodes.includes(to) || message.kind !== 'replicationBatch';
}

async function replaceDisk(cluster: TestCluster, node: string): Promise<void> {
  cluster.wipe(node);
  await cluster.start(node);
}

describe('after a disk was lost', () => {
  it('deleted records are removed, although two stores share keys that the lost one did not hold', () =>
    onCluster({ us: 2, eu: 1, ap: 1 }, async (cluster) => {
      await cluster.node('us-1').service.namespaces.put('pair', { placement: { us: 1, eu: 1 } }, optionsOf());
      await cluster.settle();
      streamOnlyTo(cluster, 'ap-1');
      const keys = Array.from({ length: 8 }, (_none, at) => `key-${at}`);
      for (const key of keys) await cluster.put('us-1', key, 'x');
      await cluster.time.sleep(1_000);
      for (const key of keys)
        await cluster.node('ap-1').service.keyValues.delete('default', key, undefined, optionsOf());
      cluster.passes = () => true;
      await replaceDisk(cluster, 'us-1');
      await cluster.time.sleep(2 * MINUTE_MS);
      const held = ['us-1', 'us-2', 'eu-1', 'ap-1'].flatMap((node) => [...cluster.disk(node).durableKeys()]);
      expect(held.filter((key) => key.startsWith('default.'))).toEqual([]);
    }));

  it('a store claims no write that it may still get from one that it was compared with before', { tags: 'ci' }, () =>
    onCluster({ us: 1, eu: 1, ap: 1, af: 1 }, async (cluster) => {
      await cluster.node('us-1').service.namespaces.put('three', { placement: { us: 1, eu: 1, af: 1 } }, optionsOf());
      await replaceDisk(cluster, 'ap-1');
      await cluster.time.sleep(MINUTE_MS);
      streamOnlyTo(cluster, 'ap-1', 'af-1');
      await cluster.put('us-1', 'key', 'value', { in: 'three' });
      await cluster.put('us-1', 'key', 'value');
      await cluster.time.sleep(1_000);
      const isOfPair = (node: string) => node === 'eu-1' || node === 'ap-1';
      cluster.passes = (from, to, message) =>
        message.kind !== 'request' || message.requestId !== 'compare' || (isOfPair(from) && isOfPair(to));
      await replaceDisk(cluster, 'us-1');
      await cluster.time.sleep(MINUTE_MS);
      cluster.passes = () => true;
      await cluster.time.sleep(3 * MINUTE_MS);
      for (const node of ['us-1', 'eu-1', 'af-1'])
        expect(await cluster.get(node, 'key', { in: 'three' })).toEqual(['value']);
    }),
  );
});

describe('a store that has left the layout', () => {
  it('does not keep deleted records from being removed, although a lost disk alone had some keys', { tags: 'ci' }, () =>
    onCluster(THREE_REGIONS, async (cluster) => {
      for (const [name, placement] of Object.entries({ pair: { us: 1, eu: 1 }, single: { us: 1 } }))
        await cluster.node('us-1').service.namespaces.put(name, { placement }, optionsOf());
      await changeTo(cluster, { ...THREE_REGIONS, af: 1 });
      await cluster.put('af-1', 'key', 'value');
      await changeTo(cluster, THREE_REGIONS);
      cluster.crash('af-1');
      cluster.wipe('us-1');
      // It is restarted during the bootstrap, so it does not know what eu-1 had claimed before.
      cluster.split('us-1', 'ap-1');
      await cluster.start('us-1');
      await cluster.time.sleep(5_000);
      cluster.crash('us-1');
      await cluster.start('us-1');
      cluster.heal();
      await cluster.time.sleep(5_000);
      await cluster.node('us-1').service.keyValues.delete('default', 'key', undefined, optionsOf());
      await cluster.time.sleep(2 * MINUTE_MS);
      const held = ['us-1', 'eu-1', 'ap-1'].flatMap((node) => [...cluster.disk(node).durableKeys()]);
      expect(held.filter((key) => key.startsWith('default.'))).toEqual([]);
    }),
  );
});

describe('two new stores that are the only ones with some keys', () => {
  it('claim what a store had written that has left before, so deleted records are removed', { tags: 'ci' }, () =>
    onCluster({ us: 1, eu: 1, ap: 2 }, async (cluster) => {
      await changeTo(cluster, { us: 1, eu: 1, ap: 2, af: 1 });
      await cluster.put('af-1', 'key', 'value');
      await changeTo(cluster, { us: 1, eu: 1, ap: 2 });
      cluster.crash('af-1');
      await cluster.node('us-1').service.namespaces.put('pair', { placement: { us: 1, eu: 1 } }, optionsOf());
      await cluster.settle();
      // Both are restarted during their bootstrap, so they do not know what the others had claimed before.
      for (const node of ['us-1', 'eu-1']) cluster.wipe(node);
      for (const node of ['us-1', 'eu-1']) cluster.split(node, 'ap-1');
      for (const node of ['us-1', 'eu-1']) await cluster.start(node);
      await cluster.time.sleep(5_000);
      for (const node of ['us-1', 'eu-1']) cluster.crash(node);
      for (const node of ['us-1', 'eu-1']) await cluster.start(node);
      cluster.heal();
      await cluster.time.sleep(5_000);
      await cluster.node('us-1').service.keyValues.delete('default', 'key', undefined, optionsOf());
      await cluster.time.sleep(2 * MINUTE_MS);
      const held = ['us-1', 'eu-1', 'ap-1', 'ap-2'].flatMap((node) => [...cluster.disk(node).durableKeys()]);
      expect(held.filter((key) => key.startsWith('default.'))).toEqual([]);
    }),
  );
});

describe('a store that was retired', () => {
  it(
    'brings back what only it has, although a store that does not hold the key had seen later writes',
    { tags: 'ci' },
    () =>
      onCluster(THREE_REGIONS, async (cluster) => {
        await cluster.node('us-1').service.namespaces.put('pair', { placement: { us: 1, eu: 1 } }, optionsOf());
        await cluster.settle();
        streamOnlyTo(cluster, 'ap-1');
        await cluster.put('us-1', 'key', 'only here', { in: 'pair' });
        await cluster.put('us-1', 'later', 'value');
        await cluster.time.sleep(1_000);
        cluster.crash('us-1');
        cluster.passes = () => true;
        await cluster.settle();
        await cluster.node('eu-1').service.layout.retire('us-1', optionsOf());
        await cluster.time.sleep(MINUTE_MS);
        await cluster.start('us-1');
        await cluster.time.sleep(MINUTE_MS);
        for (const node of ['us-1', 'eu-1'])
          expect(await cluster.get(node, 'key', { in: 'pair' })).toEqual(['only here']);
      }),
  );

  it('brings back what only it has of a namespace that moves', { tags: 'ci' }, () =>
    onCluster(THREE_REGIONS, async (cluster) => {
      const options = optionsOf({ timeoutMs: 5_000 });
      await cluster.node('us-1').service.namespaces.put('pair', { placement: { us: 1, eu: 1 } }, options);
      await cluster.settle();
      streamOnlyTo(cluster, 'ap-1');
      await cluster.put('us-1', 'key', 'only here', { in: 'pair' });
      await cluster.put('us-1', 'later', 'value');
      await cluster.time.sleep(1_000);
      await cluster.node('us-1').service.namespaces.put('pair', { placement: { eu: 1, ap: 1 } }, options);
      await cluster.node('eu-1').service.layout.steer('pause', options);
      cluster.crash('us-1');
      cluster.passes = () => true;
      await cluster.settle();
      await cluster.node('eu-1').service.layout.retire('us-1', options);
      await cluster.time.sleep(MINUTE_MS);
      expect(cluster.node('eu-1').metrics().layout.phase).toBe('announced');
      await cluster.start('us-1');
      await cluster.time.sleep(MINUTE_MS);
      expect(await cluster.get('eu-1', 'key', { in: 'pair' })).toEqual(['only here']);
    }),
  );
});
