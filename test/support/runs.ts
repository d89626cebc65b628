/** Set by the project `long` in `vitest.config.ts`. */
const IS_LONG_RUN = process.env.TEST_RUN === 'long';

/**
 * How many cases a property test tries: all `count` in a long run, and a tenth of them otherwise. A file that
 * uses this needs a `*.long.test.ts` beside it that imports it, or nothing runs all cases.
 */
export function runs(count: number): number {
  return IS_LONG_RUN ? count : Math.ceil(count / 10);
}
