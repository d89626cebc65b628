import { setTimeout as sleep } from 'node:timers/promises';
import { WAIT_MS_MAX } from './timeouts.ts';

export interface WaitOptions {
  /** What is awaited, for the error message. */
  readonly what: string;
  /** The limit only ends a wait that would never succeed. Slow machines may need long. */
  readonly withinMs?: number;
  /** By default, the pauses grow with the time that has passed, because each call takes CPU time from what is awaited. */
  readonly everyMs?: number;
}

const PAUSE_MS_MIN = 50;

/**
 * Calls `ask` until it returns neither `undefined` nor `false`, and returns the result.
 * @throws Error with the error of the last call, if the time is up
 */
export async function eventually<Result>(
  ask: () => Promise<Result | undefined | false>,
  { what, withinMs = WAIT_MS_MAX, everyMs }: WaitOptions,
): Promise<Result> {
  const startedMs = performance.now();
  let lastError = '';
  for (;;) {
    try {
      const response = await ask();
      if (response !== undefined && response !== false) return response;
      lastError = '';
    } catch (error) {
      lastError = `: ${(error as Error).message}`;
    }
    const passedMs = performance.now() - startedMs;
    if (passedMs > withinMs) throw new Error(`Waited ${withinMs} ms in vain for ${what}${lastError}`);
    await sleep(everyMs ?? Math.max(PAUSE_MS_MIN, passedMs / 10));
  }
}
