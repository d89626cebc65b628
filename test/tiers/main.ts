// Runs a tier of the tests for the Makefile: `quick`, `ci`, `long`, `coverage` or `release`. Further arguments choose
// the parts of a release, and otherwise the files that have one of them in their path.

import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { constants } from 'node:os';
import { join } from 'node:path';
import { SHAPES } from '../shapes/shapes.ts';
import { filesInShape } from '../shapes/suites.ts';
import { refuse } from '../simulation/arguments.ts';
import {
  ciTests,
  filesMatching,
  LONG_FILES,
  quickTests,
  RELEASE_PARTS,
  ROOT,
  releaseTests,
  type Selection,
} from './tiers.ts';

const OTHER_TIERS =
  '"make test-ci" adds slower tests, PostgreSQL, Redis, the browser and upgrades; "make test-release" the long runs.';
const COVERAGE_REPORTS =
  'These shares are of all source files. coverage/index.html and coverage/lines.txt show what was not reached.';
/** The same cache as in `bin/meridian`, which makes processes start faster. */
const COMPILE_CACHE = join(ROOT, 'node_modules/.cache/meridian');

const PARTS = [
  ...Object.entries(RELEASE_PARTS).map(([name, about]) => ({ name, about, passes: () => vitest(releaseTests(name)) })),
  { name: 'soak', about: 'fresh seeds of all simulations', passes: () => soak('--minutes=15') },
  { name: 'engine', about: 'fresh seeds of the real storage engine', passes: () => soak('--kind=engine', '--seeds=4') },
];

let child: ChildProcess | undefined;
let stoppedBy: number | undefined;
for (const signal of ['SIGINT', 'SIGTERM'] as const)
  process.on(signal, () => {
    stoppedBy = constants.signals[signal];
    child?.kill(signal);
  });

const [tier, ...chosen] =
  process.argv
    .slice(2)
    .join()
    .match(/[^,\s]+/g) ?? [];
process.exitCode = (await tierPasses()) ? 0 : 1;

async function tierPasses(): Promise<boolean> {
  switch (tier) {
    case 'quick':
      return quick().finally(() => console.log(OTHER_TIERS));
    case 'coverage':
      return quick('--coverage').finally(() => console.log(COVERAGE_REPORTS));
    case 'ci':
      return ci();
    case 'long':
      return vitest(chosenOf({ files: filesMatching(LONG_FILES) }));
    case 'release':
      return release(chosen.length > 0 ? chosen : PARTS.map(({ name }) => name));
    default:
      return refuse(`There is no tier called "${tier}".`);
  }
}

/** These tests hardly wait, and each further process would have to load and optimize the node's code again. */
function quick(...options: readonly string[]): Promise<boolean> {
  return vitest(chosenOf(quickTests()), ['--maxWorkers=2', ...options], { TEST_TIER: 'quick' });
}

async function ci(): Promise<boolean> {
  const hasPassed = await vitest(chosenOf(ciTests()), [], { TEST_TIER: 'ci' });
  const inShapes = chosenOf({ files: [...new Set(SHAPES.flatMap((shape) => filesInShape(shape)))] });
  if (inShapes.files.length === 0) return hasPassed;
  console.log(`\nThe promises to users again, in a region of three nodes: ${SHAPES.join(', ')}.`);
  const projects = SHAPES.map((shape) => `--project=${shape}`);
  return (await vitest(inShapes, ['--maxWorkers=2', ...projects])) && hasPassed;
}

function chosenOf(tests: Selection): Selection {
  if (chosen.length === 0) return tests;
  return { ...tests, files: tests.files.filter((file) => chosen.some((text) => file.includes(text))) };
}

async function release(names: readonly string[]): Promise<boolean> {
  const list = PARTS.map(({ name, about }) => `  ${name.padEnd(12)}${about}`).join('\n');
  const parts = names.map(
    (name) =>
      PARTS.find((part) => part.name === name) ?? refuse(`There is no part called "${name}". The parts are:\n${list}`),
  );
  const results = [];
  for (const [at, { name, about, passes }] of parts.entries()) {
    console.log(`\nPart ${at + 1} of ${parts.length}, ${name}: ${about}.`);
    const startedAtMs = performance.now();
    results.push({ name, hasPassed: await passes(), minutes: (performance.now() - startedAtMs) / 60_000 });
  }
  for (const { name, hasPassed, minutes } of results)
    console.log(`${name.padEnd(12)}${hasPassed ? 'passed' : 'FAILED'} in ${minutes.toFixed(1)} min`);
  const failed = results.filter(({ hasPassed }) => !hasPassed).map(({ name }) => name);
  if (failed.length > 0) console.log(`again: make test-release PART=${failed.join()}`);
  return failed.length === 0;
}

function vitest({ files, tagsFilter }: Selection, options: readonly string[] = [], env = {}): Promise<boolean> {
  // Without any file, vitest would run all of them.
  if (files.length === 0) refuse(`No test file of this tier matches "${chosen.join()}".`);
  const filter = tagsFilter === undefined ? [] : [`--tags-filter=${tagsFilter}`];
  return node(['node_modules/vitest/vitest.mjs', 'run', ...files, ...filter, '--allowOnly=false', ...options], env);
}

function soak(...options: readonly string[]): Promise<boolean> {
  return node(['test/simulation/soak/main.ts', ...options]);
}

async function node(args: readonly string[], env = {}): Promise<boolean> {
  child = spawn(process.execPath, args, {
    cwd: ROOT,
    stdio: 'inherit',
    env: { NODE_COMPILE_CACHE: COMPILE_CACHE, ...process.env, ...env },
  });
  const [code] = await once(child, 'exit');
  if (stoppedBy === undefined) return code === 0;
  console.error('\nThe tests were stopped.');
  return process.exit(128 + stoppedBy);
}
