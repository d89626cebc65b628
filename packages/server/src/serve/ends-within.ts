import type { Clock } from '../ports/clock.ts';

/** Resolves with whether `work` has finished within `limitMs`, or rejects if it failed by then. A later result is ignored. */
export function endsWithin(limitMs: number, work: Promise<unknown>, clock: Clock): Promise<boolean> {
  return new Promise((resolve, reject) => {
    const cancel = clock.timer(limitMs, () => resolve(false));
    work.finally(cancel).then(() => resolve(true), reject);
  });
}
