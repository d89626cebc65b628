import { availableParallelism, loadavg } from 'node:os';
import { defineConfig } from 'vitest/config';
import { SHAPES } from './test/shapes/shapes.ts';
import { filesInShape } from './test/shapes/suites.ts';
import { FailuresReporter } from './test/tiers/failures-reporter.ts';
import { NotRunReporter } from './test/tiers/not-run-reporter.ts';
import { ProgressReporter } from './test/tiers/progress-reporter.ts';
import { SlowFirst } from './test/tiers/slow-first.ts';
import { SummaryReporter } from './test/tiers/summary-reporter.ts';
import { ALL_FILES, LIBRARIES, LONG_FILES, TAGS } from './test/tiers/tiers.ts';

// The folder or the suffix of a test file says how it runs. Its tag says when: see test/tiers.
const MOCKED = ['packages/*/src/**/*.mocked.test.ts'];
const INTEGRATION = ['test/integration/**/*.test.ts'];
/** No request may fail here while nodes restart. A node that other tests starve would be a second fault. */
const ALONE = ['test/integration/long-runs/upgrade.test.ts'];
/** One file at a time, because each would otherwise make the same stand-ins for its images. */
const CONTAINERS = ['test/containers/*.test.ts'];

/** How long a test may take, and how long it may wait for one thing in `expect.poll` or `eventually`. */
interface Limits {
  readonly testMs: number;
  readonly waitMs: number;
}

/** These leave room for a machine that is several times slower than usual. */
const USUAL: Limits = { testMs: 180_000, waitMs: 60_000 };
/** These only end tests that hang. With `CI=true` they hold for all tests, because nobody waits for the result. */
const GENEROUS: Limits = { testMs: 600_000, waitMs: 300_000 };

/** The limits grow with `TEST_TIMEOUT_FACTOR`, and with the number of processes that compete for each processor. */
const TIMEOUT_FACTOR =
  Number(process.env.TEST_TIMEOUT_FACTOR ?? 1) * Math.max(1, (loadavg()[0] ?? 0) / availableParallelism());

function within(limits: Limits, env: Readonly<Record<string, string>> = {}) {
  const { testMs, waitMs } = process.env.CI === 'true' ? GENEROUS : limits;
  const timeout = Math.min(Math.round(waitMs * TIMEOUT_FACTOR), GENEROUS.waitMs);
  return {
    testTimeout: Math.min(Math.round(testMs * TIMEOUT_FACTOR), GENEROUS.testMs),
    expect: { poll: { timeout, interval: 10 } },
    env: { ...env, TEST_WAIT_MS: String(timeout) },
  };
}

/** Node loads the modules itself, as it does for `bin/meridian`. Vite is needed only for mocks, and makes each use of an import slower. */
const WITHOUT_VITE = { experimental: { viteModuleRunner: false, nodeLoader: false } };

/**
 * Each store that a test opens allocates large buffers, and V8 would collect its whole heap after every few of them. That
 * would be half of the processor time of such tests. Real nodes do not get these flags.
 */
const FEWER_COLLECTIONS = ['--external-memory-accounted-in-global-limit', '--initial-old-space-size=512'];

const LONG = { ...WITHOUT_VITE, ...within(GENEROUS, { TEST_RUN: 'long' }) };

const projects = [
  {
    name: 'long',
    include: LONG_FILES,
    exclude: [LIBRARIES, ...ALONE, ...CONTAINERS],
    globalSetup: 'test/support/system-packages.ts',
    ...LONG,
  },
  { name: 'integration', include: INTEGRATION, exclude: LONG_FILES, ...WITHOUT_VITE, ...within(USUAL) },
  // Each file has a process of its own, because a mock has no effect on modules that an earlier file has loaded.
  { name: 'mocked', include: MOCKED, ...within(USUAL) },
  {
    name: 'unit',
    include: ALL_FILES,
    exclude: [LIBRARIES, ...LONG_FILES, ...MOCKED, ...INTEGRATION],
    // Many files share a process, because loading and optimizing the node's code takes longer than most tests.
    isolate: false,
    ...WITHOUT_VITE,
    ...within(USUAL),
  },
  ...SHAPES.map((shape) => ({
    name: shape,
    include: [...filesInShape(shape, process.env.TEST_TIER)],
    isolate: false,
    ...WITHOUT_VITE,
    ...within(USUAL, { TEST_SHAPE: shape }),
  })),
  { name: 'alone', include: ALONE, sequence: { groupOrder: 1 }, ...LONG },
  { name: 'containers', include: CONTAINERS, sequence: { groupOrder: 2 }, fileParallelism: false, ...LONG },
];

export default defineConfig({
  test: {
    tags: TAGS,
    // More than there are processors, because many tests wait for processes, disks and timers.
    maxWorkers: 3,
    execArgv: FEWER_COLLECTIONS,
    sequence: { sequencer: SlowFirst },
    reporters: [new ProgressReporter(), new SummaryReporter(), new NotRunReporter(), new FailuresReporter()],
    coverage: {
      include: ['packages/*/src/**/*.ts'],
      exclude: ['**/*.testing.ts'],
      reporter: ['text-summary', 'html', 'json', ['text', { file: 'lines.txt', skipFull: true, maxCols: 250 }]],
      reportOnFailure: true,
    },
    runner: 'test/tiers/skipping-runner.ts',
    setupFiles: 'test/support/property-seed.ts',
    // A hook may have to download a program. What it waits for otherwise has the limit of its kind.
    hookTimeout: GENEROUS.testMs,
    projects: projects.map((test) => ({ extends: true, test })),
  },
});
