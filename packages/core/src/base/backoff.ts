/** Exponential backoff: the pause after so many failures in a row, counted from 0. It doubles from `minMs` to `maxMs`. */
export function backoffMs(failures: number, minMs: number, maxMs: number): number {
  return Math.min(maxMs, minMs * 2 ** failures);
}

/** The same with jitter: half of the pause is random, so that those who failed together do not all try again at once. */
export function jitteredBackoffMs(
  failures: number,
  minMs: number,
  maxMs: number,
  random: { uint32(): number },
): number {
  const fullMs = backoffMs(failures, minMs, maxMs);
  return fullMs / 2 + (fullMs / 2) * (random.uint32() / 2 ** 32);
}
