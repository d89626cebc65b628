import { describe, expect, it } from 'vitest';
import { codeOf, onCluster, optionsOf, type TestCluster, THREE_REGIONS } from '../cluster.testing.ts';
import { isAccept, isReadResult } from '../strong/registers/register-messages.testing.ts';

const RETENTION_MS = 3_600_000;

function onNamespaces(play: (cluster: TestCluster) => Promise<void>): Promise<void> {
  return onCluster(THREE_REGIONS, play, ({ simulated }) => {
    simulated.dropRetentionMs = RETENTION_MS;
  });
}

/** Makes a change at us-1 that is applied, though us-1 never learns of it. */
async function withLostResponse(cluster: TestCluster, change: (timeoutMs: number) => Promise<unknown>): Promise<void> {
  let isProposed = false;
  cluster.passes = (from, to, message) => {
    if (from === 'us-1' && isAccept(message)) isProposed = true;
    return !(isProposed && to === 'us-1' && isReadResult(message));
  };
  const failure = await change(300).catch((error: Error) => error);
  expect(failure).toMatchObject({ code: 'OUTCOME_UNKNOWN', message: expect.stringContaining('Send the same request') });
  cluster.passes = () => true;
}

describe('a change of a namespace whose response was lost, sent again', () => {
  it('tells that the namespace is dropped, and until when it can be restored', () =>
    onNamespaces(async (cluster) => {
      await cluster.node('us-1').service.namespaces.put('shop', {}, optionsOf());
      await withLostResponse(cluster, (timeoutMs) =>
        cluster.node('us-1').service.drops.drop('shop', optionsOf({ timeoutMs })),
      );
      const told = await cluster.node('us-1').service.drops.drop('shop', optionsOf());
      expect(told).toMatchObject({ id: 'shop.1', name: 'shop' });
      await cluster.time.sleep(10_000);
      expect(await cluster.node('eu-1').service.drops.drop('shop', optionsOf())).toEqual(told);
      expect(cluster.node('ap-1').service.drops.restorable()).toEqual([told]);
      expect(await codeOf(cluster.node('us-1').service.drops.drop('never', optionsOf()))).toBe('NAMESPACE_NOT_FOUND');
    }));

  it('purges nothing else that had the name', () =>
    onNamespaces(async (cluster) => {
      const node = cluster.node('us-1');
      await node.service.namespaces.put('shop', {}, optionsOf());
      await node.service.drops.drop('shop', optionsOf());
      await node.service.namespaces.put('shop', {}, optionsOf());
      await withLostResponse(cluster, (timeoutMs) =>
        node.service.drops.purgeById('shop', 'shop.2', optionsOf({ timeoutMs })),
      );
      for (const again of ['us-1', 'eu-1', 'us-1'])
        await cluster.node(again).service.drops.purgeById('shop', 'shop.2', optionsOf());
      expect(await node.service.drops.drop('shop', optionsOf())).toBeUndefined();
      expect(node.service.drops.restorable().map(({ id }) => id)).toEqual(['shop.1']);
      expect(await codeOf(node.service.drops.purge('never', optionsOf()))).toBe('NAMESPACE_NOT_FOUND');
    }));

  it('tells that the namespace is restored, and does not advise to drop it', () =>
    onNamespaces(async (cluster) => {
      const node = cluster.node('us-1');
      for (let made = 0; made < 2; made++) {
        await node.service.namespaces.put('shop', {}, optionsOf());
        await node.service.drops.drop('shop', optionsOf());
      }
      await withLostResponse(cluster, (timeoutMs) =>
        node.service.drops.restore('shop', undefined, optionsOf({ timeoutMs })),
      );
      for (const id of [undefined, 'shop.2'])
        expect((await node.service.drops.restore('shop', id, optionsOf())).id).toBe('shop.2');
      expect(await codeOf(node.service.drops.restore('shop', 'shop.1', optionsOf()))).toBe('NAMESPACE_CONFLICT');
    }));

  it('reaches the regions that had not confirmed it', () =>
    onNamespaces(async (cluster) => {
      const node = cluster.node('us-1');
      await node.service.namespaces.put('shop', {}, optionsOf());
      await withLostResponse(cluster, (timeoutMs) => node.service.drops.drop('shop', optionsOf({ timeoutMs })));
      await node.service.drops.drop('shop', optionsOf());
      for (const other of ['eu-1', 'ap-1']) expect(cluster.node(other).service.namespaces.all()).toHaveLength(1);
    }));
});
