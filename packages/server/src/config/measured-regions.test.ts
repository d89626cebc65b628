import { describe, expect, it } from 'vitest';
import { distanceKm, estimatedRttMs, findMeasuredRegion, measuredRegions, measuredRttMs } from './measured-regions.ts';

describe('places and round trips', () => {
  it('are measured for all pairs of the table, in either order', () => {
    for (const { name: one } of measuredRegions()) {
      for (const { name: other } of measuredRegions()) {
        if (one === other) continue;
        expect(measuredRttMs(one, other)).toBeGreaterThan(0);
        expect(measuredRttMs(one, other)).toBe(measuredRttMs(other, one));
      }
    }
    expect(measuredRttMs('us-east', 'mars')).toBeUndefined();
  });

  it('are estimated with the median of the measured detours', () => {
    const ratios = measuredRegions().flatMap((one, at) =>
      measuredRegions()
        .slice(at + 1)
        .map((other) => (measuredRttMs(one.name, other.name) ?? 0) / estimatedRttMs(one, other)),
    );
    const median = ratios.toSorted((left, right) => left - right)[ratios.length >> 1] ?? 0;
    expect(median).toBeCloseTo(1, 1);
  });

  it('are right for Frankfurt and Sydney', () => {
    const [frankfurt, sydney] = [findMeasuredRegion('eu-central'), findMeasuredRegion('ap-southeast')];
    if (!frankfurt || !sydney) throw new Error('both are in the table');
    expect(distanceKm(frankfurt, sydney)).toBeCloseTo(16_490, -2);
    expect(estimatedRttMs(frankfurt, frankfurt)).toBe(1);
  });
});
