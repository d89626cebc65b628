import { describe, expect, it, onTestFinished, vi } from 'vitest';
import { exitIfStartHangs } from './stop-during-start.ts';

describe.each(['SIGINT', 'SIGTERM', 'disconnect'])('a node that gets %s while it starts', (event) => {
  const listeners = () => (process as NodeJS.EventEmitter).listeners(event);

  it.each([
    ['exits after its time limit for stopping', 1_000, 1_000, [[0]]],
    ['exits after two seconds at most', 8_000, 2_000, [[0]]],
    ['goes on if the start ends in time', 1_000, 999, []],
  ])('%s', (_what, stopTimeoutMs, startMs, exits) => {
    vi.useFakeTimers();
    onTestFinished(() => void vi.useRealTimers().restoreAllMocks());
    const exit = vi.spyOn(process, 'exit').mockReturnValue(undefined as never);
    vi.spyOn(process.stderr, 'write').mockReturnValue(true);
    const others = listeners();
    const onStarted = exitIfStartHangs(stopTimeoutMs);
    vi.advanceTimersByTime(60_000);
    // A real event would reach the test runner too.
    for (const listener of listeners()) if (!others.includes(listener)) listener(event);
    vi.advanceTimersByTime(startMs);
    onStarted();
    vi.runAllTimers();
    expect([exit.mock.calls, listeners()]).toEqual([exits, others]);
  });
});
