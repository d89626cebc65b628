import { execFileSync } from 'node:child_process';
import { rmSync } from 'node:fs';
import { join } from 'node:path';
import { filledOnce } from './cache-directory.ts';

/** Not the newest of each line: these have the faults that docs/internals/runtime.md lists. */
export const OLDER_NODES = ['20.20.2', '22.15.0', '24.11.0'] as const;

/** Returns a directory that has only the program `node` of this version. The first call downloads it with npm. */
export function directoryOfNode(version: string): string {
  const { platform, arch } = process;
  // The package `node` chooses the same names in its install script, which npm may refuse to run.
  const name = `${platform === 'darwin' && arch === 'arm64' ? 'node-bin' : 'node'}-${platform}-${arch}`;
  return filledOnce(`node-${version}`, (cwd) => {
    const archive = execFileSync('npm', ['pack', '--loglevel=error', `${name}@${version}`], {
      cwd,
      encoding: 'utf8',
    }).trim();
    execFileSync('tar', ['-xzf', archive, '--strip-components=2', 'package/bin/node'], { cwd });
    rmSync(join(cwd, archive));
  });
}
