import { DIGESTS, SCAN } from '@meridian/core/protocol/calls';
import { REQUEST } from '@meridian/core/protocol/messages';
import { describe, expect, it } from 'vitest';
import { onCluster, type TestCluster, THREE_REGIONS } from '../cluster.testing.ts';

/** In simulated clusters. */
const CHUNK_KEYS = 4;
const MINUTES_MS = 60_000;

/** The pairs of nodes that were compared since the last call, such as `us-1 eu-1`. */
function watchComparisons(cluster: TestCluster): () => readonly string[] {
  const pairs = new Set<string>();
  cluster.passes = (from, to, message) => {
    if (message[0] === REQUEST && message[2] === 'compare') pairs.add(`${from} ${to}`);
    return true;
  };
  return () => {
    const seen = [...pairs].sort();
    pairs.clear();
    return seen;
  };
}

describe('a store', () => {
  it('is compared with all others every hour', () =>
    onCluster(THREE_REGIONS, async (cluster) => {
      const compared = watchComparisons(cluster);
      await cluster.time.sleep(50 * MINUTES_MS);
      expect(compared()).toEqual([]);
      await cluster.time.sleep(20 * MINUTES_MS);
      expect(compared()).toHaveLength(6);
    }));

  it('is compared by the others when it returns after a while', () =>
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
    }));

  it('is not compared key by key while only the last writes differ', () =>
    onCluster(THREE_REGIONS, async (cluster) => {
      cluster.crash('ap-1');
      await cluster.time.sleep(2 * MINUTES_MS);
      await cluster.start('ap-1');
      let scans = 0;
      let differences = 0;
      cluster.passes = (from, _to, message) => {
        if (from !== 'us-1' || message[0] !== REQUEST || message[2] !== 'compare') return true;
        if (message[4][0] === SCAN) scans += 1;
        if (message[4][0] === DIGESTS && message[4][3] === CHUNK_KEYS) differences += 1;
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
    }));
});
