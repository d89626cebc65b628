import type { NodeName } from '@meridian/core/base/ids';
import { namespaceIdFor } from '@meridian/core/cluster/definitions/namespace-definition';
import { DELETE, type Mutation } from '@meridian/core/record/mutation';
import { describe, expect, it } from 'vitest';
import { codeOf, onCluster, optionsOf } from '../cluster.testing.ts';
import { Deadline } from '../runtime/deadline.ts';
import type { PutValue } from '../service/key-values.ts';
import { manualClock, storedKey } from '../store/context.testing.ts';
import type { KeyEffect } from './throttle-period.ts';
import { WriteThrottle } from './write-throttle.ts';

const BATCH_KEYS = 600;
const VALUE = { body: Uint8Array.of(0x31), contentType: 'application/json', ttlSeconds: 1 };

it(
  'slows only the short-lived keys of a strong namespace whose expired keys pile up, at every node, until they are gone',
  { tags: 'ci' },
  () =>
    onCluster({ us: 1, eu: 1 }, async (cluster) => {
      const settings = { mode: 'strong', keepDeletedSeconds: 0, placement: { us: 1 } } as const;
      for (const name of ['flooded', 'calm'])
        await cluster.node('us-1').service.namespaces.put(name, settings, optionsOf());
      // Under load, each step of the removal waits behind requests.
      const { store } = cluster.member('us-1').process!;
      const deadRows = store.deadRows.bind(store);
      store.deadRows = async (...asked) => {
        await cluster.time.sleep(asked[1] ? 1_000 : 0);
        return deadRows(asked[0], asked[1], { ...asked[2], rowsMax: 256 });
      };
      let count = 0;
      const write = async (node: string, namespace: string, action?: Mutation<PutValue>) => {
        const writes = Array.from({ length: BATCH_KEYS }, () => ({
          key: `key-${count++}`,
          action: action ?? ({ kind: 'put', value: VALUE } as const),
          context: undefined,
        }));
        const [first] = await cluster.node(node).service.keyValues.writeEach(namespace, writes, optionsOf());
        if (first instanceof Error) throw first;
      };

      for (let batch = 0; batch < 18; batch++) await write('us-1', 'flooded');
      for (let waits = 0; cluster.node('us-1').metrics().removal.lagMs < 26_000; waits++) {
        expect(waits).toBeLessThan(600);
        await cluster.time.sleep(100);
      }
      // The second node has no replica, and so removes nothing.
      for (const node of ['us-1', 'eu-1']) {
        const codes: string[] = [];
        while (codes.length < 24 && !codes.includes('RATE_LIMITED')) codes.push(await codeOf(write(node, 'flooded')));
        expect([codes[0], codes.at(-1)], node).toEqual(['no error', 'RATE_LIMITED']);
        expect(await cluster.get(node, `key-${count - 1}`, { in: 'flooded' })).toEqual([]);
      }
      const beforeMs = cluster.time.nowMs;
      for (const ttlSeconds of [null, 3_600])
        await write('us-1', 'flooded', { kind: 'put', value: { ...VALUE, ttlSeconds } });
      await Promise.all([write('us-1', 'calm'), write('us-1', 'default'), write('us-1', 'flooded', DELETE)]);
      expect(cluster.time.nowMs - beforeMs).toBeLessThan(200);

      store.deadRows = deadRows;
      await cluster.time.sleep(5_000);
      for (const node of ['us-1', 'eu-1']) for (let batch = 0; batch < 3; batch++) await write(node, 'flooded');
    }),
);

describe('the write throttle', () => {
  const [BUSY, QUIET] = [namespaceIdFor('busy', 1), namespaceIdFor('quiet', 1)];

  it('holds a namespace that has kept removal busy for ten seconds, until that pauses', () => {
    const clock = manualClock();
    const throttle = new WriteThrottle(clock);
    throttle.onPage([...Array(256).fill(storedKey('a', 'busy')), ...Array(255).fill(storedKey('a', 'quiet'))]);
    clock.nowMs = 9_999;
    expect([throttle.isThrottling(BUSY), throttle.report()]).toEqual([false, undefined]);
    clock.nowMs = 10_000;
    expect([throttle.isThrottling(BUSY), throttle.isThrottling(QUIET), throttle.report()]).toEqual([
      true,
      false,
      { namespaces: [BUSY], moreKeys: 32 },
    ]);
    clock.nowMs = 11_000;
    expect(throttle.report()).toEqual({ namespaces: [BUSY], moreKeys: 100 });
    throttle.endLocalThrottling();
    expect([throttle.isThrottling(BUSY), throttle.report()]).toEqual([false, undefined]);
  });

  it('limits only the keys that keep removal behind, and begins anew once that has caught up', () => {
    const clock = manualClock();
    const throttle = new WriteThrottle(clock);
    const fallBehind = () => throttle.onPage(Array(256).fill(storedKey('a', 'busy')));
    const limitedAt = (nowMs: number, effects: readonly KeyEffect[]) => {
      clock.nowMs = nowMs;
      return throttle.isThrottling(BUSY) && throttle.indexesToThrottle(BUSY, effects);
    };
    const effects = [1_000, 60_000, Number.POSITIVE_INFINITY, undefined];
    fallBehind();
    expect(limitedAt(10_000, Array(10_000).fill(1_000))).toEqual([]);
    expect(limitedAt(10_000, effects)).toEqual([0]);
    expect(limitedAt(10_000, ['delete', 60_000, 60_000])).toEqual([1]);
    expect(limitedAt(60_000, effects)).toEqual([0, 1]);
    expect(limitedAt(300_000, effects)).toEqual([0, 1, 2]);
    throttle.endLocalThrottling();
    fallBehind();
    expect(limitedAt(310_000, effects)).toEqual([]);
  });

  it('allows as many new keys as a peer that is behind has earned, and all once that is silent', async () => {
    const clock = manualClock();
    const throttle = new WriteThrottle(clock);
    const take = (keys: number) => codeOf(throttle.acquireAllowance(BUSY, keys, new Deadline(clock, 0)));
    throttle.onReport('eu-1' as NodeName, { namespaces: [BUSY], moreKeys: 2 });
    expect([await take(2), await take(1), await take(0), throttle.isThrottling(QUIET)]).toEqual([
      'no error',
      'RATE_LIMITED',
      'no error',
      false,
    ]);
    throttle.refund(1);
    expect(await take(1)).toBe('no error');
    clock.nowMs = 2_001;
    expect(await take(1)).toBe('no error');
  });
});
