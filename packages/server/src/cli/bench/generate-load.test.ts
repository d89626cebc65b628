import { afterEach, beforeEach, expect, it, vi } from 'vitest';
import type { BenchFailure } from './connections.ts';
import { generateLoad, type Load } from './generate-load.ts';
import type { BenchProcessLoad } from './own-load.ts';
import { type BenchReport, type BenchSetup, buildBenchReport } from './report.ts';
import { BenchTally } from './tally.ts';

beforeEach(() => void vi.useFakeTimers());
afterEach(() => void vi.useRealTimers());

const IDLE: BenchProcessLoad = { busyShare: 0.1, stallMsMax: 0 };

interface Script extends Partial<Load> {
  /** How long the operation with this number takes. */
  readonly msOf: (at: number) => number;
  readonly failureOf?: (at: number) => BenchFailure | undefined;
  readonly stopAtMs?: number;
  readonly ownLoad?: BenchProcessLoad;
}

/** Drives for a second of simulated time, over one connection unless the script has more. */
async function reportFor({ msOf, failureOf, stopAtMs, ownLoad = IDLE, ...wanted }: Script): Promise<BenchReport> {
  const load = { durationMs: 1_000, connections: 1, rate: undefined, overtimeMs: 1_000, ...wanted };
  const [tally, stopping] = [new BenchTally(), new AbortController()];
  if (stopAtMs !== undefined) setTimeout(() => stopping.abort(), stopAtMs);
  let next = 0;
  const operate = async () => {
    const at = next++;
    await new Promise((resolve) => setTimeout(resolve, msOf(at)));
    return { kind: 'read', failure: failureOf?.(at) } as const;
  };
  await Promise.all([generateLoad(operate, load, tally, stopping.signal), vi.runAllTimersAsync()]);
  const setup = { workload: 'c', connections: load.connections } as BenchSetup;
  const region = { region: 'us-east', endpoints: [], warmUp: new BenchTally(), tally };
  return buildBenchReport(setup, [region], ownLoad, stopping.signal.aborted);
}

const stallingOnce = (at: number): number => (at === 10 ? 500 : 2);

it('keeps all connections busy without a rate', async () => {
  const report = await reportFor({ connections: 4, msOf: () => 10 });
  expect(report).toMatchObject({ count: 400, perSecond: 400, latencyMs: { p50: 10, max: 10 }, warnings: [] });
});

it('holds a rate, and adds nothing to the latencies of a node that keeps up', async () => {
  const report = await reportFor({ rate: 100, connections: 8, msOf: () => 50 });
  expect(report).toMatchObject({ count: 100, perSecond: 100, latencyMs: { p50: 50, max: 50 }, warnings: [] });
});

it('counts the waiting behind a stall with a rate, which a run without one does not see', async () => {
  expect((await reportFor({ msOf: stallingOnce })).latencyMs).toMatchObject({ p90: 2, p99: 2, max: 500 });
  const { count, latencyMs, warnings } = await reportFor({ rate: 100, msOf: stallingOnce });
  expect(count).toBe(100);
  // After the stall each operation catches up by 8 ms, so the eleventh slowest has waited about 420 ms.
  expect(latencyMs.p90).toBeCloseTo(420, -1);
  expect(warnings).toEqual([expect.stringMatching(/^us-east: 6\d operations waited for one of the 1 connections\./)]);
});

it('reports what was done of a rate that is too high, and what was never sent', async () => {
  const report = await reportFor({ rate: 1_000, msOf: () => 10 });
  expect(report).toMatchObject({ count: 201, notSent: 799, perSecond: 100.5, latencyMs: { max: 1_810 } });
  expect(report.warnings).toEqual([expect.stringContaining('799 more were never sent')]);
});

it('does not report a rate that a node with a growing queue has not sustained', async () => {
  // One operation is due each 10 ms, and the node finishes one each 20 ms.
  const report = await reportFor({ rate: 100, connections: 256, msOf: (at) => 20 + 10 * at });
  expect(report.perSecond).toBeCloseTo(50, -0.5);
});

it('counts errors by code, and keeps them out of throughput and latencies', async () => {
  const codes = [undefined, 'RATE_LIMITED', 'RATE_LIMITED', 'TIMEOUT'];
  const failureOf = (at: number) =>
    codes[at % 4] ? { code: codes[at % 4] as string, detail: `No. ${at}` } : undefined;
  const report = await reportFor({ rate: 100, msOf: (at) => (at % 4 === 0 ? 5 : 1), failureOf });
  expect(report).toMatchObject({ perSecond: 25, failed: 75, latencyMs: { p50: 5 } });
  expect(report.regions[0]?.errors).toEqual([
    { code: 'RATE_LIMITED', operation: 'read', count: 50, detail: 'No. 1' },
    { code: 'TIMEOUT', operation: 'read', count: 25, detail: 'No. 3' },
  ]);
});

it('pauses between requests to a node that is down', async () => {
  const failureOf = () => ({ code: 'UNREACHABLE', detail: '' });
  expect(await reportFor({ msOf: () => 1, failureOf })).toMatchObject({ count: 0, failed: 10 });
});

it('has the stats up to an interruption', async () => {
  const report = await reportFor({ rate: 10, durationMs: 60_000, msOf: () => 5, stopAtMs: 950 });
  expect(report).toMatchObject({ count: 10, seconds: 0.95, notSent: 0, interrupted: true });
});

it.each([
  [{ busyShare: 0.97, stallMsMax: 0 }, /was the bottleneck: it was busy 97% of the time/],
  [{ busyShare: 0.2, stallMsMax: 300 }, /itself stalled for up to 300 ms/],
])('blames the process itself for %j', async (ownLoad, warning) => {
  expect((await reportFor({ msOf: () => 100, ownLoad })).warnings).toEqual([expect.stringMatching(warning)]);
});
