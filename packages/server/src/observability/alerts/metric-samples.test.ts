import type { NodeName, RegionName } from '@meridian/core/base/ids';
import { expect, it } from 'vitest';
import { type AlertMetrics, MetricSamples, type ObservedMetrics } from './metric-samples.ts';

const MINUTE = 60_000;

interface Now {
  readonly bytesFree?: number;
  readonly bytesUsed?: number;
  readonly outcomes?: Readonly<Record<string, number>>;
}

/** What the memory says after it has seen these metrics, one each minute. */
async function after(minutes: number, at: (minute: number) => Now): Promise<ObservedMetrics> {
  const memory = new MetricSamples({ node: 'eu-1' as NodeName, region: 'eu' as RegionName });
  let seen: ObservedMetrics | undefined;
  for (let minute = 0; minute <= minutes; minute++) {
    const { bytesFree = 90, bytesUsed = 10, outcomes = {} } = at(minute);
    const node = { recordsCorrupt: 0, ofStore: async () => ({ bytesFree, bytesUsed }) };
    const figures = { node, outcomes: new Map(Object.entries(outcomes)), secretsRejected: 0 };
    seen = await memory.observe(figures as unknown as AlertMetrics, minute * MINUTE, 0);
  }
  return seen as ObservedMetrics;
}

// The same disks as in test/docs/alerts.test.yaml.
it('foresees that a disk is full within a day, but not from a short burst on a roomy one', async () => {
  const full = await after(360, (minute) => ({ bytesFree: 30 - 0.05 * minute, bytesUsed: 70 + 0.05 * minute }));
  const roomy = await after(360, (minute) => ({ bytesFree: 90 - 0.1 * minute, bytesUsed: 10 + 0.1 * minute }));
  const still = await after(360, () => ({ bytesFree: 20, bytesUsed: 80 }));
  expect([full, roomy, still].map(({ isDiskFullSoon }) => isDiskFullSoon)).toEqual([true, false, false]);
});

it('does not take for a trend that a node catches up after its start', async () => {
  const writtenBy = (minute: number) => 0.05 * Math.min(minute, 10);
  const disk = (minute: number) => ({ bytesFree: 20 - writtenBy(minute), bytesUsed: 80 + writtenBy(minute) });
  for (const minutes of [10, 30, 60, 120]) expect((await after(minutes, disk)).isDiskFullSoon).toBe(false);
});

it('counts what failed in the last five minutes', async () => {
  const failing = (minute: number) => ({ outcomes: { ok: 540 * minute, KEY_EXISTS: minute, STORE_FULL: 60 * minute } });
  const { requests } = await after(30, failing);
  expect(requests.failedShare).toBeCloseTo(60 / 601);
  expect(requests.rejectedPerSecond).toBeCloseTo(61 / 60);
  const healed = await after(30, (minute) => failing(Math.min(minute, 20)));
  expect(healed.requests).toEqual({ failedShare: 0, rejectedPerSecond: 0 });
});

it('remembers the first error for a while', async () => {
  const first = await after(30, (minute) => ({ outcomes: { INTERNAL: minute < 20 ? 0 : 1 } }));
  expect([5, 15].map((minutes) => first.hasRisen('internalErrors', minutes * MINUTE))).toEqual([false, true]);
});

it.each([
  [4, true],
  [5, false],
])('needs no trend to say whether a disk with %i of 100 bytes free will soon be full', async (bytesFree, isFull) => {
  expect((await after(0, () => ({ bytesFree, bytesUsed: 100 - bytesFree }))).isDiskFullSoon).toBe(isFull);
});
