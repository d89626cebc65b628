import { execFileSync } from 'node:child_process';
import { existsSync, readFileSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { releasedProgram } from '../../released/program.ts';
import { NEWEST } from '../../released/releases.ts';
import { readOptions, refuse, wholeNumber } from '../../simulation/arguments.ts';
import { clientOfCheckout, clientOfRelease, type PackagedClient } from '../client/packaged.ts';
import { ROOT, Session } from '../session.ts';
import { CLIENT_WORKLOADS } from './client-workloads.ts';
import { type Counters, countersBy, totalMicros } from './counters.ts';
import { playRound, type Round } from './round.ts';
import type { Build } from './side.ts';
import { WORKLOADS as REQUEST_WORKLOADS } from './workloads.ts';

const WORKLOADS = { ...REQUEST_WORKLOADS, ...CLIENT_WORKLOADS };
const BUNDLE = 'packages/server/dist/main.js';
const FLAGS_OF_RELEASE = ['--max-semi-space-size=32'];
const HELP = `Compares what a request costs in this checkout and in another build. It needs Linux.

  --old WHAT     a built checkout, or the last release, ${NEWEST} (default)
  --only A,B     workloads (default: all)
  --rounds N     rounds of each workload, each with new processes (default: 3)
  --length X     multiplies the requests of a round: 0.25 is enough to count rows (default: 1)
  --json         one line of JSON for each workload

The workloads: ${Object.keys(WORKLOADS).join(', ')}.
The names that begin with "stores" and "copies" have four stores in one region, with one and with three copies of a key.
Those with "zones" have three stores in one region, which all hold every key. Their requests go to all three.
Those that begin with "paced" send one request at a time, at a fixed rate. The others keep the nodes busy.
Those that begin with "client" run an application with each build's packaged client, and their ratio includes its CPU time.
They have 32 calls in flight, except "single" (one get) and "update" (one field of 100 kB). "unbatched" is put with
autoBatch: false, and "tls" adds TLS and a token.
On PostgreSQL, the processor time is that of the node alone, and the syncs are the transactions that write.`;

const options = readOptions({
  old: { type: 'string', default: NEWEST },
  only: { type: 'string', default: Object.keys(WORKLOADS).join() },
  rounds: { type: 'string', default: '3' },
  length: { type: 'string', default: '1' },
  json: { type: 'boolean', default: false },
  help: { type: 'boolean', default: false },
});
if (options.help) {
  console.log(HELP);
  process.exit(0);
}
const [names, roundCount] = [options.only.split(','), Math.max(1, wholeNumber('rounds', options.rounds))];
for (const name of names) if (!WORKLOADS[name]) refuse(`There is no workload called ${name}.\n\n${HELP}`);
const length = Number(options.length);
if (!(length > 0 && Number.isFinite(length))) refuse('--length must be a number above 0.');
if (process.platform !== 'linux')
  refuse('The duel needs Linux, for its counters and to keep all processes on one core.');
const release = options.old === NEWEST ? NEWEST : undefined;
const old = release ? join(await releasedProgram(release), '../dist/main.js') : resolve(options.old, BUNDLE);
if (!existsSync(old)) refuse(`${options.old} is neither ${NEWEST} nor a checkout in which \`npm run build\` has run.`);
let oldClient: PackagedClient | undefined;
const builds: readonly Build[] = [
  {
    program: old,
    nodeFlags: release ? FLAGS_OF_RELEASE : nodeFlagsIn(options.old),
    client: () => (oldClient ??= release ? clientOfRelease(session, release) : clientOfCheckout(resolve(options.old))),
  },
  { program: join(ROOT, BUNDLE), nodeFlags: nodeFlagsIn(ROOT), client: () => clientOfCheckout(ROOT) },
];

// The load and the nodes share one core, and do not interrupt each other. So the size of a commit does not depend on a race between them.
const core = /Cpus_allowed_list:\s*(\d+)/.exec(readFileSync('/proc/self/status', 'latin1'))![1]!;
execFileSync('taskset', ['--all-tasks', '--cpu-list', '--pid', core, `${process.pid}`]);
execFileSync('chrt', ['--all-tasks', '--batch', '--pid', '0', `${process.pid}`]);

const session = new Session();
for (const signal of ['SIGINT', 'SIGTERM'])
  process.on(signal, () => void session.close().then(() => process.exit(130)));
try {
  for (const name of names) {
    const rounds: Round[] = [];
    while (rounds.length < roundCount) {
      if (process.stderr.isTTY) process.stderr.write(`${name}: round ${rounds.length + 1} of ${roundCount}\r`);
      rounds.push(await playRound(session, builds, WORKLOADS[name]!, length));
    }
    report(name, rounds);
  }
} catch (error) {
  console.error(`duel: ${(error as Error).message}`);
  process.exitCode = 1;
}
await session.close();

function nodeFlagsIn(checkout: string): readonly string[] {
  return readFileSync(join(checkout, 'bin/node-flags'), 'utf8').trim().split(/\s+/);
}

function report(workload: string, rounds: readonly Round[]): void {
  const meanOf = (side: number) => countersBy((name) => mean(rounds.map(({ costs }) => costs[side]![name])));
  const [before, now] = [meanOf(0), meanOf(1)];
  const ratios = rounds.map(({ costs }) => totalMicros(costs[1]!) / totalMicros(costs[0]!));
  const ratio = mean(ratios);
  const standardError = Math.sqrt(mean(ratios.map((one) => (one - ratio) ** 2)) / (ratios.length - 1));
  const both = (name: keyof Counters, digits: number) =>
    `${before[name].toFixed(digits)} → ${now[name].toFixed(digits)}`;
  const spread = ratios.length > 1 ? ` ± ${standardError.toFixed(2)}` : '';
  const isWarm = rounds.every((round) => round.isWarm);
  const rates = [before, now].map(({ elapsedMicros }) => (1e6 / elapsedMicros).toFixed(0)).join(' → ');
  const shares = `  application ${both('applicationMicros', 1)} µs, node ${both('micros', 1)} µs, ${rates} calls/s on one core`;
  const total = [before, now].map((costs) => totalMicros(costs).toFixed(1)).join(' → ');
  const lines = [
    `${workload.padEnd(21)}${ratio.toFixed(2)}${spread}   ${total} µs${isWarm ? '' : ', and still falling: raise --length'}`,
    ...(workload in CLIENT_WORKLOADS ? [shares] : []),
    `  ${both('rows', 2)} rows, ${both('syncs', 3)} syncs, ${both('messages', 3)} messages`,
    `  ${both('bytes', 0)} allocated bytes, ${both('promises', 1)} promises, ${both('calls', 2)} system calls`,
  ];
  console.log(
    options.json ? JSON.stringify({ workload, ratio, standardError, isWarm, before, now }) : lines.join('\n'),
  );
}

function mean(numbers: readonly number[]): number {
  return numbers.reduce((sum, one) => sum + one, 0) / numbers.length;
}
