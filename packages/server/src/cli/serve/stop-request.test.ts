import { EventEmitter } from 'node:events';
import { afterEach, beforeEach, describe, expect, it, vi } from 'vitest';
import { StopRequest } from './stop-request.ts';

let signals: EventEmitter;
let request: StopRequest;
const exit = vi.spyOn(process, 'exit');

beforeEach(() => {
  vi.useFakeTimers();
  exit.mockImplementation((() => undefined) as never);
  signals = new EventEmitter();
  request = new StopRequest(signals);
});
afterEach(() => {
  vi.useRealTimers();
  exit.mockReset();
});

describe('a request to stop', () => {
  it('by SIGTERM keeps serving until a second signal; a third one ends the process', async () => {
    signals.emit('SIGTERM');
    expect(await request.requested).toBe('signal');
    expect(request.delayEndSignal.aborted).toBe(false);
    vi.advanceTimersByTime(1_001);
    signals.emit('SIGTERM');
    expect([request.delayEndSignal.aborted, exit.mock.calls]).toEqual([true, []]);
    vi.advanceTimersByTime(1_001);
    signals.emit('SIGTERM');
    expect(exit.mock.calls).toEqual([[130]]);
  });

  it.each(['SIGINT', 'SIGHUP'])('by %s stops without delay, and a second signal ends the process', async (signal) => {
    signals.emit(signal);
    expect(await request.requested).toBe('signal');
    expect([request.delayEndSignal.aborted, exit.mock.calls]).toEqual([true, []]);
    vi.advanceTimersByTime(1_001);
    signals.emit(signal);
    expect(exit.mock.calls).toEqual([[130]]);
  });

  it('counts signals within a second as one', () => {
    for (let count = 0; count < 3; count++) signals.emit('SIGTERM');
    expect(request.delayEndSignal.aborted).toBe(false);
    vi.advanceTimersByTime(1_001);
    for (let count = 0; count < 3; count++) signals.emit('SIGINT');
    expect([request.delayEndSignal.aborted, exit.mock.calls]).toEqual([true, []]);
  });

  it('ends the process at the next signal after the delay', () => {
    signals.emit('SIGTERM');
    request.skipDelay();
    vi.advanceTimersByTime(1_001);
    signals.emit('SIGTERM');
    expect(exit.mock.calls).toEqual([[130]]);
  });
});
