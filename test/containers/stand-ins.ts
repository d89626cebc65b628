// The tests pull no image. They make stand-ins for the base images from the packages of Debian and conda-forge.

import { execFileSync } from 'node:child_process';
import { createHash } from 'node:crypto';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { COMMITS, NEWEST } from '../released/releases.ts';
import { filledOnce } from '../support/cache-directory.ts';
import { ROOT } from '../support/installed-packages.ts';
import { toolsEnvironment } from './tools.ts';

/** What each script of `stand-ins/` depends on, besides its own text and Debian. */
const INPUTS = {
  debian: [],
  node: [process.version],
  'npm-cache': [readFileSync(join(ROOT, 'package-lock.json'), 'utf8'), COMMITS[NEWEST]],
  postgres: [],
  redis: [],
  systemd: [],
} satisfies Record<string, readonly string[]>;
export type StandIn = keyof typeof INPUTS;

const scriptOf = (name: string) => readFileSync(join(import.meta.dirname, `stand-ins/${name}.sh`), 'utf8');

/** Returns the directory with the files of a stand-in. It is made once, and kept in the cache until its inputs change. */
export function filesOf(name: StandIn): string {
  const isBase = name === 'debian';
  const DEBIAN = isBase ? '' : filesOf('debian');
  const script = (isBase ? '' : scriptOf('common')) + scriptOf(name);
  const key = createHash('sha256')
    .update([script, DEBIAN, ...INPUTS[name]].join())
    .digest('hex');
  return filledOnce(`stand-in-${name}-${key.slice(0, 12)}`, (cwd) => {
    const inputs = { DEBIAN, NODE: process.execPath, REPOSITORY: ROOT, RELEASE: COMMITS[NEWEST] };
    const env = { ...process.env, ...toolsEnvironment(), ...inputs };
    execFileSync('bash', ['-euo', 'pipefail', '-c', `umask 022; chmod 755 .\n${script}`], { cwd, env, stdio: 'pipe' });
  });
}
