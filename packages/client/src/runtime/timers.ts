import type { Signal } from './cancellation.ts';

/** The longest timeout that timers support. */
export const DELAY_MS_MAX = 2 ** 31 - 1;

/**
 * Clamps a delay to the range that timers support. Node.js prints a warning for other values, such as
 * the time until a deadline that has passed.
 */
export function timerDelayMs(ms: number): number {
  return Math.min(Math.max(0, ms), DELAY_MS_MAX);
}

/** @throws the reason of `signal` if it aborts */
export async function pause(ms: number, signal: Signal | undefined): Promise<void> {
  signal?.throwIfAborted();
  await new Promise<void>((resolve, reject) => {
    const timer = setTimeout(done, ms);
    function done(): void {
      clearTimeout(timer);
      signal?.removeEventListener('abort', done);
      if (signal?.aborted) reject(signal.reason as Error);
      else resolve();
    }
    signal?.addEventListener('abort', done);
  });
}
