import { execFileSync, spawnSync } from 'node:child_process';
import { rmdirSync } from 'node:fs';
import { delimiter, join } from 'node:path';
import { filledOnce } from './cache-directory.ts';
import { unpackDebianPackages, unpackDebianProgram } from './debian-packages.ts';
import { MissingError } from './missing-error.ts';
import { isOffline, requireDownload, requireLaterTier, requireLinux } from './requirements.ts';

interface Source {
  /** The first one is what a user installs. */
  readonly debian: readonly [string, ...string[]];
  /** Its package in conda-forge, if that works in any directory. */
  readonly conda?: string;
  /** It finds its files only where the system's package manager puts them. */
  readonly mustBeInstalled?: boolean;
  readonly needsLinux?: boolean;
}

/** Programs that the tests need, and where they come from. */
const PROGRAMS = {
  age: { debian: ['age'] },
  apache2: { debian: ['apache2-bin'] },
  chromium: { debian: ['chromium'], mustBeInstalled: true },
  curl: { debian: ['curl'] },
  etcd: { debian: ['etcd-server'], conda: 'etcd' },
  faketime: { debian: ['faketime'], mustBeInstalled: true, needsLinux: true },
  'firefox-esr': { debian: ['firefox-esr'], mustBeInstalled: true },
  go: { debian: ['golang-go'] },
  haproxy: { debian: ['haproxy'] },
  ip: { debian: ['iproute2'], needsLinux: true },
  nginx: { debian: ['nginx'] },
  pgbouncer: { debian: ['pgbouncer'] },
  'prometheus-redis-exporter': { debian: ['prometheus-redis-exporter'] },
  promtool: { debian: ['prometheus'] },
  python3: { debian: ['python3'], conda: 'python' },
  'redis-server': { debian: ['redis-server', 'redis-tools'], conda: 'redis-server' },
  strace: { debian: ['strace'], conda: 'strace', needsLinux: true },
} satisfies Record<string, Source>;
type Program = keyof typeof PROGRAMS;

/** Whether this process has found each program that it has looked for. */
const found = new Map<Program, boolean>();

/**
 * Installs those missing programs that work only if they are installed, on Debian and only as root. The tests do not do
 * this themselves, because two package managers would block each other.
 */
export function setup(): void {
  if (isOffline() || process.getuid?.() !== 0 || !canRun('apt-get')) return;
  const missing = Object.entries<Source>(PROGRAMS)
    .filter(([program, { mustBeInstalled }]) => mustBeInstalled && !canRun(program))
    .map(([program]) => program);
  if (missing.length === 0) return;
  console.log(`Installing ${missing.join(', ')} for the tests.`);
  const environment = { ...process.env, DEBIAN_FRONTEND: 'noninteractive' };
  const wait = ['--option', 'DPkg::Lock::Timeout=120'];
  const install = ['install', ...wait, '--yes', '--quiet', '--no-install-recommends', ...missing];
  for (const args of [install, ['update', '--quiet'], install]) {
    spawnSync('apt-get', args, { env: environment, stdio: 'ignore', timeout: 300_000 });
    if (missing.every(canRun)) return;
  }
}

/**
 * Makes sure that the PATH of this process has a program. One that the machine lacks is downloaded into the user's cache directory.
 * @throws MissingError if that is not possible
 */
export function requireSystemPackage(program: Program): void {
  requireLaterTier(program);
  const source: Source = PROGRAMS[program];
  if (source.needsLinux) requireLinux(program);
  if (!found.has(program)) found.set(program, canRun(program) || addToPath(program, source));
  if (found.get(program)) return;
  if (!source.mustBeInstalled) requireDownload(program);
  throw new MissingError(`${program} is missing. Install it, for example with "apt-get install ${source.debian[0]}".`);
}

function addToPath(program: string, { debian, conda, mustBeInstalled }: Source): boolean {
  if (mustBeInstalled) return false;
  const fromDebian = () =>
    filledOnce(`debian-${program}`, (directory) => unpackDebianProgram(directory, program, debian));
  for (const get of conda === undefined ? [fromDebian] : [fromDebian, () => condaPrograms(conda)]) {
    try {
      const directory = get();
      if (!canRun(join(directory, program))) continue;
      process.env.PATH = [process.env.PATH, directory].join(delimiter);
      return true;
    } catch {
      // The machine has no such package manager, or does not reach its packages.
    }
  }
  return false;
}

/**
 * Returns the path of a program from conda-forge. The first test that needs it installs the package in the user's cache
 * directory. Only for packages that do not contain the path where they are installed.
 * @throws MissingError if that needs micromamba, and there is none
 */
export function condaProgram(packageName: string, program: string): string {
  return join(condaPrograms(packageName), program);
}

/**
 * Returns the path of a Python with the clients of Redis. It comes from conda-forge, because the Django of Debian 12 is too
 * old to have a Redis backend of its own.
 * @throws MissingError if that needs micromamba, and there is none
 */
export function pythonWithRedisClients(): string {
  return join(condaPrograms('django', 'django-redis', 'limits', 'redis-py'), 'python');
}

/**
 * Returns a directory with Debian's Patroni and PostgreSQL, as `unpackDebianPackages` leaves them. The embedded PostgreSQL
 * lacks `pg_basebackup` and `pg_rewind`.
 * @throws MissingError if they need a download, and there is no apt
 */
export function patroniPackages(): string {
  return filledOnce('debian-patroni', (directory) => {
    if (!canRun('apt-get'))
      throw new MissingError('Patroni is missing. The tests get it with apt, on Debian or Ubuntu.');
    unpackDebianPackages(directory, ['patroni', 'python3-etcd', 'postgresql']);
  });
}

function condaPrograms(...packages: readonly string[]): string {
  const name = packages.join('+');
  const prefix = filledOnce(name, (directory) => {
    if (!canRun('micromamba'))
      throw new MissingError(`${name} is missing. Install micromamba, with which the tests get it from conda-forge.`);
    // micromamba makes the directory itself.
    rmdirSync(directory);
    const args = [
      'create',
      '--yes',
      '--quiet',
      '--prefix',
      directory,
      '--override-channels',
      '--channel',
      'conda-forge',
    ];
    execFileSync('micromamba', [...args, ...packages], { stdio: 'pipe', timeout: 300_000 });
  });
  return join(prefix, 'bin');
}

function canRun(program: string): boolean {
  const version = /\bgo$/.test(program)
    ? 'version'
    : /(?:nginx|haproxy|apache2)$/.test(program)
      ? '-v'
      : /\bip$/.test(program)
        ? '-V'
        : '--version';
  return spawnSync(program, [version], { stdio: 'ignore' }).status === 0;
}
