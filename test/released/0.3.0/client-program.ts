import { join } from 'node:path';
import {
  type BackupStatus,
  type Grant,
  type IncrementOptions,
  MeridianClient,
  type RestoreCounts,
  type RestoredRecord,
  type SlowRequest,
  type Updated,
} from '@meridian/client';
import { expect } from 'vitest';

interface Cart {
  readonly items: number;
}

/** What was new in this release, with the types written out, as in the programs of the releases before. */
export const CLIENT_PROGRAM: Readonly<Record<string, (endpoint: string, folder: string) => Promise<void>>> = {
  'changes values in place': async (endpoint) => {
    const client = new MeridianClient({ endpoint });
    const sum: number | bigint = await client.increment('likes');
    expect([sum, await client.increment('likes', -3)]).toEqual([1, -2]);
    const updated: Updated<Cart> = await client.update<Cart>('trolley', (cart) => ({ items: (cart?.items ?? 0) + 1 }));
    expect(updated.value).toEqual({ items: 1 });
    await client.merge('trolley', { paid: true });
    await client.touch('trolley', 1_800);
    expect(await client.get('trolley', { maxStalenessMs: 5_000 })).toMatchObject({
      value: { items: 1, paid: true },
      expiresAt: expect.any(String) as string,
    });
    expect(await client.touch('no-trolley', null)).toBeUndefined();
    const results = await client.batch([
      { op: 'increment', key: 'likes', increment: 10 },
      { op: 'touch', key: 'trolley', ttl: null },
      { op: 'merge', key: 'trolley', merge: { paid: null } },
    ]);
    expect(results).toMatchObject([{ status: 200, value: 8 }, { status: 200 }, { status: 200 }]);
  },

  'counts within bounds, and has a version to pass on': async (endpoint) => {
    const client = new MeridianClient({ endpoint, namespace: 'seats' });
    await client.putNamespace('seats', { mode: 'strong', localReads: 'none' });
    const options: IncrementOptions = { max: 1, idempotencyKey: 'booking-1' };
    expect([await client.increment('taken', 1, options), await client.increment('taken', 1, options)]).toEqual([1, 1]);
    await expect(client.increment('taken', 1, { max: 1 })).rejects.toMatchObject({ code: 'CONDITION_FAILED' });
    expect((await client.get('taken'))?.head.version).toBe(1);
  },

  'stores bytes, lists backwards, and deletes by prefix': async (endpoint) => {
    const client = new MeridianClient({ endpoint });
    for (const at of [1, 2, 3]) await client.put(`scan:${at}`, Uint8Array.of(255, at));
    expect((await client.getRaw('scan:2'))?.bytes).toEqual(Uint8Array.of(255, 2));
    const keys: string[] = [];
    // `limit` is the size of a page here.
    for await (const { key } of client.list({ prefix: 'scan:', reverse: true, limit: 2 })) keys.push(key);
    expect(keys).toEqual(['scan:3', 'scan:2', 'scan:1']);
    expect([await client.deletePrefix('scan:', { dryRun: true }), await client.deletePrefix('scan:')]).toEqual([3, 3]);
  },

  'starts a backup, and puts a restored namespace in the place of the live one': async (endpoint, folder) => {
    const client = new MeridianClient({ endpoint, namespace: 'notes' });
    await client.putNamespace('notes', {});
    await client.put('lost', 1);
    const started: BackupStatus = await client.startBackup(`file://${join(folder, 'backup-of-client')}`);
    expect([started.stores.length, (await client.backups()).stores.length]).toEqual([2, 2]);
    const hasEnded = async () => (await client.backups()).stores.every(({ state }) => state === 'done');
    await expect.poll(hasEnded).toBe(true);

    const id: string = await client.prepareRestore('notes');
    const records: readonly RestoredRecord[] = [
      { key: 'a', values: [{ body: btoa('7'), contentType: 'application/json' }] },
    ];
    const counts: RestoreCounts = await client.restoreRecords(id, records);
    expect(counts.written).toBe(1);
    await client.restoreNamespace('notes', id, { replace: true });
    expect([(await client.get('a'))?.value, await client.get('lost')]).toEqual([7, undefined]);
  },

  'learns its rights, and which requests were slow': async (endpoint) => {
    const client = new MeridianClient({ endpoint });
    const grants: readonly Grant[] = await client.grants();
    expect(grants.flatMap(({ verbs }) => verbs)).toContain('admin');
    const slow: readonly SlowRequest[] = await client.slowRequests();
    expect(slow).toBeInstanceOf(Array);
  },
};
