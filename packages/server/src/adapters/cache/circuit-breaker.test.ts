import { describe, expect, it } from 'vitest';
import { ProcessClock, VirtualTime } from '../../../../../test/simulation/ports/virtual-time.ts';
import { CircuitBreaker, FAILURES_TO_OPEN, PROBE_AFTER_MS } from './circuit-breaker.ts';

interface Bed {
  readonly breaker: CircuitBreaker;
  readonly pass: (ms: number) => Promise<void>;
  /** When probes were sent. */
  readonly probedAtMs: number[];
  readonly told: string[];
  isResponding: boolean;
}

function bed(): Bed {
  const time = new VirtualTime();
  const pass = async (ms: number): Promise<void> => {
    let isOver = false;
    time.at(ms, () => {
      isOver = true;
    });
    await time.run(() => isOver);
  };
  const probedAtMs: number[] = [];
  const told: string[] = [];
  const state = { isResponding: false };
  const breaker = new CircuitBreaker({
    clock: new ProcessClock(time, 0),
    probe: async () => {
      probedAtMs.push(time.nowMs);
      return state.isResponding;
    },
    onOpen: () => told.push('open'),
    onClosed: () => told.push('closed'),
  });
  return Object.assign(state, { breaker, pass, probedAtMs, told });
}

function fail(breaker: CircuitBreaker, times: number): void {
  for (let count = 0; count < times; count++) breaker.recordFailure();
}

describe('a circuit breaker', () => {
  it('opens after several failures in a short time, not before', () => {
    const { breaker, told } = bed();
    fail(breaker, FAILURES_TO_OPEN - 1);
    expect(breaker.isClosed).toBe(true);
    fail(breaker, 1);
    expect([breaker.state, breaker.openedCount, told]).toEqual(['open', 1, ['open']]);
  });

  it('does not add up occasional failures', async () => {
    const { breaker, pass } = bed();
    for (let count = 0; count < 20; count++) {
      fail(breaker, 1);
      await pass(400);
      breaker.recordSuccess();
    }
    expect(breaker.isClosed).toBe(true);
  });

  it('opens if rare calls all fail', async () => {
    const { breaker, pass } = bed();
    for (let count = 0; count < FAILURES_TO_OPEN; count++) {
      expect(breaker.isClosed).toBe(true);
      await pass(2_000);
      fail(breaker, 1);
    }
    expect(breaker.isClosed).toBe(false);
  });

  it('stays closed if nearly all calls succeed', () => {
    const { breaker } = bed();
    for (let count = 0; count < 100; count++) {
      for (let well = 0; well < 9; well++) breaker.recordSuccess();
      fail(breaker, 1);
    }
    expect(breaker.isClosed).toBe(true);
  });

  it('probes less and less often up to a limit, and closes at the first reply', async () => {
    const state = bed();
    const { breaker, pass, probedAtMs, told } = state;
    fail(breaker, FAILURES_TO_OPEN);
    await pass(20_000);
    const waits = probedAtMs.map((at, probe) => at - (probedAtMs[probe - 1] ?? 0));
    expect(waits.slice(0, 5)).toEqual([1, 2, 4, 8, 10].map((times) => times * PROBE_AFTER_MS));
    state.isResponding = true;
    await pass(10 * PROBE_AFTER_MS);
    expect([breaker.state, told]).toEqual(['closed', ['open', 'closed']]);
    fail(breaker, FAILURES_TO_OPEN - 1);
    expect(breaker.isClosed).toBe(true);
  });

  it('does not probe after it was stopped', async () => {
    const { breaker, pass, probedAtMs } = bed();
    fail(breaker, FAILURES_TO_OPEN);
    breaker.stop();
    await pass(10_000);
    expect(probedAtMs).toEqual([]);
  });
});

it('one short stall in a busy window does not open a breaker', () => {
  const { breaker } = bed();
  for (let count = 0; count < 100; count++) breaker.recordSuccess();
  fail(breaker, FAILURES_TO_OPEN);
  expect(breaker.isClosed).toBe(true);
});

it('frequent failures between successes open a breaker, but are an outage only while probes fail', async () => {
  const state = bed();
  const { breaker, pass } = state;
  for (let count = 0; count < FAILURES_TO_OPEN; count++) {
    breaker.recordSuccess();
    breaker.recordFailure();
  }
  expect([breaker.isClosed, breaker.isOutage]).toEqual([false, false]);
  await pass(2 * PROBE_AFTER_MS);
  expect(breaker.isOutage).toBe(true);
  state.isResponding = true;
  await pass(2 * PROBE_AFTER_MS);
  expect([breaker.isClosed, breaker.isOutage]).toEqual([true, false]);
});
