import { describe, expect, it } from 'vitest';
import type { Clock } from '../../ports/clock.ts';
import { Sleeps } from '../runtime/sleeps.ts';
import { WritePermits } from './write-permits.ts';

const UNDATED = { id: 7, timeoutMs: 5_000 };

// The monotonic clocks of the simulator all begin at the same moment. Those of real processes do not.
describe.each([
  [0, 9_000_000],
  [9_000_000, 0],
])('a permit from a node that has run for %i ms to one that has run for %i ms', (senderMs, receiverMs) => {
  function connect() {
    const time = { nowMs: 0, sleptMs: 0 };
    const endAt = (startMs: number) => {
      const clock = { monotonicMs: () => startMs + time.nowMs, wallMs: () => time.nowMs + time.sleptMs } as Clock;
      return new WritePermits(clock, new Sleeps(clock));
    };
    const [sender, receiver] = [endAt(senderMs), endAt(receiverMs)];
    const ping = (tookMs: number) => sender.onPing({ monotonicMs: receiverMs + time.nowMs - tookMs });
    const leftAfter = (tookMs: number): number => {
      const request = { ...UNDATED, permit: sender.issue(1_000) };
      time.nowMs += tookMs;
      return receiver.permitOfRequest(request).leftMs();
    };
    return { time, receiver, ping, leftAfter };
  }

  it('loses the time of the write on its way, and that of the quickest ping', () => {
    const { time, ping, leftAfter } = connect();
    time.nowMs = 60_000;
    ping(40);
    ping(5_000);
    expect([leftAfter(100), leftAfter(950)]).toEqual([850, 0]);
  });

  it('counts from the start of the connection until the first ping', () => {
    const { time, leftAfter } = connect();
    time.nowMs = 200;
    expect(leftAfter(100)).toBe(690);
  });

  it('ends if the machine has slept, until a later ping gets a response', () => {
    const { time, receiver, ping, leftAfter } = connect();
    const pong = () => ({ permitRenewal: ping(0) });
    const held = pong();
    time.sleptMs = 6_000;
    expect(leftAfter(100)).toBe(0);
    receiver.onPong(held);
    expect(leftAfter(100)).toBe(0);
    receiver.onPong(pong());
    expect(leftAfter(100)).toBe(890);
  });

  it('counts from the arrival if none was sent, and ends with the connection', () => {
    const { time, receiver } = connect();
    time.nowMs = 60_000;
    const permit = receiver.permitOfRequest(UNDATED);
    time.nowMs += 4_000;
    expect(permit.leftMs()).toBe(950);
    receiver.close();
    expect(permit.leftMs()).toBe(0);
  });
});
