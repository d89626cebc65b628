import { describe, expect, it } from 'vitest';
import { regionsWith, worldRttMs } from './placement-cost.testing.ts';
import {
  estimatePlacementCost,
  fastestThreeRegionPlacement,
  type RoundTrips,
  spansOverThreeRegions,
} from './placement-cost.ts';

const THREE = { us: 1, eu: 1, ap: 1 };
const FOUR = regionsWith({ ...THREE, sa: 1 });
const FIVE = regionsWith({ ...THREE, sa: 1, au: 1 });

const without =
  (...links: readonly string[]): RoundTrips =>
  (one, other) =>
    links.some((link) => [one, other, `${one}|${other}`, `${other}|${one}`].includes(link))
      ? undefined
      : worldRttMs(one, other);

describe('the cost of a placement', () => {
  it('counts only regions that hold a replica', () => {
    expect(spansOverThreeRegions('all', FOUR)).toBe(true);
    expect(spansOverThreeRegions('all', regionsWith({ us: 3, eu: 3, ap: 3 }))).toBe(false);
    expect(spansOverThreeRegions({ ...THREE, sa: 0, gone: 1 }, FOUR)).toBe(false);
    expect(spansOverThreeRegions('all', regionsWith({ ...THREE, sa: 0 }))).toBe(false);
  });

  it('survives no more losses with four regions than with three', () => {
    const large = regionsWith({ ...THREE, us: 4, sa: 1 });
    expect([
      estimatePlacementCost(THREE, FOUR, worldRttMs).lossesSurvived,
      estimatePlacementCost('all', FOUR, worldRttMs).lossesSurvived,
      estimatePlacementCost('all', FIVE, worldRttMs).lossesSurvived,
      estimatePlacementCost({ ...THREE, us: 4, sa: 1 }, large, worldRttMs).lossesSurvived,
    ]).toEqual([1, 1, 2, 0]);
  });

  it('is right or a lower bound, whichever two links are unknown', () => {
    const links = FIVE.flatMap((one, at) => FIVE.slice(at + 1).map((other) => `${one.name}|${other.name}`));
    for (const placement of ['all', THREE] as const) {
      const truth = estimatePlacementCost(placement, FIVE, worldRttMs).costs;
      for (const unknown of links.flatMap((one, at) => links.slice(at).map((other) => [one, other])))
        for (const [at, { wait, waitMin }] of estimatePlacementCost(
          placement,
          FIVE,
          without(...unknown),
        ).costs.entries()) {
          expect([null, truth[at]?.wait]).toContainEqual(wait);
          expect(waitMin.firstWriteMs).toBeLessThanOrEqual(truth[at]?.wait?.firstWriteMs as number);
        }
    }
  });
});

describe('the quickest placement in three regions', () => {
  it('has the shortest first writes over all regions', () => {
    expect(fastestThreeRegionPlacement('all', FOUR, worldRttMs)?.placement).toEqual(THREE);
    const nearSydney: RoundTrips = (one, other) => ([one, other].includes('au') ? 20 : worldRttMs(one, other));
    expect(fastestThreeRegionPlacement('all', FIVE, nearSydney)?.placement).toHaveProperty('au', 1);
  });

  it('spares the slowest region if two placements are about equally quick', () => {
    const noisy: RoundTrips = (one, other) => Number(worldRttMs(one, other)) + ([one, other].includes('sa') ? -3 : 0);
    expect(fastestThreeRegionPlacement('all', [...FOUR].reverse(), noisy)?.placement).toEqual(THREE);
  });

  it('puts no data into a region that has none', () => {
    expect(fastestThreeRegionPlacement({ eu: 1, ap: 1, sa: 1, au: 1 }, FIVE, worldRttMs)?.placement).not.toHaveProperty(
      'us',
    );
  });

  it('rests on known round trips only', () => {
    expect(fastestThreeRegionPlacement('all', FOUR, without('eu'))?.placement).toEqual({ us: 1, ap: 1, sa: 1 });
    expect(fastestThreeRegionPlacement('all', FOUR, without('eu', 'sa'))).toBeUndefined();
  });

  it('is not offered if it is hardly quicker', () => {
    expect(fastestThreeRegionPlacement('all', FOUR, () => 2)).toBeUndefined();
  });
});
