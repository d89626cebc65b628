import type { CancelTimer, Clock } from '../../ports/clock.ts';

/** Node's longest delay. Longer ones would fire after 1 ms. */
const DELAY_MS_MAX = 2 ** 31 - 1;

/** The machine's clock and Node's timers. A timer keeps the process alive until it fires or is cancelled. */
export const systemClock: Clock = {
  wallMs: () => Date.now(),
  monotonicMs: () => performance.now(),
  timer: startTimer,
  soon: (fire) => {
    setImmediate(fire);
  },
};

/** Node's timers can fire up to 0.8 ms early, because they count whole milliseconds. This timer then waits for the remainder. */
function startTimer(delayMs: number, fire: () => void): CancelTimer {
  const dueMs = performance.now() + delayMs;
  let handle = setTimeout(check, clampDelayMs(delayMs));
  function check(): void {
    const leftMs = dueMs - performance.now();
    if (leftMs > 0) handle = setTimeout(check, clampDelayMs(leftMs));
    else fire();
  }
  return () => clearTimeout(handle);
}

/** A deadline may have passed already, and Node prints a warning for a negative delay. */
function clampDelayMs(delayMs: number): number {
  return Math.min(Math.max(0, Math.ceil(delayMs)), DELAY_MS_MAX);
}
