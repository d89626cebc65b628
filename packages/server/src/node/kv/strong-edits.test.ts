import type { Edit } from '@meridian/core/record/edits/edit';
import { describe, expect, it } from 'vitest';
import { codeOf, THREE_REGIONS } from '../cluster.testing.ts';
import { inTurn, matching, onStrongCluster } from '../strong/registers/strong-cluster.testing.ts';

const merge = (patch: string): Edit => ({ kind: 'merge', patch: new TextEncoder().encode(patch) });

describe.each([
  ['with a replica in each region', {}],
  ['with a replica in one region', { placement: { us: 1 } }],
])('a change in place of a strong key %s', (_where, placement) => {
  it('adds to a number, and returns it', () =>
    onStrongCluster(THREE_REGIONS, { ...placement, defaultTtlSeconds: 60 }, async (clients, cluster) => {
      const first = await clients.add('ap-1', 'n', 5);
      expect(first).toMatchObject({ counter: '5', existed: false });
      expect(first.expiresAtMs).toBe(first.timeMs + 60_000);
      await cluster.time.sleep(1_000);
      for (let turn = 0; turn < 6; turn++) {
        const { expiresAtMs } = first;
        expect(await clients.add(inTurn(turn), 'n', 1)).toMatchObject({
          counter: `${6 + turn}`,
          existed: true,
          expiresAtMs,
        });
      }
      expect(await clients.get('eu-1', 'n')).toBe('11');
      await clients.put('us-1', 'text', 'none');
      expect(await codeOf(clients.add('ap-1', 'text', 1))).toBe('WRONG_TYPE');
    }));

  it('keeps a number within its bounds', () =>
    onStrongCluster(THREE_REGIONS, placement, async (clients) => {
      await clients.put('us-1', 'stock', '2');
      expect(await clients.add('ap-1', 'stock', -2, { min: 0 })).toMatchObject({ counter: '0' });
      await expect(clients.add('eu-1', 'stock', -1, { min: 0 })).rejects.toMatchObject({
        code: 'CONDITION_FAILED',
        figures: { key: 'stock', value: '0' },
      });
      expect(await clients.get('us-1', 'stock')).toBe('0');
    }));

  it('tells a repeated request the number of the first time, at every node and after other changes', () =>
    onStrongCluster(THREE_REGIONS, placement, async (clients) => {
      const conditions = { idempotencyKey: 'order-7' };
      const first = await clients.add('us-1', 'n', 1, { max: 1 }, conditions);
      await clients.add('eu-1', 'n', 10);
      await clients.delete('ap-1', 'n');
      for (const node of ['us-1', 'ap-1']) {
        const { counter, head, expiresAtMs } = await clients.add(node, 'n', 1, { max: 1 }, conditions);
        expect({ counter, expiresAtMs, version: head.version }).toEqual({
          counter: '1',
          expiresAtMs: null,
          version: first.head.version,
        });
      }
      expect(await codeOf(clients.add('us-1', 'n', 2, { max: 1 }, conditions))).toBe('IDEMPOTENCY_KEY_REUSED');
    }));

  it('changes the TTL or some fields of a value, if there is one', () =>
    onStrongCluster(THREE_REGIONS, placement, async (clients, cluster) => {
      const written = await clients.put('us-1', 'cart', '{"id":12345678901234567890,"n":1}');
      const touched = await clients.edit('ap-1', 'cart', { kind: 'touch', ttlMs: 5_000 });
      expect(touched.expiresAtMs).toBe(touched.timeMs + 5_000);
      expect(touched.head.version).toBe((written.head.version ?? 0) + 1);
      expect(await codeOf(clients.edit('eu-1', 'cart', merge('{"n":2}'), matching(written)))).toBe('CONDITION_FAILED');
      const merged = await clients.edit('eu-1', 'cart', merge('{"n":2}'), matching(touched));
      expect(merged).toMatchObject({ existed: true, expiresAtMs: touched.expiresAtMs, counter: undefined });
      expect(await clients.get('ap-1', 'cart')).toBe('{"id":12345678901234567890,"n":2}');
      await cluster.time.sleep(6_000);
      for (const edit of [merge('{}'), { kind: 'touch', ttlMs: 1 } as const])
        expect(await codeOf(clients.edit('ap-1', 'cart', edit))).toBe('KEY_NOT_FOUND');
    }));
});

it('increments of a hot key travel together, and each makes a version of its own', () =>
  onStrongCluster(THREE_REGIONS, {}, async (clients, cluster) => {
    await clients.put('us-1', 'likes', '0');
    const startedAtMs = cluster.time.nowMs;
    await clients.add('us-1', 'likes', 1);
    const oneMs = cluster.time.nowMs - startedAtMs;
    const replies = await Promise.all(Array.from({ length: 100 }, () => clients.add('us-1', 'likes', 1)));
    expect(cluster.time.nowMs - startedAtMs).toBeLessThan(8 * oneMs);
    const told = replies.map(({ counter, head }) => [Number(counter), head.version]);
    expect(told).toEqual(Array.from({ length: 100 }, (_none, at) => [at + 2, at + 3]));
    expect(await clients.get('ap-1', 'likes')).toBe('101');
  }));
