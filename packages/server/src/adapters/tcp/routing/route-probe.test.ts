import { describe, expect, it, vi } from 'vitest';
import type { PeerConnection } from '../peer-connection.ts';
import { RouteProbe } from './route-probe.ts';

/** Connects a probe, and plays one tick per character: at `+` the echo has arrived, at `-` it has not. */
function after(ticks: string) {
  const connection = { echoesReturned: 0, askForEcho: vi.fn<() => void>(), close: vi.fn<() => void>() };
  const probe = new RouteProbe((onEnd) => onEnd(connection as unknown as PeerConnection));
  probe.tick();
  for (const tick of ticks) {
    if (tick === '+') connection.echoesReturned++;
    probe.tick();
  }
  return probe;
}

describe('the probe of a route', () => {
  it.each([
    ['has no result before its first echo', '--', { goodTicks: 0, isFailing: false, failures: 0 }],
    ['does not count the wait for its first echo', '-+', { goodTicks: 1, isFailing: false }],
    ['tolerates an echo that takes one more tick', '+-', { goodTicks: 1, isFailing: false, isAwaitingEcho: true }],
    ['counts that tick as good afterwards', '+-+', { goodTicks: 3, isAwaitingEcho: false }],
    ['is failing once an echo is late, but keeps its connection', '+--', { isFailing: true, failures: 0 }],
    ['gives up a connection whose first echo is lost', '---', { isFailing: true, failures: 1 }],
    ['recovers with the next echo', '---+', { goodTicks: 1, isFailing: false, failures: 1 }],
  ])('%s', (_what, ticks, expected) => {
    expect(after(ticks)).toMatchObject(expected);
  });
});
