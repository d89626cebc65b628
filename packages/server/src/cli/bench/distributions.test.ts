import { expect, it } from 'vitest';
import { chooseRecentRecord, chooseZipfianRecord, zeta } from './distributions.ts';
import { recordKey } from './records.ts';

const DRAWS = 20_000;

/** The share of each record, for draws that are spread evenly. */
function sharesOf(choose: (count: number, draw: number) => number, count: number): number[] {
  const shares = new Array<number>(count).fill(0);
  for (let at = 0; at < DRAWS; at++) (shares[choose(count, at / DRAWS)] as number) += 1 / DRAWS;
  expect(Object.keys(shares)).toHaveLength(count);
  return shares;
}

it('computes the sum that YCSB has for ten billion ranks, and the exact one for few', () => {
  expect(zeta(1e10)).toBeCloseTo(26.469, 3);
  let sum = 0;
  for (let count = 1; count <= 100; count++) {
    sum += count ** -0.99;
    expect(zeta(count)).toBeCloseTo(sum, 3);
  }
});

it('makes a few records popular that are not neighbours, and leaves out none', () => {
  const shares = sharesOf(chooseZipfianRecord, 1_000);
  const [first = 0, second = 0] = shares.toSorted((one, other) => other - one);
  expect(first).toBeCloseTo(1 / 26.469, 2);
  expect(second).toBeCloseTo(2 ** -0.99 / 26.469, 2);
  expect(Math.abs(shares.indexOf(first) - shares.indexOf(second))).toBeGreaterThan(1);
  expect(shares).not.toContain(0);
});

it('makes the latest records the most popular', () => {
  const shares = sharesOf(chooseRecentRecord, 1_000);
  for (const last of [1, 2, 10, 100]) {
    const share = shares.slice(-last).reduce((sum, one) => sum + one);
    expect(Math.abs(share - zeta(last) / zeta(1_000))).toBeLessThan(0.02);
  }
});

it.each([1, 2, 3])('stays within %i records', (count) => {
  for (const choose of [chooseRecentRecord, chooseZipfianRecord]) expect(sharesOf(choose, count)).not.toContain(0);
});

it('gives each record a key of its own', () => {
  expect(new Set(Array.from({ length: DRAWS }, (_, record) => recordKey(record))).size).toBe(DRAWS);
});
