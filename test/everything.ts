import { type ChildProcess, spawn, spawnSync } from 'node:child_process';
import { writeFileSync } from 'node:fs';
import { availableParallelism, constants, getPriority } from 'node:os';
import { join } from 'node:path';
import type { Readable } from 'node:stream';
import { setTimeout as sleep } from 'node:timers/promises';
import { NOT_RUN_HEADING } from './support/not-run-reporter.ts';

/**
 * Two runs of vitest that keep the processors busy together. The tests in the foreground often wait for processes, disks
 * and timers, and those in the background use the processors in the meantime.
 */
interface Plan {
  readonly foreground: readonly string[];
  readonly background: readonly string[];
  /** The priority of the background while the foreground runs. */
  readonly priority: number;
  /** How long the background runs alone at first. */
  readonly headStartMs: number;
}

const SHORT: Plan = {
  foreground: ['--project', 'integration'],
  background: ['--project', '!integration', '--project', '!long', '--project', '!long-computing'],
  // About a third of the usual share. With less on a busy machine, a vitest worker may not start within its limit of one minute.
  priority: Math.min(getPriority() + 5, constants.priority.PRIORITY_LOW),
  headStartMs: 0,
};
const LONG: Plan = {
  foreground: ['--project', 'long'],
  // Four files have most of the work.
  background: ['--project', 'long-computing', '--maxWorkers', String(Math.min(availableParallelism(), 4))],
  // About a tenth of the usual share, because real processes under faults need their time. The workers start in the head start.
  priority: Math.min(getPriority() + 10, constants.priority.PRIORITY_LOW),
  headStartMs: 20_000,
};

/** Two runs share the processors here, so each test may take this many times as long as its kind usually allows. */
const PATIENCE = 3 * Number(process.env.TEST_PATIENCE ?? 1);
/** The reporters write their summaries there. */
const SUMMARY_FDS = { failures: 3, notRun: 4 };
/** The same cache as in `bin/meridian`, which makes processes start faster. */
const COMPILE_CACHE = join(import.meta.dirname, '../node_modules/.cache/meridian');

/** `output` has only output that was not printed at once. */
interface Ended {
  readonly code: number;
  readonly output: string;
  readonly failures: string;
  readonly notRun: string;
}

const running = new Set<ChildProcess>();
/** Runs with low priority. */
const lowPriority = new Set<ChildProcess>();
let isStopped = false;
for (const signal of ['SIGINT', 'SIGTERM'] as const) {
  process.once(signal, () => {
    isStopped = true;
    for (const child of running) {
      // A run with low priority is a group of its own, which Ctrl-C in a terminal does not reach.
      if (lowPriority.has(child)) process.kill(-(child.pid as number), signal);
      else child.kill(signal);
    }
  });
}

const plan = process.argv[2] === 'long' ? LONG : SHORT;
const background = vitest(plan.background, true);
await Promise.race([background, sleep(plan.headStartMs, undefined, { ref: false })]);
for (const { pid } of lowPriority) setPriority(pid, plan.priority);
const foreground = await vitest(plan.foreground);
// On a busy machine, a run with low priority might never end.
for (const { pid } of lowPriority) setPriority(pid, getPriority());
const others = await background;
process.stdout.write(others.output);
const notRun = foreground.notRun + others.notRun;
if (notRun !== '') process.stdout.write(NOT_RUN_HEADING + notRun);
const failed = [foreground, others].filter(({ code }) => code !== 0);
if (failed.length > 0) {
  process.exitCode = 1;
  process.stdout.write(
    `\nFailed:\n${failed.map(({ code, failures }) => failures || `  a run ended with exit code ${code}, see above\n`).join('')}`,
  );
}

/** With `isBackground`, the run can be given a low priority, and its output is returned instead of printed. */
function vitest(options: readonly string[], isBackground = false): Promise<Ended> {
  if (isStopped) return Promise.resolve({ code: 1, output: '', failures: '', notRun: '' });
  const stdio = isBackground ? 'pipe' : 'inherit';
  const child = spawn('vitest', ['run', ...options], {
    stdio: ['inherit', stdio, stdio, 'pipe', 'pipe'],
    detached: isBackground,
    env: {
      NODE_COMPILE_CACHE: COMPILE_CACHE,
      ...process.env,
      TEST_PATIENCE: String(PATIENCE),
      TEST_SUMMARY_FDS: Object.values(SUMMARY_FDS).join(),
    },
  });
  running.add(child);
  const texts = { output: '', failures: '', notRun: '' };
  const keep = (name: keyof typeof texts, fd: number) =>
    (child.stdio[fd] as Readable | null)?.setEncoding('utf8').on('data', (text: string) => {
      texts[name] += text;
    });
  keep('output', 1);
  keep('output', 2);
  keep('failures', SUMMARY_FDS.failures);
  keep('notRun', SUMMARY_FDS.notRun);
  return new Promise((resolve, reject) => {
    child.once('error', reject);
    child.once('spawn', () => {
      if (isBackground) lowPriority.add(child);
    });
    child.once('close', (code) => {
      running.delete(child);
      lowPriority.delete(child);
      resolve({ code: code ?? 1, ...texts });
    });
  });
}

/** Sets the priority of a process group and its session. Does nothing if this user may not raise the priority. */
function setPriority(pid: number | undefined, priority: number): void {
  spawnSync('renice', [String(priority), '-g', String(pid)], { stdio: 'ignore' });
  try {
    // Linux may divide CPU time between sessions first.
    writeFileSync(`/proc/${pid}/autogroup`, String(priority));
  } catch {}
}
