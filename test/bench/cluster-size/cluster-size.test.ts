// @module-tag release/models

// Holds the counts of the benchmark `cluster-size`. A change that lowers one lowers its bound here, and one that raises it says why.

import { describe, expect, it } from 'vitest';
import { busySessionsOf, type Counts, countsOf, loadOf } from './costs.ts';
import { chunksOf } from './digest-memory.ts';
import { shapeOf } from './shape.ts';

/** Counts that depend on when timers fire have a margin of about a tenth. */
const AT_MOST: Readonly<Record<keyof Counts | 'loadedPutMessages', readonly [at3: number, at27: number]>> = {
  rowBytes: [330, 175],
  tokenCharacters: [440, 640],
  loadedPutMessages: [1.05, 1.2],
  promptSyncs: [7, 4],
  allSyncs: [7, 33],
  putMessages: [2, 2],
  putProgressMessages: [11, 86],
  strongPutMessages: [6, 6],
  strongGetMessages: [4, 4],
  transactionMessages: [22, 60],
  listMessages: [0, 16],
  failedReadsPercent: [100, 13],
  unrelatedFailedReadsPercent: [0, 0],
  idleMessages: [8.5, 110],
  idleBytes: [550, 7_000],
  leasedIdleRatio: [1.75, 1.8],
  // Each background job has six.
  series: [440, 800],
};

describe('the costs of a simulated cluster', () => {
  it.each([
    ['3x1', 0],
    ['3x9', 1],
  ] as const)('stay within their bounds in the shape %s', async (text, column) => {
    const shape = shapeOf(text);
    const counts: Record<string, number> = { ...(await countsOf(shape)), ...(await loadOf(shape, 1)) };
    for (const [name, { [column]: bound }] of Object.entries(AT_MOST)) {
      expect.soft(counts[name], name).toBeLessThanOrEqual(bound);
      // A count of zero would mean that the benchmark has stopped measuring it.
      if (bound > 0) expect.soft(counts[name], name).toBeGreaterThan(0);
    }
  });

  it('include a busy session, whose values are larger and whose calls can wait for another region', async () => {
    const { busyRowBytes, busySlowPercent } = await busySessionsOf(shapeOf('3x3'));
    expect(busyRowBytes).toSatisfy((bytes: number) => bytes > 200 && bytes < 500);
    expect(busySlowPercent).toSatisfy((percent: number) => percent > 0 && percent < 7);
  });

  it('include one digest per chunk and peer, with three replicas per region', () => {
    const bytes = chunksOf(shapeOf('3x9'), 20_000).map(({ digests }) => digests.byteLength);
    expect(Math.max(...bytes)).toBe(26 * 8);
  });
});
