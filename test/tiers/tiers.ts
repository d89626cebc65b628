// The tag of a test says in which tier it runs. docs/internals/testing.md says how to choose it.

import { globSync, readFileSync } from 'node:fs';
import { join } from 'node:path';

export const ROOT = join(import.meta.dirname, '../..');
export const ALL_FILES = ['packages/*/src/**/*.test.ts', 'test/**/*.test.ts'];
/** These get more time, and their properties try all cases. None is in `make test`. */
export const LONG_FILES = ['test/*/long-runs/*.test.ts', '{packages/*/src,test}/**/*.long.test.ts'];
export const LIBRARIES = '**/node_modules/**';

/** The parts of `make test-release` that consist of tests. Split one that takes more than 20 minutes on two cores. */
export const RELEASE_PARTS: Readonly<Record<string, string>> = {
  models: 'all cases of the properties, every order of events, and large simulated clusters',
  bugs: 'the simulator finds every planted bug',
  storage: 'long runs of LevelDB and PostgreSQL, and the Redis cache under faults',
  crashes: 'many kills and power losses, also on the stores of older releases',
  recovery: 'backups, lost stores, and what older releases have left',
  upgrades: 'the stores and backups of the releases before the previous one',
  runbooks: 'the recoveries of the manual, played on real nodes',
  operations: 'setting up, changing and monitoring a cluster, and its deployments',
  clients: 'libraries and applications for Redis, other languages and runtimes, imports and recipes',
  package: 'the package from a git URL, on older versions of Node, and in Jest, Next.js and workerd',
  containers: 'the image and compose.yaml in Docker, and the unit under systemd',
  kubernetes: 'deploy/kubernetes in a real cluster: evictions, restarts, a new node and an upgrade, under load',
  patroni: 'deploy/patroni: the conformance suite, and failovers under load',
};

export const TAGS = [
  { name: 'ci', description: 'too slow for "make test", or needs a program or a download' },
  ...Object.entries(RELEASE_PARTS).map(([part, description]) => ({ name: `release/${part}`, description })),
];

/** The tests of some files. Vitest would load all files to filter them by tag, and some start a process as they load. */
export interface Selection {
  readonly files: readonly string[];
  readonly tagsFilter?: string;
}

export function quickTests(): Selection {
  return { files: filesTagged(undefined), tagsFilter: '!ci' };
}

export function ciTests(): Selection {
  return { files: [...filesTagged('ci'), ...filesTagged(undefined)], tagsFilter: 'ci' };
}

export function releaseTests(part: string): Selection {
  return { files: filesTagged(`release/${part}`) };
}

/** The paths are from the root of the repository. */
export function filesMatching(patterns: readonly string[]): readonly string[] {
  return globSync(patterns, { cwd: ROOT, exclude: [LIBRARIES] });
}

function filesTagged(tag: string | undefined): readonly string[] {
  const tagOf = (file: string) => /^\/\/ @module-tag (\S+)/m.exec(readFileSync(join(ROOT, file), 'utf8'))?.[1];
  return filesMatching(ALL_FILES).filter((file) => tagOf(file) === tag);
}
