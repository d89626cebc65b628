import { spawnSync } from 'node:child_process';
import { existsSync, mkdirSync, renameSync, rmSync } from 'node:fs';
import { homedir } from 'node:os';
import { join } from 'node:path';

/** Programs that the tests need. The Debian packages have the same names. */
const PROGRAMS = ['age', 'chromium', 'curl', 'faketime', 'redis-server', 'strace'] as const;
type Program = (typeof PROGRAMS)[number];

/**
 * Installs missing programs before the tests, on Debian and only as root. The tests do not do this themselves, because
 * two package managers would block each other, and a slow mirror would look like a slow test.
 */
export function setup(): void {
  const missing = PROGRAMS.filter((program) => !canRun(program));
  if (missing.length === 0 || process.getuid?.() !== 0 || !canRun('apt-get')) return;
  console.log(`Installing ${missing.join(', ')} for the tests.`);
  const environment = { ...process.env, DEBIAN_FRONTEND: 'noninteractive' };
  const wait = ['--option', 'DPkg::Lock::Timeout=120'];
  const install = ['install', ...wait, '--yes', '--quiet', '--no-install-recommends', ...missing];
  for (const args of [install, ['update', '--quiet'], install]) {
    spawnSync('apt-get', args, { env: environment, stdio: 'ignore', timeout: 300_000 });
    if (missing.every(canRun)) return;
  }
}

/** Throws if the program is missing, so that the test fails instead of being skipped. */
export function requireSystemPackage(program: Program): void {
  if (canRun(program)) return;
  throw new Error(
    `This test needs ${program}. Install it with your system's package manager (apt-get install ${program}).`,
  );
}

/**
 * Returns the path of a program from conda-forge. The first test that needs it installs the package in the user's cache
 * folder. Only for packages that do not contain the path where they are installed.
 */
export function condaProgram(packageName: string, program: string): string {
  const cache = join(process.env.XDG_CACHE_HOME ?? join(homedir(), '.cache'), 'meridian-tests');
  const folder = join(cache, packageName);
  const path = join(folder, 'bin', program);
  if (existsSync(path)) return path;
  if (!canRun('micromamba'))
    throw new Error(
      `This test needs ${packageName}. Install micromamba, with which the test installs it from conda-forge.`,
    );
  mkdirSync(cache, { recursive: true });
  // Another test file may install it at the same time, so only a complete folder gets the name.
  const partial = `${folder}.${process.pid}.partial`;
  const args = ['create', '--yes', '--quiet', '--prefix', partial, '--override-channels', '--channel', 'conda-forge'];
  const { status, stderr } = spawnSync('micromamba', [...args, packageName], { encoding: 'utf8', timeout: 300_000 });
  try {
    if (status !== 0) throw new Error(`micromamba cannot install ${packageName}: ${stderr.trim()}`);
    renameSync(partial, folder);
  } catch (error) {
    rmSync(partial, { recursive: true, force: true });
    if (!existsSync(path)) throw error;
  }
  return path;
}

function canRun(program: string): boolean {
  return spawnSync(program, ['--version'], { stdio: 'ignore' }).status === 0;
}
