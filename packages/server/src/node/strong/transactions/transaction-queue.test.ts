import type { MeridianError } from '@meridian/core/base/errors';
import type { NamespaceId } from '@meridian/core/base/ids';
import type { Transaction } from '@meridian/core/consensus/transactions/transaction';
import { expect, it } from 'vitest';
import { ProcessClock, VirtualTime } from '../../../../../../test/simulation/ports/virtual-time.ts';
import { Deadline } from '../../runtime/deadline.ts';
import { LoadWindow } from '../../runtime/load-window.ts';
import type { FinishedAttempt } from './coordinator.ts';
import { TransactionQueue } from './transaction-queue.ts';

const [SENT, TIMEOUT_MS, ATTEMPT_MS] = [1_000, 5_000, 1_000];

/** Sends a burst of transactions of different keys to a node whose timers all fire late. */
async function burst(isOn: boolean) {
  const time = new VirtualTime();
  const clock = new ProcessClock(time, 0);
  clock.timer = (ms, fire) => time.at(ms + 50, fire);
  const shedding = { isOn, rejectedCount: 0 };
  const leftAtBeginMs: number[] = [];
  const queue = new TransactionQueue(clock, new LoadWindow(clock, shedding), async (_group, { deadline }) => {
    leftAtBeginMs.push(deadline.leftMs);
    await time.sleep(ATTEMPT_MS);
    return { outcomes: [] } as unknown as FinishedAttempt;
  });
  const rejections: MeridianError[] = [];
  let ended = 0;
  for (let at = 0; at < SENT; at++) {
    const transaction = { steps: [{ key: `key-${at}`, action: 'get' }] } as unknown as Transaction;
    const call = { namespace: 'bank' as NamespaceId, requestId: `${at}`, deadline: new Deadline(clock, TIMEOUT_MS) };
    void queue
      .add({ transaction, call, stays: 'always' })
      .catch((error: MeridianError) => rejections.push(error))
      .finally(() => ended++);
  }
  await time.run(() => ended === SENT);
  return { shedding, leftAtBeginMs, rejections, tookMs: time.nowMs };
}

it('rejects the transactions that an overloaded node could not finish in time, and counts them', async () => {
  const { shedding, leftAtBeginMs, rejections, tookMs } = await burst(true);
  expect(Math.min(...leftAtBeginMs)).toBeGreaterThan(ATTEMPT_MS);
  expect(tookMs).toBeLessThan(TIMEOUT_MS);
  expect([leftAtBeginMs.length + rejections.length, shedding.rejectedCount]).toEqual([SENT, rejections.length]);
  expect(rejections[0]).toMatchObject({ code: 'RATE_LIMITED', figures: { limit: 'nodeLoad' } });
});

it('rejects no transaction if shedding is switched off', async () => {
  expect((await burst(false)).leftAtBeginMs).toHaveLength(SENT);
});
