import { describe, expect, it } from 'vitest';
import { codeOf, THREE_REGIONS } from '../cluster.testing.ts';
import { inTurn, NODES, onStrongCluster } from '../strong/registers/strong-cluster.testing.ts';

describe('a value with a time to live in a strong namespace', () => {
  it('has expired for all nodes once it has for one, however far their clocks differ', () =>
    onStrongCluster(THREE_REGIONS, {}, async (clients, cluster) => {
      cluster.simulated.jumpClock(cluster.member('us-1'), 4_000);
      cluster.simulated.jumpClock(cluster.member('ap-1'), -4_000);
      await clients.put('eu-1', 'lock', 'held', undefined, { ttlSeconds: 6 });
      const seen: boolean[] = [];
      for (let at = 0; at < 60; at++) {
        seen.push((await clients.get(inTurn(at), 'lock')) !== undefined);
        await cluster.time.sleep(200);
      }
      const goneAt = seen.indexOf(false);
      expect(goneAt).toBeGreaterThan(0);
      expect(seen.slice(goneAt)).not.toContain(true);
    }));

  it('can be created again once any node says that it has expired, and not before', () =>
    onStrongCluster(THREE_REGIONS, {}, async (clients, cluster) => {
      cluster.simulated.jumpClock(cluster.member('ap-1'), 3_600_000);
      await clients.put('us-1', 'lock', 'held', undefined, { ttlSeconds: 5 });
      // Its clock alone says that the value has expired.
      expect(await codeOf(clients.put('ap-1', 'lock', 'stolen', { ifNoneMatch: '*' }))).toBe('CONDITION_FAILED');
      expect(await clients.get('ap-1', 'lock')).toBe('held');
      await cluster.time.sleep(6_000);
      await clients.put('us-1', 'lock', 'mine', { ifNoneMatch: '*' });
      expect(await clients.get('ap-1', 'lock')).toBe('mine');
    }));

  it.each([
    ['slow', -3_600_000],
    ['fast', 3_600_000],
  ])('lives as long as requested, though the clock of one node is an hour %s', { tags: 'ci' }, (_how, offsetMs) =>
    onStrongCluster(THREE_REGIONS, {}, async (clients, cluster) => {
      cluster.simulated.jumpClock(cluster.member('us-1'), offsetMs);
      await cluster.time.sleep(2_000);
      // The second change of a node takes one round, and receives no clocks in it.
      for (const value of ['first', 'second', 'third']) {
        const writer = value === 'third' ? 'eu-1' : 'us-1';
        await clients.put(writer, 'lock', value, undefined, { ttlSeconds: 10 });
        await cluster.time.sleep(7_000);
        for (const node of NODES) expect([node, await clients.get(node, 'lock')]).toEqual([node, value]);
        for (const node of NODES) expect([node, await clients.relaxed(node, 'lock')]).toEqual([node, value]);
      }
      await cluster.time.sleep(5_000);
      for (const node of NODES) expect([node, await clients.relaxed(node, 'lock')]).toEqual([node, undefined]);
      for (const node of NODES) expect([node, await clients.get(node, 'lock')]).toEqual([node, undefined]);
    }),
  );

  it('keeps its tag and its expiry when it is read', () =>
    onStrongCluster(THREE_REGIONS, {}, async (clients) => {
      const { head, expiresAtMs } = await clients.put('us-1', 'lock', 'held', undefined, { ttlSeconds: 60 });
      for (const node of NODES) {
        const read = await clients.read(node, 'lock');
        expect([read.head.etag, read.values[0]?.expiresAtMs]).toEqual([head.etag, expiresAtMs]);
      }
    }));
});
