import type { StoreName } from '@meridian/core/base/ids';
import { carries } from '@meridian/core/protocol/messages.testing';
import { describe, expect, it } from 'vitest';
import { onCluster, type TestCluster, THREE_REGIONS } from '../cluster.testing.ts';
import { manualClock, stub } from '../store/context.testing.ts';
import { RegularComparisons } from './regular-comparisons.ts';

/** In simulated clusters. */
const CHUNK_KEYS = 4;
const MINUTES_MS = 60_000;

/** The pairs of nodes that were compared since the last call, such as `us-1 eu-1`. */
function watchComparisons(cluster: TestCluster): () => readonly string[] {
  const pairs = new Set<string>();
  cluster.passes = (from, to, message) => {
    if (message.kind === 'request' && message.requestId === 'compare') pairs.add(`${from} ${to}`);
    return true;
  };
  return () => {
    const seen = [...pairs].sort();
    pairs.clear();
    return seen;
  };
}

describe('a store', () => {
  it('is compared with all others every hour', { tags: 'ci' }, () =>
    onCluster(THREE_REGIONS, async (cluster) => {
      const compared = watchComparisons(cluster);
      await cluster.time.sleep(50 * MINUTES_MS);
      expect(compared()).toEqual([]);
      await cluster.time.sleep(20 * MINUTES_MS);
      expect(compared()).toHaveLength(6);
    }),
  );

  it('is compared by the others when it returns after a while', { tags: 'ci' }, () =>
    onCluster(THREE_REGIONS, async (cluster) => {
      await cluster.time.sleep(2 * MINUTES_MS);
      cluster.crash('ap-1');
      await cluster.time.sleep(5 * MINUTES_MS);
      const compared = watchComparisons(cluster);
      await cluster.start('ap-1');
      await cluster.time.sleep(3 * MINUTES_MS);
      expect(compared()).toEqual(['eu-1 ap-1', 'us-1 ap-1']);
      await cluster.time.sleep(5 * MINUTES_MS);
      expect(compared()).toEqual([]);
      cluster.crash('ap-1');
      await cluster.time.sleep(20_000);
      await cluster.start('ap-1');
      await cluster.time.sleep(5 * MINUTES_MS);
      expect(compared()).toEqual([]);
    }),
  );

  it('is not compared key by key while only the last writes differ', { tags: 'ci' }, () =>
    onCluster(THREE_REGIONS, async (cluster) => {
      cluster.crash('ap-1');
      await cluster.time.sleep(2 * MINUTES_MS);
      await cluster.start('ap-1');
      let scans = 0;
      let differences = 0;
      cluster.passes = (from, _to, message) => {
        if (from !== 'us-1' || message.kind !== 'request' || message.requestId !== 'compare') return true;
        if (carries(message, 'scan')) scans += 1;
        if (carries(message, 'digests') && message.call.keysPerDigest === CHUNK_KEYS) differences += 1;
        return true;
      };
      const compared = () => cluster.node('us-1').metrics().comparisons;
      const before = compared();
      for (let at = 0; compared() === before && at < 2_000; at++) {
        await cluster.put('us-1', `key-${at}`, `value ${at}`);
        await cluster.time.sleep(60);
      }
      expect(compared()).toBe(before + 1);
      expect([differences > 0, scans]).toEqual([true, 0]);
    }),
  );
});

describe('a regular comparison', () => {
  /** The minutes in which the store is compared during two hours. `factsAt` changes what holds in a minute. */
  function minutesOf(factsAt: (minute: number) => object): number[] {
    const clock = manualClock();
    const facts = () => ({
      isLive: true,
      isBootstrapped: true,
      isOwnBootstrapped: true,
      isOwner: true,
      ...factsAt(clock.nowMs / 60_000),
    });
    const regular = new RegularComparisons(
      stub({
        clock,
        bootstrap: { isBootstrapped: () => facts().isOwnBootstrapped },
        peers: { otherStores: () => [['eu']], isStoreLive: () => facts().isLive, bestNodeOfStore: facts },
      }),
      stub({ isTaskAssignedHere: () => facts().isOwner }),
      3_600_000,
    );
    const minutes: number[] = [];
    for (; clock.nowMs <= 7_200_000; clock.nowMs += 30_000) {
      if (regular.storesToCompare().length === 0) continue;
      regular.onCompared('eu' as StoreName);
      minutes.push(clock.nowMs / 60_000);
    }
    return minutes;
  }

  it.each([
    [0.5, [60, 120]],
    [1, [2, 62]],
  ])('after an absence of %d minutes is due at %j', (away, minutes) => {
    expect(minutesOf((minute) => ({ isLive: minute >= away }))).toEqual(minutes);
  });

  it.each(['isLive', 'isBootstrapped', 'isOwnBootstrapped', 'isOwner'])('waits until %s holds', (fact) => {
    expect(minutesOf((minute) => ({ [fact]: minute >= 70 }))).toEqual([70]);
  });
});
