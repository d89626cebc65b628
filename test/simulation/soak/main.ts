import { spawnSync } from 'node:child_process';
import { randomInt } from 'node:crypto';
import { availableParallelism, constants } from 'node:os';
import { kindCalled, positiveNumber, readOptions, refuse, wholeNumber } from '../arguments.ts';
import { CLUSTER, replayCommand } from '../kinds.ts';
import { describeJudged, judgedIn } from './judged.ts';
import { type Failure, Soak } from './soak.ts';

/**
 * These share the time. A seed of `flapping-links` takes milliseconds, so that kind would get nearly all seeds. One seed of `engine` takes
 * minutes, and the other kinds have only a fixed number of cases.
 */
const KINDS = [
  CLUSTER,
  'laws',
  'leases',
  'home-leases',
  'slow-parts',
  'backups',
  'backup-months',
  'restores',
  'operators',
  'recoveries',
  'repairs',
  'residency',
  'cluster-changes',
  'metadata',
  'large-cluster+outages',
  'large-cluster+availability',
  'promotions',
  'lost-rows',
  'client',
  'client-availability',
  'own-writes',
  'one-server',
];
/** These find a fault that one seed in a hundred has, with a probability of 95%. */
const USUAL_SEEDS = 300;
const SEED_MAX = 1_000_000;
const { isTTY } = process.stderr;
/** A terminal has one line that changes. A log gets a new line each time. */
const PROGRESS_MS = isTTY ? 1_000 : 60_000;
const CLEAR_LINE = isTTY ? '\r\u001b[K' : '';

const values = readOptions({
  seeds: { type: 'string' },
  minutes: { type: 'string' },
  jobs: { type: 'string', default: String(availableParallelism()) },
  kind: { type: 'string', default: KINDS.join() },
  limit: { type: 'string', default: '300' },
  json: { type: 'boolean', default: false },
  help: { type: 'boolean', default: false },
});

if (values.help) {
  console.log(`Runs random seeds of all simulations, and says how to replay each that fails.

  npm run soak -- --seeds 1500      how many (default: ${USUAL_SEEDS})
  npm run soak -- --minutes 30      instead, for how long it begins new seeds
  npm run soak -- --jobs 1          how many run at once (default: one for each processor)
  npm run soak -- --kind a,b        these kinds, such as engine or watch+lost-disks
  npm run soak -- --limit 600       after how many seconds a seed counts as hanging (default: 300)
  npm run soak -- --json            the result as JSON

By default it runs ${KINDS.join(', ')}. \`npm run sim -- --help\` lists all kinds.`);
  process.exit(0);
}

if (values.seeds !== undefined && values.minutes !== undefined) refuse('Give either --seeds or --minutes.');
const minutes = values.minutes === undefined ? undefined : positiveNumber('minutes', values.minutes);
const seeds = values.seeds === undefined ? USUAL_SEEDS : wholeNumber('seeds', values.seeds);
const goal = minutes === undefined ? `${seeds} fresh seeds` : `fresh seeds for ${minutes} min`;
const threads = wholeNumber('jobs', values.jobs);
const kinds = Object.fromEntries(
  await Promise.all(values.kind.split(',').map(async (name) => [name, await kindCalled(name)] as const)),
);
const commit = commitHere();
const failures: Failure[] = [];
const startedAtMs = performance.now();
const minutesSoFar = (): number => (performance.now() - startedAtMs) / 60_000;
const soak: Soak = new Soak(kinds, {
  threads,
  seedLimitMs: 1000 * positiveNumber('limit', values.limit),
  goesOn,
  drawSeed: () => randomInt(1, SEED_MAX),
  onFailure,
});

console.error(`Running ${goal} at commit ${commit}, ${threads} at a time.`);
setInterval(() => process.stderr.write(`${CLEAR_LINE}${progress()}${isTTY ? '' : '\n'}`), PROGRESS_MS).unref();
for (const signal of ['SIGINT', 'SIGTERM'] as const) process.on(signal, () => end(128 + constants.signals[signal]));
await soak.run();
end(0);

function goesOn(): boolean {
  const begun = soak.tallies.map(({ running, ended }) => running + ended);
  if (minutes === undefined) return begun.reduce((sum, count) => sum + count) < seeds;
  // However short the time is, each kind is tried once.
  return minutesSoFar() < minutes || begun.includes(0);
}

function commitHere(): string {
  const options = ['--always', '--exclude=*', '--dirty= with changes'];
  const { stdout } = spawnSync('git', ['describe', ...options], { cwd: import.meta.dirname, encoding: 'utf8' });
  return stdout?.trim() || 'unknown';
}

function progress(): string {
  const done = soak.tallies.reduce((sum, { ended }) => sum + ended, 0);
  return `${done} seeds, ${failures.length} failed, ${minutesSoFar().toFixed(1)} min`;
}

function onFailure(failure: Failure): void {
  failures.push(failure);
  const { kind, seed, message } = failure;
  process.stderr.write(CLEAR_LINE);
  const print = values.json ? console.error : console.log;
  print(`${kind}, seed ${seed}, commit ${commit}: ${message}\n  again: ${replayCommand(kind, seed)}`);
}

function end(codeWithoutFailures: number): never {
  process.stderr.write(CLEAR_LINE);
  console.log(values.json ? JSON.stringify(summary()) : summaryText());
  process.exit(failures.length > 0 ? 1 : codeWithoutFailures);
}

function summary() {
  return {
    commit,
    kinds: soak.tallies.map(({ name, ended, failed, spentMs }) => ({
      kind: name,
      seeds: ended,
      failed,
      seconds: Math.round(spentMs / 1000),
    })),
    checks: judgedIn(soak.counts),
    failures: failures.map((failure) => ({ ...failure, again: replayCommand(failure.kind, failure.seed) })),
  };
}

function summaryText(): string {
  const { kinds: rows, checks, failures: failed } = summary();
  const width = Math.max(20, ...rows.map(({ kind }) => kind.length));
  const line = ([kind, ...figures]: readonly (string | number)[]): string =>
    String(kind).padEnd(width) + figures.map((figure) => String(figure).padStart(9)).join('');
  return [
    '',
    ...describeJudged(checks),
    line(['kind', 'seeds', 'failed', 'seconds']),
    ...rows.map((row) => line(Object.values(row))),
    '',
    `${progress()}, commit ${commit}`,
    ...failed.map(({ again }) => `  again: ${again}`),
  ].join('\n');
}
