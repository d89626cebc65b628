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
    gate.close();
    const waiting = gate.wait();
    expect(await settled(waiting)).toBe('waits');
    gate.close();
    gate.open();
    expect(await settled(waiting)).toBe('through');
    expect(gate.wait()).toBeUndefined();
  });

  it('calls back once when the first write waits', async () => {
    const gate = new WriteGate();
    let called = 0;
    gate.openOnFirstWrite(() => called++);
    expect(called).toBe(0);
    gate.close();
    gate.openOnFirstWrite(() => called++);
    expect([called, gate.isOpenOrOpensOnWrite]).toEqual([0, true]);
    const waiting = [gate.wait(), gate.wait()];
    expect([called, gate.isOpenOrOpensOnWrite]).toEqual([1, false]);
    expect(await settled(waiting[1])).toBe('waits');
    gate.open();
    expect(await settled(waiting[0])).toBe('through');
  });

  it('rejects waiting writes when the node stops', async () => {
    const gate = new WriteGate();
    gate.close();
    const waiting = gate.wait();
    gate.rejectForShutdown();
    expect(await settled(waiting)).toBe('SHUTTING_DOWN');
    expect(await settled(gate.wait())).toBe('SHUTTING_DOWN');
    gate.open();
    expect(await settled(gate.wait())).toBe('SHUTTING_DOWN');
  });

  it('rejects writes at once if it closes after the node began to stop', async () => {
    const gate = new WriteGate();
    gate.rejectForShutdown();
    expect(gate.wait()).toBeUndefined();
    gate.close();
    expect(await settled(gate.wait())).toBe('SHUTTING_DOWN');
  });
});

it('the write gate is held for a refill only while nothing else holds it', () => {
  const gate = new WriteGate();
  const steps = [() => gate.close(true), () => gate.open(), () => gate.close(), () => gate.close(true)];
  const states = steps.map((step) => {
    step();
    return gate.isClosedForRefill;
  });
  expect(states).toEqual([true, false, false, false]);
});
