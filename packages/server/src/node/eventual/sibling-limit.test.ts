import { LEDGER_ENTRIES_MAX } from '@meridian/core/record/merge/ledger';
import { SIBLINGS_MAX } from '@meridian/core/record/merge/update';
import { describe, expect, it } from 'vitest';
import { GONE, portableRecord } from '../admin/portable-record.testing.ts';
import { codeOf, onCluster, optionsOf, type TestCluster, THREE_REGIONS } from '../cluster.testing.ts';

const NODES = ['us-1', 'eu-1', 'ap-1'];

const KEEP = { rejectsOverlap: false } as const;

/** The context of a result that said that the key has no value. It has seen no write. */
async function oldContext(cluster: TestCluster, node: string, namespace = 'default'): Promise<string> {
  return (await cluster.node(node).service.keyValues.get(namespace, 'key', optionsOf())).head.context;
}

/** Writes as many siblings as a key may have, through one node. */
async function fill(cluster: TestCluster, node: string, context: string, namespace = 'default'): Promise<void> {
  for (let at = 0; at < SIBLINGS_MAX; at++)
    await cluster.put(node, 'key', `${node} ${at}`, { ...KEEP, context, in: namespace });
}

describe('a client that keeps overlaps, and sends an old context with every write', () => {
  it('is rejected once the key has too many siblings, with advice on what to do', () =>
    onCluster(THREE_REGIONS, async (cluster) => {
      const context = await oldContext(cluster, 'us-1');
      await fill(cluster, 'us-1', context);
      await expect(cluster.put('us-1', 'key', 'one too many', { ...KEEP, context })).rejects.toMatchObject({
        code: 'VALUE_TOO_LARGE',
        message: expect.stringMatching(/Nothing was written\. Read the key, merge its values/),
        figures: { siblings: SIBLINGS_MAX, siblingsMax: SIBLINGS_MAX },
      });
      await cluster.settle();
      for (const node of NODES) expect(await cluster.get(node, 'key')).toHaveLength(SIBLINGS_MAX);
    }));

  it('cannot get around that by deleting in between', () =>
    onCluster(THREE_REGIONS, async (cluster) => {
      const context = await oldContext(cluster, 'us-1');
      await fill(cluster, 'us-1', context);
      await cluster.node('us-1').service.keyValues.delete('default', 'key', context, optionsOf(KEEP));
      expect(await codeOf(cluster.put('us-1', 'key', 'one too many', { ...KEEP, context }))).toBe('VALUE_TOO_LARGE');
    }));

  it('is rejected through a node that forwards its writes too', () =>
    onCluster(THREE_REGIONS, async (cluster) => {
      await cluster.node('us-1').service.namespaces.put('far', { placement: { eu: 1 } }, optionsOf());
      await cluster.settle();
      const context = await oldContext(cluster, 'us-1', 'far');
      await fill(cluster, 'us-1', context, 'far');
      expect(await codeOf(cluster.put('us-1', 'key', 'more', { ...KEEP, context, in: 'far' }))).toBe('VALUE_TOO_LARGE');
    }));

  it('is never rejected where the last writer wins: the ledger keeps the latest hidden values', () =>
    onCluster(THREE_REGIONS, async (cluster) => {
      await cluster.node('us-1').service.namespaces.put('last', { conflict: 'lww' }, optionsOf());
      await cluster.settle();
      const context = await oldContext(cluster, 'us-1', 'last');
      await fill(cluster, 'us-1', context, 'last');
      await cluster.put('us-1', 'key', 'winner', { ...KEEP, context, in: 'last' });
      await cluster.settle();
      for (const node of NODES) expect(await cluster.get(node, 'key', { in: 'last' })).toEqual(['winner']);
      const { items } = await cluster.node('eu-1').service.ledger.list('last', 'key', optionsOf());
      expect(items).toHaveLength(LEDGER_ENTRIES_MAX);
      expect(new TextDecoder().decode(items[0]?.value.body)).toBe(`us-1 ${SIBLINGS_MAX - 1}`);
    }));
});

describe('a key with more siblings than a write may add', () => {
  it('has all that regions wrote while they were cut off, and takes every write that adds none', { tags: 'ci' }, () =>
    onCluster(THREE_REGIONS, async (cluster) => {
      const context = await oldContext(cluster, 'us-1');
      cluster.split('us-1', 'eu-1');
      cluster.split('us-1', 'ap-1');
      for (const node of ['us-1', 'eu-1']) await fill(cluster, node, context);
      cluster.heal();
      await cluster.settle();
      for (const node of NODES) expect(await cluster.get(node, 'key')).toHaveLength(2 * SIBLINGS_MAX);
      const { head } = await cluster.node('ap-1').service.keyValues.get('default', 'key', optionsOf());
      await cluster.put('ap-1', 'key', 'merged', { context: head.context });
      expect(await cluster.get('ap-1', 'key')).toEqual(['merged']);
    }),
  );

  it('takes a write without a context, and a delete with an old one', () =>
    onCluster(THREE_REGIONS, async (cluster) => {
      const context = await oldContext(cluster, 'us-1');
      await fill(cluster, 'us-1', context);
      await cluster.node('us-1').service.keyValues.delete('default', 'key', context, optionsOf(KEEP));
      expect(await cluster.get('us-1', 'key')).toHaveLength(SIBLINGS_MAX);
      await cluster.put('us-1', 'key', 'blind');
      expect(await cluster.get('us-1', 'key')).toEqual(['blind']);
    }));

  it('is imported whole', () =>
    onCluster(THREE_REGIONS, async (cluster) => {
      const siblings = Array.from({ length: 2 * SIBLINGS_MAX }, (_none, at) => portableRecord('key', GONE, at + 1));
      const record = {
        ...portableRecord('key', GONE, siblings.length),
        siblings: siblings.flatMap((each) => each.siblings),
      };
      expect(await cluster.node('us-1').service.recordImport.importRecords([record], optionsOf())).toMatchObject({
        applied: 1,
      });
      expect(await cluster.get('eu-1', 'key')).toHaveLength(2 * SIBLINGS_MAX);
    }));
});
