/**
 * An expected failure: `check` asserts a behaviour that Meridian should have, but lacks. Unlike with `it.fails`, any other error
 * of the test still fails it.
 * @throws once `check` passes
 */
export function expectMissing(behaviour: string, check: () => void): void {
  try {
    check();
  } catch (error) {
    if ((error as Error).name === 'AssertionError') return;
    throw error;
  }
  throw new Error(`This is no longer missing: ${behaviour}. Replace expectMissing by its check.`);
}
