import { expect, it } from 'vitest';
import { WaitBudget } from './wait-budget.ts';

/** Reads for ten minutes whenever the budget allows it. Returns the share of the time in slow reads, and whether any read was rejected. */
function play(slowMs: number, oneIn: number, isCounted: boolean) {
  let [slowReads, wasRejected] = [0, false];
  const budget = new WaitBudget(() => (isCounted ? slowReads : 0));
  for (let nowMs = 0, reads = 0; nowMs < 600_000; nowMs += 10) {
    if (budget.isSpentAt(nowMs)) wasRejected = true;
    else if (++reads % oneIn > 0) budget.recordSyncRead(nowMs - 0.01, nowMs, 8_192);
    else {
      slowReads += 1;
      budget.recordSyncRead(nowMs - slowMs, nowMs, 8_192);
    }
  }
  return { share: (slowReads * slowMs) / 600_000, wasRejected };
}

it.each([
  ['a fast SSD', 0.1, 1, true],
  ['a slow disk', 10, 1, true],
  ['a slow disk that few reads need', 10, 30, true],
  ['a file system whose reads the system does not count', 2, 2, false],
])('waits for %s a tiny share of the time, but keeps trying', (_disk, slowMs, oneIn, isCounted) => {
  expect(play(slowMs, oneIn, isCounted).share).toBeCloseTo(0.002, 3);
});

it('does not mistake a busy CPU for a disk', () => {
  expect(play(10, 30, false).wasRejected).toBe(false);
});

it('recovers within seconds from a pause of an hour', () => {
  let deviceReads = 0;
  const budget = new WaitBudget(() => deviceReads++);
  budget.recordSyncRead(-3_600_000, 0, 8_192);
  expect([budget.isSpentAt(0), budget.isSpentAt(30_000)]).toEqual([true, false]);
});

/** Reads 2,000 times a second for a minute, and returns the shares of the reads that the pool took and of the time that was waited. */
function playBusy(waitMsOf: (read: number) => number, isCounted = true) {
  let [deviceReads, fetches, waitedMs] = [0, 0, 0];
  const budget = new WaitBudget(() => (isCounted ? deviceReads : 0));
  for (let read = 0; read < 120_000; read++) {
    const [nowMs, waitMs] = [read / 2, waitMsOf(read)];
    const isFetched = budget.isSpentAt(nowMs);
    const onFetched = isFetched ? budget.onFetch() : undefined;
    if (waitMs > 0) deviceReads += 1;
    if (isFetched) fetches += 1;
    else budget.recordSyncRead(nowMs - waitMs, nowMs, 8_192);
    if (!isFetched) waitedMs += waitMs;
    onFetched?.(nowMs);
  }
  return { fetched: fetches / 120_000, recordWait: waitedMs / 60_000 };
}

it('leaves the reads of a warm store on the event loop, although a few are cold', () => {
  expect(playBusy((read) => (read % 1_000 === 999 ? 8 : 0)).fetched).toBe(0);
});

it('comes back from the pool within two seconds, if the fetches do not need the disk', () => {
  expect(playBusy((read) => (read === 0 ? 100 : 0)).fetched).toBeLessThan(2 / 60);
});

it.each([true, false])('earns nothing by the fetches of a cold store (counted by the system: %s)', (isCounted) => {
  expect(playBusy(() => 2, isCounted).recordWait).toBeLessThan(0.0025);
});

it('saves up so little that it soon notices when a warm store turns cold', () => {
  expect(60_000 * playBusy((read) => (read < 118_000 ? 0 : 2)).recordWait).toBeLessThan(35);
});
