import { expect, it } from 'vitest';
import type { Clock } from '../../../ports/clock.ts';
import { codeOf, onCluster } from '../../cluster.testing.ts';
import { Deadline } from '../../runtime/deadline.ts';
import { ListingQueue } from './listing-queue.ts';

/** Sends 100 listings a second for ten seconds. Each takes half a second, and each timer of the queue fires `lateMs` late. */
async function outcomesIf(lateMs: number, shedding = { isOn: true, rejectedCount: 0 }) {
  const ends: { code: string; tookMs: number }[] = [];
  let [running, mostRunning, begun] = [0, 0, 0];
  await onCluster({ us: 1 }, async ({ time }) => {
    const timer: Clock['timer'] = (ms, fire) => {
      let isCancelled = false;
      void time.sleep(ms + lateMs).then(() => isCancelled || fire());
      return () => {
        isCancelled = true;
      };
    };
    const clock = { monotonicMs: () => time.nowMs, timer } as Clock;
    const queue = new ListingQueue(clock, shedding);
    const list = async () => {
      [mostRunning, begun] = [Math.max(mostRunning, ++running), begun + 1];
      await time.sleep(500);
      running -= 1;
    };
    const send = async (deadline = new Deadline(clock, 5_000)) =>
      ends.push({ code: await codeOf(queue.run(1_000, deadline, list)), tookMs: deadline.spentMs });
    for (let sent = 0; sent < 1_000; sent++, await time.sleep(10)) void send();
    await time.sleep(3_500);
    await send();
  });
  return { shedding, ends, mostRunning, begun, refused: ends.filter(({ code }) => code === 'RATE_LIMITED') };
}

it('rejects no listing that only waits for other regions', async () => {
  const { begun, mostRunning } = await outcomesIf(0);
  expect([begun, mostRunning >= 50]).toEqual([1_001, true]);
});

it('rejects no listing if shedding is switched off', async () => {
  expect(await outcomesIf(100, { isOn: false, rejectedCount: 0 })).toMatchObject({ begun: 1_001, refused: [] });
});

it('runs few listings on an overloaded CPU, rejects the rest, and recovers', async () => {
  const { shedding, ends, mostRunning, begun, refused: rejected } = await outcomesIf(100);
  expect(mostRunning).toBeLessThan(16);
  expect(shedding.rejectedCount).toBe(rejected.length);
  expect(begun + rejected.length).toBe(1_001);
  expect(rejected.filter(({ tookMs }) => tookMs === 0).length).toBeGreaterThan(400);
  expect(ends.at(-1)).toEqual({ code: 'no error', tookMs: expect.closeTo(500) });
});
