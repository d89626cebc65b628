import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import type { RegionName, StoreName } from '../../base/ids.ts';
import { majoritySize, preferenceList, type Replica } from './by-distance.ts';

function replica(region: string, store: string): Replica {
  return { region: region as RegionName, store: store as StoreName };
}

const RTT_MS: Record<string, number> = {
  'eu-central': 90,
  'ap-northeast': 160,
  'us-west': 90,
  unknown: Number.NaN,
  dead: Infinity,
};
const rttMs = (region: RegionName): number => RTT_MS[region] ?? 0;
const here = replica('us-east', 'use-2');
const storesOf = (replicas: readonly Replica[]): string[] => replicas.map(({ store }) => store);

describe('preferenceList', () => {
  it('puts the own store first, then the own region, then other regions by round-trip time', () => {
    const replicas = [
      replica('ap-northeast', 'apn-1'),
      replica('eu-central', 'euc-1'),
      replica('us-east', 'use-1'),
      replica('us-east', 'use-2'),
    ];
    expect(storesOf(preferenceList(replicas, here, rttMs))).toEqual(['use-2', 'use-1', 'euc-1', 'apn-1']);
  });

  it('puts the own region before one with a round-trip time of 0', () => {
    const replicas = [replica('lab', 'a'), replica('us-east', 'z')];
    expect(storesOf(preferenceList(replicas, here, rttMs))).toEqual(['z', 'a']);
  });

  it('sorts regions at the same distance by name, and keeps the order of the ring within each', () => {
    const replicas = [replica('us-west', 'b'), replica('eu-central', 'c'), replica('us-west', 'a')];
    expect(storesOf(preferenceList(replicas, here, rttMs))).toEqual(['c', 'b', 'a']);
  });

  it('puts regions without a known round-trip time last', () => {
    const replicas = [replica('unknown', 'b'), replica('dead', 'a'), replica('ap-northeast', 'c')];
    expect(storesOf(preferenceList(replicas, here, rttMs))).toEqual(['c', 'a', 'b']);
  });

  it('does not depend on the order of the regions, and does not change the input', async () => {
    const regions = ['us-east', 'eu-central', 'us-west', 'ap-northeast', 'unknown', 'dead'];
    const all = regions.flatMap((region) => replica(region, `${region}-1`));
    const expected = preferenceList(all, here, rttMs);
    await fc.assert(
      fc.property(fc.shuffledSubarray(all, { minLength: all.length }), (shuffled) => {
        const before = [...shuffled];
        expect(preferenceList(shuffled, here, rttMs)).toEqual(expected);
        expect(shuffled).toEqual(before);
      }),
    );
  });
});

describe('majoritySize', () => {
  it('is the smallest majority', () => {
    for (let count = 1; count <= 64; count++) {
      expect(2 * majoritySize(count)).toBeGreaterThan(count);
      expect(2 * (majoritySize(count) - 1)).toBeLessThanOrEqual(count);
    }
  });
});
