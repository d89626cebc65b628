import { expect, it, vi } from 'vitest';
import type { Clock } from '../../ports/clock.ts';
import { AlertReceiver } from './alert-receiver.ts';

function started() {
  const time = { nowMs: 0 };
  const call = vi.fn(async (signal: AbortSignal) => signal.throwIfAborted());
  const log = { debug: vi.fn(), info: vi.fn(), warn: vi.fn(), error: vi.fn() };
  const receiver = new AlertReceiver('alerts.webhook', call, {
    clock: { monotonicMs: () => time.nowMs } as Clock,
    log,
  });
  const sendAt = (nowMs: number): Promise<boolean> => {
    time.nowMs = nowMs;
    return receiver.send();
  };
  return { receiver, call, log, sendAt };
}

it('pauses twice as long after each failure, and tells the operator once of the trouble and once of its end', async () => {
  const { receiver, call, log, sendAt } = started();
  call.mockRejectedValueOnce(new Error('refused')).mockRejectedValueOnce(new Error('refused'));
  for (const nowMs of [0, 9_999, 10_000, 29_999]) expect(await sendAt(nowMs)).toBe(false);
  expect(receiver.problems).toEqual(['it cannot reach alerts.webhook of the cluster file: refused']);
  expect([await sendAt(30_000), await sendAt(30_000), receiver.problems]).toEqual([true, true, []]);
  expect([log.warn.mock.calls.length, log.info.mock.calls.length]).toEqual([1, 1]);
});

it('makes one call at a time, and does not take its own stop for a failure', async () => {
  const { receiver } = started();
  expect(await Promise.all([receiver.send(), receiver.send()])).toEqual([true, false]);
  receiver.stop();
  expect([await receiver.send(), receiver.isFailing]).toEqual([false, false]);
});
