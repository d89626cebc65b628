import { describe, expect, it } from 'vitest';
import { WriteGate } from './write-gate.ts';

const settled = (work: Promise<unknown> | undefined) =>
  Promise.race([
    Promise.resolve(work).then(
      () => 'through',
      (error: { code: string }) => error.code,
    ),
    new Promise((resolve) => setImmediate(resolve, 'waits')),
  ]);

describe('the write gate', () => {
  it('is open at first, and lets waiting writes through when it opens again', async () => {
    const gate = new WriteGate();
    expect(gate.wait()).toBeUndefined();
    gate.hold();
    const waiting = gate.wait();
    expect(await settled(waiting)).toBe('waits');
    gate.hold();
    gate.open();
    expect(await settled(waiting)).toBe('through');
    expect(gate.wait()).toBeUndefined();
  });

  it('calls back once when the first write waits', async () => {
    const gate = new WriteGate();
    let called = 0;
    gate.holdUntilWanted(() => called++);
    expect(called).toBe(0);
    gate.hold();
    gate.holdUntilWanted(() => called++);
    expect([called, gate.isReady]).toEqual([0, true]);
    const waiting = [gate.wait(), gate.wait()];
    expect([called, gate.isReady]).toEqual([1, false]);
    expect(await settled(waiting[1])).toBe('waits');
    gate.open();
    expect(await settled(waiting[0])).toBe('through');
  });

  it('rejects waiting writes when the node stops', async () => {
    const gate = new WriteGate();
    gate.hold();
    const waiting = gate.wait();
    gate.refuse();
    expect(await settled(waiting)).toBe('SHUTTING_DOWN');
    expect(await settled(gate.wait())).toBe('SHUTTING_DOWN');
    gate.open();
    expect(await settled(gate.wait())).toBe('SHUTTING_DOWN');
  });

  it('rejects writes at once if it closes after the node began to stop', async () => {
    const gate = new WriteGate();
    gate.refuse();
    expect(gate.wait()).toBeUndefined();
    gate.hold();
    expect(await settled(gate.wait())).toBe('SHUTTING_DOWN');
  });
});

it('the write gate is held for a refill only while nothing else holds it', () => {
  const gate = new WriteGate();
  const steps = [() => gate.hold(true), () => gate.open(), () => gate.hold(), () => gate.hold(true)];
  const states = steps.map((step) => {
    step();
    return gate.isHeldForRefill;
  });
  expect(states).toEqual([true, false, false, false]);
});
