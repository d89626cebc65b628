import type { Reporter, TestCase, TestModule, TestSpecification } from 'vitest/node';

const { isTTY } = process.stderr;
/** A terminal has one line that changes. A log gets a new line each time. */
const EVERY_MS = isTTY ? 1_000 : 20_000;
const CLEAR_LINE = isTTY ? '\r\u001b[K' : '';

/** Says how far a run is. It must come before the reporters that print, so that it can clear its line for them. */
export class ProgressReporter implements Reporter {
  #counts = { files: 0, passed: 0, failed: 0 };
  #timer: NodeJS.Timeout | undefined;

  onTestRunStart(all: readonly TestSpecification[]): void {
    const startedAtMs = performance.now();
    this.#counts = { files: 0, passed: 0, failed: 0 };
    this.#timer = setInterval(() => {
      const { files, passed, failed } = this.#counts;
      const seconds = Math.round((performance.now() - startedAtMs) / 1000);
      const line = `${seconds} s: ${files} of ${all.length} files, ${passed} tests passed, ${failed} failed`;
      process.stderr.write(`${CLEAR_LINE}${line}${isTTY ? '' : '\n'}`);
    }, EVERY_MS).unref();
  }

  onTestCaseResult(test: TestCase): void {
    const { state, errors } = test.result();
    if (state === 'passed' || state === 'failed') this.#counts[state] += 1;
    if (state !== 'failed') return;
    // Vitest would exit with 0 after it has refused the `.only` of a test in another tier.
    process.exitCode = 1;
    // The details follow at the end of the run, which may be many minutes away.
    const [reason] = String(errors[0]?.message).split('\n');
    process.stderr.write(`${CLEAR_LINE}Failed: ${test.module.relativeModuleId} > ${test.fullName}\n  ${reason}\n`);
  }

  onTestModuleEnd(module: TestModule): void {
    this.#counts.files += 1;
    if (!module.ok()) process.stderr.write(CLEAR_LINE);
  }

  onTestRunEnd(): void {
    clearInterval(this.#timer);
    process.stderr.write(CLEAR_LINE);
  }
}
