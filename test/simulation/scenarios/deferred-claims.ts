// A store that holds none of the new writes syncs its claims later. Nobody may wait for that, or rely on what is not on disk.

import { deepStrictEqual, ok } from 'node:assert';
import type { StoreId } from '@meridian/core/base/ids';
import { onCluster, type TestCluster } from '../../../packages/server/src/node/cluster.testing.ts';
import { createNamespace, until } from './staging.testing.ts';

const SHOP = { in: 'shop' } as const;

/** eu-1 holds every key of `shop`, as do the two stores of us. The stores of ap hold none. */
function onShop(play: (cluster: TestCluster) => Promise<void>): Promise<void> {
  return onCluster({ us: 2, eu: 1, ap: 2 }, async (cluster) => {
    await createNamespace(cluster, SHOP.in, { placement: { us: 2, eu: 1 } });
    await play(cluster);
  });
}

function claimOnDisk(cluster: TestCluster, node: string, origin: string): number {
  return cluster.member(node).process?.store.positions.get(cluster.storeId(origin) as StoreId)?.applied ?? 0;
}

/** The other stores neither sync nor announce a claim at first, and do both within seconds. */
export function loneWriteSyncsOnlyItsReplicas(): Promise<void> {
  return onShop(async (cluster) => {
    const before = claimOnDisk(cluster, 'ap-1', 'eu-1');
    const announced: unknown[] = [];
    cluster.passes = (from, _to, message) => {
      const changes = (message.kind === 'ping' && message.claimUpdate?.changes) || [];
      if (from === 'ap-1' && (message.kind === 'applied' || changes.length > 0)) announced.push(message);
      return true;
    };
    await cluster.put('eu-1', 'key', 'value', SHOP);
    await cluster.time.sleep(3_000);
    deepStrictEqual(claimOnDisk(cluster, 'ap-1', 'eu-1'), before, 'a store without the key has synced');
    deepStrictEqual(announced, [], 'a claim is announced that is not on disk');
    await cluster.settle();
    ok(claimOnDisk(cluster, 'ap-1', 'eu-1') > before && announced.length > 0, 'a claim is never saved');
  });
}

/** A session has written a key that eu-1 does not hold. It still reads there at once, as does a reader that bounds staleness. */
export function readsDoNotWaitForDeferredClaim(): Promise<void> {
  return onShop(async (cluster) => {
    await createNamespace(cluster, 'local', { placement: { us: 2 } });
    const { session } = (await cluster.put('us-1', 'key', 'value', { in: 'local' })).head;
    await cluster.time.sleep(3_000);
    const { keyValues } = cluster.node('eu-1').service;
    const options = { requestId: 'test', level: 'session', session, timeoutMs: 2_000, maxStalenessMs: 2_000 } as const;
    const { receipt } = (await keyValues.get(SHOP.in, 'key', options)).head;
    deepStrictEqual([receipt.node, receipt.tookMs], ['eu-1', 0], 'a read waits for a deferred claim');
  });
}

/** eu-1 returns with a snapshot from before its last write, and reaches only stores without that key. Its next write must survive. */
export function olderDiskIsNoticedByStoreWithoutTheKey(): Promise<void> {
  return onShop(async (cluster) => {
    const [id, older] = [cluster.storeId('eu-1'), cluster.disk('eu-1').copy()];
    // A volume snapshot cannot be recognized as a copy.
    older.birth = cluster.disk('eu-1').birth;
    await cluster.put('eu-1', 'first', 'value', SHOP);
    await cluster.time.sleep(1_000);
    cluster.crash('eu-1');
    cluster.member('eu-1').disk = older;
    for (const node of ['us-1', 'us-2']) cluster.split('eu-1', node);
    await cluster.time.sleep(100);
    await cluster.start('eu-1');
    await cluster.put('eu-1', 'second', 'value', SHOP);
    ok(cluster.storeId('eu-1') !== id, 'a store has used the sequence of a lost write again');
    cluster.heal();
    await until(cluster, 'eu-1 is bootstrapped', () => cluster.node('eu-1').isBootstrapped);
    await cluster.settle();
    for (const key of ['first', 'second']) deepStrictEqual(await cluster.get('us-1', key, SHOP), ['value']);
  });
}
