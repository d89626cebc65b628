import { expect, it } from 'vitest';
import { SlowReads } from './slow-reads.ts';

it('takes a series of slow reads for a slow disk, but not one pause, and tries again later', () => {
  const reads = new SlowReads();
  reads.add(0, 900);
  expect(reads.areSlowAt(900)).toBe(false);
  for (let atMs = 1_000; atMs < 1_020; atMs += 2) reads.add(atMs, atMs + 2);
  expect(reads.areSlowAt(1_020)).toBe(true);
  for (let atMs = 4_000; atMs < 4_020; atMs++) reads.add(atMs, atMs + 0.02);
  expect(reads.areSlowAt(4_020)).toBe(false);
});
