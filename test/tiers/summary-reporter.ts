import type { RunnerTask, RunnerTestFile } from 'vitest';
import { MinimalReporter } from 'vitest/node';

const OTHER_TIER: Readonly<Record<string, string>> = { quick: 'make test-ci', ci: 'make test' };

/** Vitest counts the tests of the other tier as skipped. This summary lists them apart from those that could not run. */
export class SummaryReporter extends MinimalReporter {
  override reportTestSummary(files: RunnerTestFile[], errors: unknown[], leakCount: number): void {
    const tier = process.env.TEST_TIER ?? '';
    let others = 0;
    const ofThisTier = <Task extends RunnerTask>(task: Task): Task[] => {
      if (task.type === 'test') {
        const isOther = task.mode === 'skip' && (task.tags ?? []).includes('ci') !== (tier === 'ci');
        if (isOther) others += 1;
        return isOther ? [] : [task];
      }
      const tasks = task.tasks.flatMap(ofThisTier);
      const hasOnlyOthers = tasks.length === 0 && task.tasks.length > 0 && task.result?.state !== 'fail';
      return hasOnlyOthers ? [] : [{ ...task, tasks }];
    };
    super.reportTestSummary(tier in OTHER_TIER ? files.flatMap(ofThisTier) : files, errors, leakCount);
    if (others > 0) this.log(`Another ${others} tests of these files run in "${OTHER_TIER[tier]}".`);
  }
}
