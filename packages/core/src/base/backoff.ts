/** Exponential backoff: the pause after the given number of consecutive failures, counted from 0. It doubles from `minMs` to `maxMs`. */
export function backoffMs(failures: number, minMs: number, maxMs: number): number {
  return Math.min(maxMs, minMs * 2 ** failures);
}

/** Exponential backoff with jitter: half of the pause is random, so that callers that failed together do not all retry simultaneously. */
export function jitteredBackoffMs(
  failures: number,
  minMs: number,
  maxMs: number,
  random: { uint32(): number },
): number {
  const fullMs = backoffMs(failures, minMs, maxMs);
  return fullMs / 2 + (fullMs / 2) * (random.uint32() / 2 ** 32);
}
