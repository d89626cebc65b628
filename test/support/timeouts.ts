/**
 * How long a test waits for something before it fails. `vitest.config.ts` sets this for each kind of test. Benchmarks
 * and chaos runs wait for five minutes.
 */
export const WAIT_MS_MAX = Number(process.env.TEST_WAIT_MS ?? 300_000);
