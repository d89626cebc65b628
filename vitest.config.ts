import { availableParallelism, loadavg } from 'node:os';
import { defineConfig } from 'vitest/config';
import { FailuresReporter } from './test/support/failures-reporter.ts';
import { NotRunReporter } from './test/support/not-run-reporter.ts';
import { SlowFirst } from './test/support/slow-first.ts';

// The folder or the suffix of a test file says of which kind it is. docs/internals/testing.md describes the kinds.
const ALL = ['packages/*/src/**/*.test.ts', 'test/**/*.test.ts'];
const LONG = ['test/*/long-runs/*.test.ts', '{packages/*/src,test}/**/*.long.test.ts'];
/**
 * Long runs that wait for nothing in real time, so that a lack of processor time cannot change their results. They share
 * processes. The explorer is not among them, because it keeps what it has computed until its process ends.
 */
const LONG_COMPUTING = [
  'test/simulation/long-runs/*.test.ts',
  '{test/simulation,test/histories,packages/core/src,packages/server/src/node}/**/*.long.test.ts',
  'packages/server/src/adapters/cache/cached-store.long.test.ts',
];
const MOCKED = ['packages/*/src/**/*.mocked.test.ts'];
const INTEGRATION = ['test/integration/**/*.test.ts'];
const PROPERTY = ['{packages/*/src,test}/**/*.{property,fuzz}.test.ts'];
const SIMULATION = ['{test/simulation,test/explorer,packages/server/src/node}/**/*.test.ts'];
const CONFORMANCE = ['test/{conformance,imports}/**/*.test.ts'];
const LIBRARIES = '**/node_modules/**';

/** How long a test may take, and how long it may wait for one thing in `expect.poll` or `eventually`. */
interface Limits {
  readonly testMs: number;
  readonly waitMs: number;
}

// These leave room for a machine that is several times slower than usual.
const QUICK: Limits = { testMs: 30_000, waitMs: 10_000 };
const MODERATE: Limits = { testMs: 120_000, waitMs: 30_000 };
/** These only end tests that hang. With `CI=true` they hold for all kinds, because nobody waits for the result. */
const GENEROUS: Limits = { testMs: 600_000, waitMs: 300_000 };
/** For a test that gets only the processor time that others leave, and may have to wait until they have all ended. */
const STARVED_TEST_MS = 3_600_000;

/** The limits grow with `TEST_PATIENCE`, and with the number of processes that compete for each processor. */
const PATIENCE = Number(process.env.TEST_PATIENCE ?? 1) * Math.max(1, (loadavg()[0] ?? 0) / availableParallelism());

function within(limits: Limits, env: Readonly<Record<string, string>> = {}) {
  const { testMs, waitMs } = process.env.CI === 'true' ? GENEROUS : limits;
  const timeout = Math.min(Math.round(waitMs * PATIENCE), GENEROUS.waitMs);
  return {
    testTimeout: Math.min(Math.round(testMs * PATIENCE), GENEROUS.testMs),
    expect: { poll: { timeout, interval: 10 } },
    env: { ...env, TEST_WAIT_MS: String(timeout) },
  };
}

/** Node loads the modules itself, as it does for `bin/meridian`. Vite is needed only for mocks, and makes each use of an import slower. */
const WITHOUT_VITE = { experimental: { viteModuleRunner: false, nodeLoader: false } };
/** Runs many files in one process, because starting a process and loading shared modules takes longer than most tests. */
const IN_SHARED_PROCESSES = { ...WITHOUT_VITE, isolate: false };

/**
 * Each store that a test opens allocates large buffers, and V8 would collect its whole heap after every few of them. That
 * would be half of the processor time of such tests. Real nodes do not get these flags.
 */
const FEWER_COLLECTIONS = ['--external-memory-accounted-in-global-limit', '--initial-old-space-size=512'];

const projects = [
  {
    name: 'unit',
    include: ALL,
    exclude: [LIBRARIES, ...LONG, ...MOCKED, ...INTEGRATION, ...PROPERTY, ...SIMULATION, ...CONFORMANCE],
    ...IN_SHARED_PROCESSES,
    ...within(QUICK),
  },
  { name: 'property', include: PROPERTY, ...IN_SHARED_PROCESSES, ...within(MODERATE) },
  // These tests run on virtual time. They never wait, so they fail at once whatever their limits are.
  {
    name: 'simulation',
    include: SIMULATION,
    exclude: [...LONG, ...MOCKED, ...PROPERTY],
    ...IN_SHARED_PROCESSES,
    ...within(GENEROUS),
  },
  { name: 'conformance', include: CONFORMANCE, exclude: LONG, ...IN_SHARED_PROCESSES, ...within(MODERATE) },
  // Each file has a process of its own, because a mock has no effect on modules that an earlier file has loaded.
  { name: 'mocked', include: MOCKED, ...within(QUICK) },
  { name: 'integration', include: INTEGRATION, exclude: LONG, ...WITHOUT_VITE, ...within(MODERATE) },
  {
    name: 'long',
    include: LONG,
    exclude: [LIBRARIES, ...LONG_COMPUTING],
    globalSetup: 'test/support/system-packages.ts',
    ...WITHOUT_VITE,
    ...within(GENEROUS, { TEST_RUN: 'long' }),
  },
  {
    name: 'long-computing',
    include: LONG_COMPUTING,
    // `test/everything.ts` relies on this: vitest gives a new process one minute to start, however little it may run.
    ...IN_SHARED_PROCESSES,
    ...within(GENEROUS, { TEST_RUN: 'long' }),
    testTimeout: STARVED_TEST_MS,
  },
];

/** Set by `test/everything.ts`, which reads from them which tests have failed, and which did not run. */
const [failuresFd, notRunFd] = process.env.TEST_SUMMARY_FDS?.split(',').map(Number) ?? [];

/** `test/everything.ts` runs these projects so that all processors are busy. */
export default defineConfig({
  test: {
    // More than there are processors, because many tests wait for processes, disks and timers.
    maxWorkers: 3,
    execArgv: FEWER_COLLECTIONS,
    sequence: { sequencer: SlowFirst },
    reporters: [
      'default',
      ...(failuresFd === undefined ? [] : [new FailuresReporter(failuresFd)]),
      new NotRunReporter(notRunFd),
    ],
    runner: 'test/support/skipping-runner.ts',
    setupFiles: 'test/support/property-seed.ts',
    // A hook may have to download a program. What it waits for otherwise has the limit of its kind.
    hookTimeout: GENEROUS.testMs,
    projects: projects.map((test) => ({ extends: true, test })),
  },
});
