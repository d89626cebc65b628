import type { Reporter, TestModule } from 'vitest/node';

/** Says which tests `SkippingRunner` has skipped, and what to install. */
export class NotRunReporter implements Reporter {
  onTestRunEnd(modules: readonly TestModule[]): void {
    const skipped = modules
      .flatMap((module) => [module, ...module.children.allSuites(), ...module.children.allTests()])
      .filter((task) => task.meta().missing !== undefined);
    const groups = [...Map.groupBy(skipped, (task) => task.meta().missing)].map(([missing, tasks]) => {
      const names = tasks.map((task) =>
        task.type === 'module' ? task.relativeModuleId : `${task.module.relativeModuleId} > ${task.fullName}`,
      );
      return `  ${missing}\n${names.map((name) => `    ${name}\n`).join('')}`;
    });
    if (groups.length > 0) process.stdout.write(`\nThese tests did not run:\n${groups.join('')}`);
  }
}
