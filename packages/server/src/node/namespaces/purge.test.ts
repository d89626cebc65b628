import { type NamespaceId, recordKey, type StoreName } from '@meridian/core/base/ids';
import { describe, expect, it, vi } from 'vitest';
import { SeededRandom } from '../../../../../test/simulation/ports/seeded-random.ts';
import { SimulatedDisk, SimulatedStore } from '../../../../../test/simulation/ports/simulated-store.ts';
import { ProcessClock, VirtualTime } from '../../../../../test/simulation/ports/virtual-time.ts';
import { putRow, SILENT_LOG } from '../store/context.testing.ts';
import { onStore } from '../store/store.testing.ts';
import { Purge } from './purge.ts';

const GONE = 'shop.1' as NamespaceId;
const NEXT = 'shop.10' as NamespaceId;

describe('a purge', () => {
  it('removes all data of one namespace, including late writes, and nothing of others', async () => {
    const time = new VirtualTime();
    const clock = new ProcessClock(time, 0);
    const disk = new SimulatedDisk();
    const random = new SeededRandom(1);
    const store = new SimulatedStore({ disk, storeName: 's' as StoreName, clock, random });
    const silent = { debug: () => undefined, info: () => undefined, warn: () => undefined, error: () => undefined };
    const purge = new Purge({ store, clock, log: silent });
    const write = (id: NamespaceId, count: number) => {
      const keys = Array.from({ length: count }, (_none, at) => recordKey(id, `key-${at}`));
      return store.update(keys, () => ({
        writes: keys.map((key) => ({ key, record: new Uint8Array(1) })),
        result: undefined,
      }));
    };
    const left = () => [...disk.durableKeys()].map((key) => key.slice(0, key.indexOf('\0')));
    let isDone = false;
    const played = (async () => {
      await write(GONE, 600);
      await write(NEXT, 3);
      purge.schedule(GONE);
      await time.sleep(1_000);
      expect(left()).toEqual([NEXT, NEXT, NEXT]);
      await write(GONE, 5);
      await time.sleep(60_000);
      purge.job.onTick();
      await time.sleep(1_000);
      expect(left()).toEqual([NEXT, NEXT, NEXT]);
      await write(GONE, 5);
      purge.job.stop();
      purge.schedule(GONE);
      await time.sleep(60_000);
      purge.job.onTick();
      await time.sleep(1_000);
      expect(left()).toHaveLength(8);
    })().finally(() => {
      isDone = true;
    });
    await time.run(() => isDone);
    await played;
  });

  it('goes on with other namespaces after a failure, and tries again', () =>
    onStore(async ({ store, clock, time, disk }) => {
      const purge = new Purge({ store, clock, log: SILENT_LOG });
      for (const id of [GONE, NEXT]) await putRow(store, recordKey(id, 'a'), new Uint8Array(1));
      vi.spyOn(store, 'update').mockRejectedValueOnce(new Error('broken'));
      for (const id of [GONE, NEXT]) purge.schedule(id);
      await time.sleep(1_000);
      expect([...disk.durableKeys()]).toEqual([recordKey(GONE, 'a')]);
      expect(purge.job.status()).toMatchObject({ state: 'failing', backlog: 1 });
      purge.job.onTick();
      await time.sleep(1_000);
      expect([...disk.durableKeys()]).toEqual([]);
    }));
});

it('a purge waits while writes must still be copied from its namespace', () =>
  onStore(async ({ store, clock, time, disk }) => {
    const needed = new Set([GONE]);
    const purge = new Purge({ store, clock, log: SILENT_LOG }, (id) => needed.has(id));
    for (const id of [GONE, NEXT]) await putRow(store, recordKey(id, 'a'), new Uint8Array(1));
    for (const id of [GONE, NEXT]) purge.schedule(id);
    await time.sleep(1_000);
    purge.job.onTick();
    await time.sleep(1_000);
    await expect(purge.removeAll(GONE)).rejects.toMatchObject({ code: 'REPLICA_UNAVAILABLE' });
    expect([...disk.durableKeys()]).toEqual([recordKey(GONE, 'a')]);
    expect(purge.job.status()).toMatchObject({ failures: 0, backlog: 0 });
    needed.clear();
    purge.job.onTick();
    await time.sleep(1_000);
    expect([...disk.durableKeys()]).toEqual([]);
  }));
