import { type RunnerTask, type RunnerTestSuite, TestRunner } from 'vitest';
import { MissingError } from '../support/missing-error.ts';

declare module 'vitest' {
  interface TaskMeta {
    /** Why the test or the suite did not run. `NotRunReporter` prints it. */
    missing?: string;
  }
}

/**
 * Skips tests that throw a `MissingError`, also from a hook or while their file is loaded, where vitest has no way to skip.
 * With `CI=true` they fail, because nobody would read that they did not run.
 */
// biome-ignore lint/style/noDefaultExport: vitest loads the default export.
export default class SkippingRunner extends TestRunner {
  override async onBeforeRunSuite(suite: RunnerTestSuite): Promise<void> {
    skipIfMissing(suite);
    await super.onBeforeRunSuite(suite);
  }

  override async onAfterRunSuite(suite: RunnerTestSuite): Promise<void> {
    await super.onAfterRunSuite(suite);
    skipIfMissing(suite);
  }

  override onAfterRunTask(test: RunnerTask): void {
    super.onAfterRunTask(test);
    skipIfMissing(test);
  }
}

/** Only the first error counts: later ones come from cleaning up what was never started. */
function skipIfMissing(task: RunnerTask): void {
  const [error] = task.result?.errors ?? [];
  if (error?.name !== MissingError.name || process.env.CI === 'true') return;
  task.mode = 'skip';
  task.result = { state: 'skip' };
  task.meta.missing = error.message;
}
