import { expect, it } from 'vitest';
import { regionRisk } from './placement.ts';

it.each([
  [{ us: 2, eu: 1 }, 'Losing us stops it, and may lose its last writes.'],
  [{ us: 2, eu: 2 }, 'Losing us or eu stops it.'],
  [{ us: 2, eu: 2, ap: 1 }, undefined],
  [{ us: 3 }, undefined],
])('says what a lost region does to the placement %j', (placement, risk) => {
  expect(regionRisk(placement)).toBe(risk);
});
