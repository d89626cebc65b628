// @module-tag ci

import { describe, expect, it } from 'vitest';
import { codeOf, crashOntoOlderDisk, onCluster, type TestCluster, THREE_REGIONS } from '../../cluster.testing.ts';

/** Stops `node` and gives it back its disk as it was before its last writes, which its peers have seen. */
async function restoreOlderDisk(cluster: TestCluster, node: string): Promise<void> {
  const member = cluster.member(node);
  await cluster.put(node, 'old', 'kept');
  await cluster.settle();
  const backup = cluster.disk(node).copy();
  await cluster.put(node, 'young', 'one');
  await cluster.put(node, 'young', 'two');
  await cluster.settle();
  cluster.crash(node);
  member.disk = backup;
}

/** Stops us-1 and gives it an older disk. Only eu-1 has the write that was lost, and us-1 reaches it last. */
async function restoreDiskThatOnlyEuIsAheadOf(cluster: TestCluster): Promise<void> {
  await crashOntoOlderDisk(cluster);
  for (let at = 0; at < 10; at++) await cluster.put('ap-1', `more-${at}`, 'x');
  await cluster.settle();
  cluster.heal();
  cluster.split('us-1', 'eu-1');
}

describe('a store that was restored from an older disk', () => {
  it('takes a new id before its first write, and gets the lost writes back', () =>
    onCluster(THREE_REGIONS, async (cluster) => {
      const former = cluster.storeId('us-1');
      await restoreOlderDisk(cluster, 'us-1');
      await cluster.start('us-1');
      const response = await cluster.put('us-1', 'new', 'value', { timeoutMs: 5_000 });
      expect(response.head.receipt.store).not.toBe(former);
      await cluster.settle();
      for (const node of ['us-1', 'eu-1', 'ap-1']) {
        expect(await cluster.get(node, 'young')).toEqual(['two']);
        expect(await cluster.get(node, 'new')).toEqual(['value']);
      }
      expect(cluster.node('us-1').metrics().isFilled).toBe(true);
    }));

  it('gets back a write that only one peer has, although it merged changes of others first', () =>
    onCluster(THREE_REGIONS, async (cluster) => {
      await restoreDiskThatOnlyEuIsAheadOf(cluster);
      await cluster.start('us-1');
      // By now it has as many rows of others as it has lost writes.
      await cluster.time.sleep(700);
      cluster.heal();
      await cluster.time.sleep(30_000);
      for (const node of ['us-1', 'eu-1', 'ap-1']) expect(await cluster.get(node, 'young')).toEqual(['one']);
    }));

  it('gets back a write that only one peer has, although it stored quorum writes of others first', () =>
    onCluster(THREE_REGIONS, async (cluster) => {
      await restoreDiskThatOnlyEuIsAheadOf(cluster);
      cluster.passes = (_from, _to, message) => message.kind !== 'replicationBatch';
      await cluster.start('us-1');
      const us = cluster.node('us-1');
      for (let at = 0; us.metrics().sequence <= 2; at++)
        await cluster.put('ap-1', `asked-${at}`, 'x', { level: 'quorum' });
      cluster.passes = () => true;
      cluster.heal();
      await cluster.time.sleep(30_000);
      for (const node of ['us-1', 'eu-1', 'ap-1']) expect(await cluster.get(node, 'young')).toEqual(['one']);
    }));

  it('gets back a write that only one peer has, although it was restarted in between', () =>
    onCluster(THREE_REGIONS, async (cluster) => {
      await restoreDiskThatOnlyEuIsAheadOf(cluster);
      await cluster.start('us-1');
      const former = cluster.storeId('us-1');
      // By now it has as many rows of others as it has lost writes.
      while (cluster.node('us-1').metrics().sequence <= 3) await cluster.time.sleep(10);
      expect(cluster.storeId('us-1')).toBe(former);
      cluster.crash('us-1');
      await cluster.start('us-1');
      // Reconnect eu-1 before us-1 stops waiting for it.
      await cluster.time.sleep(800);
      cluster.heal();
      await cluster.time.sleep(30_000);
      for (const node of ['us-1', 'eu-1', 'ap-1']) expect(await cluster.get(node, 'young')).toEqual(['one']);
    }));

  it.each([500, 1_500, 5_000])(
    'gets back a write that only one peer has, if that is reached after %i ms and copies cannot be recognized',
    (reachedAfterMs) =>
      onCluster(
        THREE_REGIONS,
        async (cluster) => {
          const former = cluster.storeId('us-1');
          await crashOntoOlderDisk(cluster);
          for (let at = 0; at < 10; at++) await cluster.put('ap-1', `more-${at}`, 'x');
          await cluster.settle();
          cluster.heal();
          cluster.passes = (from, to) => ![from, to].includes('eu-1') || ![from, to].includes('us-1');
          await cluster.start('us-1');
          const writing = cluster.put('us-1', 'new', 'value', { timeoutMs: 10_000 });
          await cluster.time.sleep(reachedAfterMs);
          cluster.passes = () => true;
          expect((await writing).head.receipt.store).not.toBe(former);
          await cluster.time.sleep(30_000);
          for (const node of ['us-1', 'eu-1', 'ap-1']) {
            expect(await cluster.get(node, 'young')).toEqual(['one']);
            expect(await cluster.get(node, 'new')).toEqual(['value']);
          }
          expect(cluster.node('us-1').metrics().isFilled).toBe(true);
        },
        (cluster) => {
          cluster.disk('us-1').birth = undefined;
        },
      ),
  );

  it('keeps its id if all peers respond late, but before its first write', () =>
    onCluster(THREE_REGIONS, async (cluster) => {
      const former = cluster.storeId('us-1');
      cluster.crash('us-1');
      cluster.split('us-1', 'eu-1');
      cluster.split('us-1', 'ap-1');
      await cluster.start('us-1');
      await cluster.settle();
      cluster.heal();
      await cluster.settle();
      await cluster.put('us-1', 'key', 'value');
      expect(cluster.storeId('us-1')).toBe(former);
    }));

  it('takes only one new id if one peer reports lost writes and another is away', () =>
    onCluster(THREE_REGIONS, async (cluster) => {
      const former = cluster.storeId('us-1');
      await restoreOlderDisk(cluster, 'us-1');
      cluster.split('us-1', 'ap-1');
      await cluster.start('us-1');
      while (cluster.storeId('us-1') === former) await cluster.time.sleep(10);
      const renewed = cluster.storeId('us-1');
      await cluster.settle();
      expect(cluster.storeId('us-1')).toBe(renewed);
    }));

  it('takes a new id if it does not reach the one peer that has the lost write', () =>
    onCluster(THREE_REGIONS, async (cluster) => {
      const former = cluster.storeId('us-1');
      await crashOntoOlderDisk(cluster);
      cluster.heal();
      cluster.split('us-1', 'eu-1');
      await cluster.start('us-1');
      await cluster.time.sleep(2_000);
      // After a restart it must still know that its disk may be a copy.
      cluster.crash('us-1');
      await cluster.start('us-1');
      const response = await cluster.put('us-1', 'new', 'value', { timeoutMs: 10_000 });
      expect(response.head.receipt.store).not.toBe(former);
      await cluster.settle();
      expect(cluster.node('us-1').metrics().isFilled).toBe(false);
      cluster.heal();
      await cluster.settle();
      await cluster.settle();
      for (const node of ['us-1', 'eu-1', 'ap-1']) {
        expect(await cluster.get(node, 'young')).toEqual(['one']);
        expect(await cluster.get(node, 'new')).toEqual(['value']);
      }
      const renewed = cluster.storeId('us-1');
      cluster.crash('us-1');
      cluster.split('us-1', 'eu-1');
      await cluster.start('us-1');
      await cluster.settle();
      expect(cluster.storeId('us-1')).toBe(renewed);
    }));

  it('keeps its id on another disk if all peers say, however late, that it is up to date', () =>
    onCluster(THREE_REGIONS, async (cluster) => {
      const former = cluster.storeId('us-1');
      await cluster.put('us-1', 'key', 'value');
      await cluster.settle();
      const moved = cluster.disk('us-1').copy();
      cluster.crash('us-1');
      cluster.member('us-1').disk = moved;
      cluster.split('us-1', 'eu-1');
      cluster.split('us-1', 'ap-1');
      await cluster.start('us-1');
      await cluster.settle();
      cluster.heal();
      await cluster.settle();
      await cluster.put('us-1', 'key', 'another');
      expect([cluster.storeId('us-1'), cluster.node('us-1').metrics().isFilled]).toEqual([former, true]);
    }));

  it('takes a new id with its first write if it reaches no peer', () =>
    onCluster(THREE_REGIONS, async (cluster) => {
      const former = cluster.storeId('us-1');
      await restoreOlderDisk(cluster, 'us-1');
      cluster.split('us-1', 'eu-1');
      cluster.split('us-1', 'ap-1');
      await cluster.start('us-1');
      const response = await cluster.put('us-1', 'alone', 'value', { timeoutMs: 5_000 });
      expect(response.head.receipt.store).not.toBe(former);
      cluster.heal();
      await cluster.settle();
      await cluster.settle();
      for (const node of ['us-1', 'eu-1', 'ap-1']) {
        expect(await cluster.get(node, 'alone')).toEqual(['value']);
        expect(await cluster.get(node, 'young')).toEqual(['two']);
      }
    }));

  it('rejects writes in time while its disk cannot store the new id', () =>
    onCluster(THREE_REGIONS, async (cluster) => {
      const former = cluster.storeId('us-1');
      await restoreOlderDisk(cluster, 'us-1');
      const disk = cluster.disk('us-1');
      disk.isFull = true;
      await cluster.start('us-1');
      await cluster.settle();
      const startedAtMs = cluster.time.nowMs;
      expect(await codeOf(cluster.put('us-1', 'key', 'too early', { timeoutMs: 20_000 }))).toBe('STORE_FULL');
      expect(cluster.time.nowMs - startedAtMs).toBeLessThan(1_100);
      // The disk has room again, but the store has no new id yet: the next write must wait for it.
      disk.isFull = false;
      const response = await cluster.put('us-1', 'key', 'in time', { timeoutMs: 5_000 });
      expect(response.head.receipt.store).not.toBe(former);
      await cluster.settle();
      for (const node of ['us-1', 'eu-1', 'ap-1']) {
        expect(await cluster.get(node, 'key')).toEqual(['in time']);
        expect(await cluster.get(node, 'young')).toEqual(['two']);
      }
    }));

  it.each([
    ['keeps its id once its peers confirm it', false, 'disk-full'],
    ['goes on waiting for a new id if it is an older copy', true, 'verifying'],
  ])('says that its disk is full after a start without peers, and %s', (_name, isOlder, state) =>
    onCluster(THREE_REGIONS, async (cluster) => {
      const former = cluster.storeId('us-1');
      if (isOlder) await restoreOlderDisk(cluster, 'us-1');
      else cluster.crash('us-1');
      cluster.disk('us-1').isFull = true;
      for (const peer of ['eu-1', 'ap-1']) cluster.split('us-1', peer);
      await cluster.start('us-1');
      await cluster.settle();
      const startedAtMs = cluster.time.nowMs;
      expect(await codeOf(cluster.put('us-1', 'key', 'value', { timeoutMs: 20_000 }))).toBe('STORE_FULL');
      expect(cluster.time.nowMs - startedAtMs).toBeLessThan(1_500);
      cluster.heal();
      await cluster.settle();
      const health = await cluster.node('us-1').service.status.health();
      expect([health.state, health.problems.join()]).toEqual([state, expect.stringContaining('its disk is full')]);
      cluster.disk('us-1').isFull = false;
      await cluster.settle();
      expect(cluster.storeId('us-1') !== former).toBe(isOlder);
    }),
  );

  it('takes a new id as soon as its disk has room, even if nobody writes', () =>
    onCluster(THREE_REGIONS, async (cluster) => {
      const former = cluster.storeId('us-1');
      await restoreDiskThatOnlyEuIsAheadOf(cluster);
      const disk = cluster.disk('us-1');
      disk.isFull = true;
      await cluster.start('us-1');
      await cluster.settle();
      cluster.heal();
      await cluster.settle();
      expect(cluster.storeId('us-1')).toBe(former);
      disk.isFull = false;
      await cluster.settle();
      expect(cluster.storeId('us-1')).not.toBe(former);
    }));

  it('rejects waiting writes when the node stops', () =>
    onCluster(THREE_REGIONS, async (cluster) => {
      await restoreOlderDisk(cluster, 'us-1');
      const disk = cluster.disk('us-1');
      disk.isFull = true;
      await cluster.start('us-1');
      await cluster.settle();
      const waiting = codeOf(cluster.put('us-1', 'key', 'value', { timeoutMs: 5_000 }));
      await cluster.time.sleep(10);
      disk.isFull = false;
      const stopped = cluster.node('us-1').stop();
      expect(await waiting).toBe('SHUTTING_DOWN');
      await stopped;
      cluster.crash('us-1');
      await cluster.start('us-1');
      await cluster.settle();
      expect(await cluster.get('us-1', 'key')).toEqual([]);
    }));

  it('never counts as bootstrapped under its new id before it has the lost writes', () =>
    onCluster(THREE_REGIONS, async (cluster) => {
      const former = cluster.storeId('us-1');
      await restoreOlderDisk(cluster, 'us-1');
      const disk = cluster.disk('us-1');
      await cluster.start('us-1');
      const { store } = cluster.member('us-1').process ?? {};
      // Look at the disk after each commit.
      for (let states = 0; states < 3_000; states++) {
        await cluster.time.sleep(0.5);
        if (store?.metadataEntry('filled-under-layout')?.startsWith('[')) {
          const holdsLost = [...disk.durableKeys()].some((key) => key.endsWith('\0young'));
          expect(store.id === former || holdsLost).toBe(true);
        }
      }
      expect(cluster.storeId('us-1')).not.toBe(former);
    }));
});
