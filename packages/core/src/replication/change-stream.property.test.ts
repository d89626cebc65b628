import { describe, expect, it } from 'vitest';
import { runs } from '../../../../test/support/runs.ts';
import { type RunOptions, runStreams } from './stream-run.testing.ts';

const SEEDS = runs(1000);

interface Bad {
  readonly seed: number;
  readonly faults: readonly string[];
  readonly story: string;
}

function firstBad(seeds: number, options: RunOptions): Bad | undefined {
  for (let seed = 1; seed <= seeds; seed++) {
    const { faults, story } = runStreams(seed, options);
    if (faults.length > 0) return { seed, faults, story: story.join('\n') };
  }
  return undefined;
}

describe('replication by sequence', () => {
  it('loses nothing acknowledged, revives nothing, and agrees once all has healed', { tags: 'ci' }, () => {
    expect(firstBad(SEEDS, {})).toBeUndefined();
  });

  it('does so while stores are lost and replaced', { tags: 'ci' }, () => {
    expect(firstBad(SEEDS, { wipes: true })).toBeUndefined();
  });

  it('does so while stores are replaced by old copies', () => {
    expect(firstBad(SEEDS, { wipes: true, copies: true })).toBeUndefined();
  });

  it('does so where the last writer wins, although a clock is fast', { tags: 'ci' }, () => {
    expect(firstBad(SEEDS, { isLww: true, wipes: true, copies: true })).toBeUndefined();
  });

  it('is tried where records are removed and batches leave gaps', () => {
    const results = Array.from({ length: 50 }, (_, at) => runStreams(at + 1));
    expect(results.filter(({ collected }) => collected > 0).length).toBeGreaterThan(25);
    expect(results.filter(({ gaps }) => gaps > 0).length).toBeGreaterThan(5);
  });

  it('runs the same for the same seed', () => {
    expect(runStreams(7, { wipes: true })).toEqual(runStreams(7, { wipes: true }));
  });
});
