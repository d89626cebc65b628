import type { Coroutine } from './coroutine.ts';

/** Does all steps at once, and counts how often they pause. */
export function pausesOf(steps: Coroutine<unknown>): number {
  let pauses = 0;
  while (!steps.next().done) pauses += 1;
  return pauses;
}
