import type { Reporter, TestModule } from 'vitest/node';

const MESSAGE_LENGTH_MAX = 200;

/** Ends the output with one line per failure, because the end of a long log is often all that is shown or kept. */
export class FailuresReporter implements Reporter {
  onTestRunEnd(modules: readonly TestModule[]): void {
    const lines = modules
      .flatMap((module) => [module, ...module.children.allSuites(), ...module.children.allTests('failed')])
      .flatMap((task) => {
        const [error] = task.type === 'test' ? (task.result().errors ?? []) : task.errors();
        if (error === undefined) return [];
        const name =
          task.type === 'module' ? task.relativeModuleId : `${task.module.relativeModuleId} > ${task.fullName}`;
        // A test can throw an object without a message.
        const message = (error as Partial<Error>).message ?? '';
        return `  ${name}: ${message.replaceAll(/\s+/g, ' ').slice(0, MESSAGE_LENGTH_MAX)}\n`;
      });
    if (lines.length > 0) process.stdout.write(`\nThese tests failed:\n${lines.join('')}`);
  }
}
