import {
  type HeldLock,
  MeridianClient,
  type Mirror,
  type NodeHistory,
  type Transacted,
  type TransactionOperation,
  type WatchEvent,
} from '@meridian/client';
import { expect } from 'vitest';

/** What was new in this release, with the types written out, as in the programs of the releases before. */
export const CLIENT_PROGRAM: Readonly<Record<string, (endpoint: string) => Promise<void>>> = {
  'fills a cart without reading it': async (endpoint) => {
    const client = new MeridianClient({ endpoint });
    const { items } = await client.increment('hamper', { items: { tea: 2 }, total: 0.5 }, { ttlSeconds: 3_600 });
    expect(items.tea).toBe(2);
    await client.merge('hamper', { coupon: 'SPRING' }, { create: true, ttlSeconds: 3_600 });
    expect((await client.get('hamper'))?.value).toEqual({ items: { tea: 2 }, total: 0.5, coupon: 'SPRING' });
  },

  'changes several keys in one step': async (endpoint) => {
    const client = new MeridianClient({ endpoint, namespace: 'accounts' });
    await client.putNamespace('accounts', { mode: 'strong' });
    await client.put('a', 100);
    const left: number = await client.transaction(async (tx) => {
      const [from = 0, to = 0] = await tx.getMany<number>(['a', 'b']);
      tx.put('a', from - 30);
      tx.put('b', to + 30);
      return from - 30;
    });
    expect(left).toBe(70);
    const transfer: readonly TransactionOperation[] = [
      { op: 'increment', key: 'a', increment: -50, min: 0 },
      { op: 'increment', key: 'b', increment: 50 },
    ];
    const { results }: Transacted = await client.transact(transfer);
    expect(results).toMatchObject([{ value: 20 }, { value: 80 }]);
    await expect(client.transact(transfer)).rejects.toMatchObject({ failed: { key: 'a', reason: 'out-of-bounds' } });
    expect(await client.transaction((tx) => tx.get<number>('b'), { readOnly: true })).toBe(80);
  },

  'holds a lock': async (endpoint) => {
    const client = new MeridianClient({ endpoint, namespace: 'jobs' });
    await client.putNamespace('jobs', { mode: 'strong' });
    const first: number = await client.lock('report', { ttlSeconds: 60 }, async ({ fence, signal }: HeldLock) => {
      signal.throwIfAborted();
      await expect(client.lock('report', { waitMs: 0 }, () => 0)).rejects.toMatchObject({ code: 'LOCK_BUSY' });
      return fence;
    });
    expect(await client.lock('report', ({ fence }) => fence)).toBeGreaterThan(first);
  },

  'watches keys, and keeps a copy of them': async (endpoint) => {
    const client = new MeridianClient({ endpoint });
    const mirror: Mirror<number> = await client.mirror<number>('fare/');
    try {
      const events: WatchEvent<number>[] = [];
      for await (const event of client.watch<number>('fare/')) {
        events.push(event);
        if (event.type === 'ready') await client.put('fare/bus', 4);
        if (event.type === 'put') break;
      }
      expect(events).toMatchObject([{ type: 'reset' }, { type: 'ready' }, { type: 'put', key: 'fare/bus', value: 4 }]);
      await expect.poll(() => [...mirror]).toEqual([['fare/bus', 4]]);
    } finally {
      mirror.close();
    }
  },

  'lists a few keys, and reads the history of a node': async (endpoint) => {
    const client = new MeridianClient({ endpoint });
    for (const at of [1, 2, 3]) await client.put(`few:${at}`, at);
    const keys: string[] = [];
    for await (const { key } of client.list({ prefix: 'few:', maxItems: 2 })) keys.push(key);
    expect(keys).toEqual(['few:1', 'few:2']);
    const history: NodeHistory = await client.history();
    expect(history.events).toBeInstanceOf(Array);
  },
};
