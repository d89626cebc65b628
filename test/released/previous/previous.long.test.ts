// @module-tag release/previous

import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtemp, readFile, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { ROOT } from '../../tiers/tiers.ts';
import { NEWEST } from '../releases.ts';
import { checkOutPrevious } from './checkout.ts';
import { DIFFERENCES, type Difference } from './differences.ts';

const VITEST = join(ROOT, 'node_modules/vitest/vitest.mjs');
/** The old tests have their own timeouts, so this only ends a runner that hangs. */
const SUITE_MS_MAX = 3_600_000;
const SUITES = [
  ['client tests', 'packages/client/src/'],
  ['runbooks', 'test/integration/long-runs/recovery-'],
] as const;

it.for(SUITES)(
  `the %s of ${NEWEST} pass with today's code`,
  { timeout: SUITE_MS_MAX },
  async ([, files], { signal }) => {
    const code = await runOldTests([files], DIFFERENCES, { signal, stdio: 'inherit' });
    expect(code, 'Fix the failures above, or list intended changes in differences.ts.').toBe(0);
  },
);

for (const difference of DIFFERENCES)
  it(`a listed difference still exists: ${difference.reason}`, async ({ signal }) => {
    const [file, name] = difference.failingTest;
    const others = DIFFERENCES.filter((other) => other !== difference);
    // A wrong file name must not count as the expected failure.
    const code = await runOldTests([file, '-t', name, '--passWithNoTests'], others, { signal, stdio: 'ignore' });
    expect(code, `"${name}" does not fail without its edits. Update differences.ts.`).toBe(1);
  });

/** Returns the exit code of vitest. */
async function runOldTests(
  args: readonly string[],
  differences: readonly Difference[],
  options: { readonly signal: AbortSignal; readonly stdio: 'inherit' | 'ignore' },
): Promise<unknown> {
  const directory = await mkdtemp(join(tmpdir(), 'meridian-previous-'));
  onTestFinished(() => rm(directory, { recursive: true, force: true }));
  const cwd = await checkOutPrevious(directory);
  for (const [file, before, after] of differences.flatMap(({ edits }) => edits)) {
    const path = join(cwd, file);
    const parts = (await readFile(path, 'utf8')).split(before);
    expect(parts.length - 1, `occurrences of "${before}" in ${file}`).toBe(1);
    // Never write through a link to today's sources.
    await rm(path);
    await writeFile(path, parts.join(after));
  }
  // The old configuration decides which of its tests are long runs.
  const env = { ...process.env, TEST_RUN: undefined };
  const [code] = await once(spawn(process.execPath, [VITEST, 'run', ...args], { cwd, env, ...options }), 'exit');
  return code;
}
