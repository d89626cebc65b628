import { execFileSync } from 'node:child_process';
import { rmSync } from 'node:fs';
import { join } from 'node:path';
import { filledOnce } from './cache-directory.ts';

/** The oldest version that Meridian accepts. docs/internals/decisions.md says why. */
export const OLDEST_NODE = '26.10.0';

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
