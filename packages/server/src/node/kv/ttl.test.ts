// @module-tag ci

import { describe, expect, it } from 'vitest';
import { codeOf, onCluster, optionsOf, type TestCluster, THREE_REGIONS } from '../cluster.testing.ts';
import type { PutValue } from '../service/key-values.ts';
import type { WriteConditions } from '../service/request.ts';

const NAMESPACES = { loose: 'eventual', exact: 'strong' } as const;
const TTL_SECONDS = 60;
/** A value that another node writes ends later by the time that the message was on its way. */
const WAY_MS_MAX = 500;

/** Runs `play` for a namespace of each mode, held in two of three regions, where values expire by default. */
const inBothModes = (
  play: (put: Put, cluster: TestCluster, namespace: keyof typeof NAMESPACES) => Promise<void>,
): Promise<void> =>
  onCluster(THREE_REGIONS, async (cluster) => {
    for (const [namespace, mode] of Object.entries(NAMESPACES)) {
      const settings = { mode, placement: { us: 1, eu: 1 }, defaultTtlSeconds: TTL_SECONDS };
      await cluster.node('us-1').service.namespaces.put(namespace, settings, optionsOf());
      await cluster.settle();
      const put: Put = (node, ttl, conditions) => {
        const value = { body: new Uint8Array([1]), contentType: 'text/plain', ...ttl };
        return cluster.node(node).service.keyValues.put(namespace, 'key', value, undefined, optionsOf({ conditions }));
      };
      await play(put, cluster, namespace as keyof typeof NAMESPACES);
    }
  });
type Put = (
  node: string,
  ttl: Pick<PutValue, 'ttlSeconds' | 'expiresAtMs'>,
  conditions?: WriteConditions,
) => Promise<{ readonly expiresAtMs: number | null; readonly timeMs: number }>;

describe('the TTL of a value', () => {
  it('has no end if the client says so, whatever the default of the namespace', () =>
    inBothModes(async (put, cluster, namespace) => {
      for (const node of ['us-1', 'ap-1']) {
        expect((await put(node, {})).expiresAtMs).not.toBeNull();
        expect((await put(node, { ttlSeconds: null })).expiresAtMs).toBeNull();
        await cluster.time.sleep(2 * TTL_SECONDS * 1000);
        expect((await cluster.node('eu-1').service.keyValues.get(namespace, 'key', optionsOf())).values).toHaveLength(
          1,
        );
      }
    }));

  it('keeps its end however often the value is written back', () =>
    inBothModes(async (put, cluster) => {
      const end = (await put('us-1', {})).expiresAtMs as number;
      let expiresAtMs = end;
      cluster.member('us-1').disk.slowness = 20;
      for (let turn = 0; turn < 20; turn++) {
        // Each write waits for the disk, which is busy with another.
        const busy = cluster.put('us-1', 'other', 'value');
        await cluster.time.sleep(1);
        expiresAtMs = (await put('us-1', { expiresAtMs })).expiresAtMs as number;
        await busy;
      }
      cluster.member('us-1').disk.slowness = 1;
      expect(expiresAtMs).toBe(end);
      const elsewhere = (await put('ap-1', { expiresAtMs })).expiresAtMs as number;
      expect(elsewhere).toBeGreaterThanOrEqual(end);
      expect(elsewhere).toBeLessThan(end + WAY_MS_MAX);
    }));

  it('is rejected if it has already ended, and the old value stays', () =>
    inBothModes(async (put, cluster, namespace) => {
      const { timeMs } = await put('us-1', { ttlSeconds: null });
      await cluster.time.sleep(1_000);
      for (const node of ['us-1', 'ap-1'])
        expect(await codeOf(put(node, { expiresAtMs: timeMs + 500 }))).toBe('INVALID_BODY');
      expect((await cluster.node('us-1').service.keyValues.get(namespace, 'key', optionsOf())).values).toHaveLength(1);
    }));

  it('may have ended when an applied request is repeated', () =>
    inBothModes(async (put, cluster, namespace) => {
      if (namespace !== 'exact') return;
      const { timeMs } = await put('us-1', {});
      const request = { expiresAtMs: timeMs + 5_000 };
      const first = await put('us-1', request, { idempotencyKey: 'order-7' });
      await cluster.time.sleep(6_000);
      expect(await put('ap-1', request, { idempotencyKey: 'order-7' })).toMatchObject({ timeMs: first.timeMs });
      expect(await codeOf(put('us-1', request, { idempotencyKey: 'order-8' }))).toBe('INVALID_BODY');
      expect((await cluster.node('us-1').service.keyValues.get(namespace, 'key', optionsOf())).values).toHaveLength(0);
    }));
});
