import { relative } from 'node:path';
import type { Reporter, TestCase, TestModule, TestSpecification } from 'vitest/node';
import { readExpectedTimes, recordTimes, shareDone } from './expected-times.ts';
import { ROOT } from './tiers.ts';

const TIER = process.env.TEST_TIER ?? '';
const { isTTY } = process.stderr;
/** A terminal has one line that changes. A log gets a new line each time. */
const EVERY_MS = isTTY ? 1_000 : 20_000;
const CLEAR_LINE = isTTY ? '\r\u001b[K' : '';

/** Says how far a run is. It must come before the reporters that print, so that it can clear its line for them. */
export class ProgressReporter implements Reporter {
  #counts = { passed: 0, failed: 0 };
  readonly #startedAtMs = new Map<string, number>();
  readonly #secondsTaken = new Map<string, number>();
  #timer: NodeJS.Timeout | undefined;

  onTestRunStart(all: readonly TestSpecification[]): void {
    const startedAtMs = performance.now();
    this.#counts = { passed: 0, failed: 0 };
    this.#startedAtMs.clear();
    this.#secondsTaken.clear();
    const paths = all.map(({ moduleId }) => relative(ROOT, moduleId));
    const times = readExpectedTimes(TIER);
    this.#timer = setInterval(() => {
      const { passed, failed } = this.#counts;
      const files = paths.map((path) => ({
        path,
        runningSeconds: this.#secondsOf(path),
        isDone: this.#secondsTaken.has(path),
      }));
      const done = times
        ? `about ${Math.floor(100 * shareDone(times, files))}% done`
        : `${this.#secondsTaken.size} of ${all.length} files`;
      const seconds = Math.round((performance.now() - startedAtMs) / 1000);
      const line = `${seconds} s: ${done}, ${passed} tests passed, ${failed} failed`;
      process.stderr.write(`${CLEAR_LINE}${line}${isTTY ? '' : '\n'}`);
    }, EVERY_MS).unref();
  }

  onTestModuleQueued(module: TestModule): void {
    this.#startedAtMs.set(module.relativeModuleId, performance.now());
  }

  onTestCaseResult(test: TestCase): void {
    const { state, errors } = test.result();
    if (state === 'passed' || state === 'failed') this.#counts[state] += 1;
    if (state !== 'failed') return;
    // Vitest would exit with 0 after it has rejected the `.only` of a test in another tier.
    process.exitCode = 1;
    // The details follow at the end of the run, which may be many minutes away.
    const [reason] = String(errors[0]?.message).split('\n');
    process.stderr.write(`${CLEAR_LINE}Failed: ${test.module.relativeModuleId} > ${test.fullName}\n  ${reason}\n`);
  }

  onTestModuleEnd(module: TestModule): void {
    this.#secondsTaken.set(module.relativeModuleId, this.#secondsOf(module.relativeModuleId));
    if (!module.ok()) process.stderr.write(CLEAR_LINE);
  }

  onTestRunEnd(): void {
    clearInterval(this.#timer);
    process.stderr.write(CLEAR_LINE);
    if (TIER && process.env.RECORD_TIMES === '1') recordTimes(TIER, this.#secondsTaken);
  }

  #secondsOf(path: string): number {
    const nowMs = performance.now();
    return (nowMs - (this.#startedAtMs.get(path) ?? nowMs)) / 1000;
  }
}
