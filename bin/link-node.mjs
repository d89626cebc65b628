import { spawnSync } from 'node:child_process';
import { existsSync, mkdirSync, realpathSync, rmSync, symlinkSync } from 'node:fs';
import { dirname, join, relative } from 'node:path';
import { NODE_PACKAGES } from './platform.mjs';

/**
 * Links `node_modules/.bin/node` to the installed Node if that starts, and otherwise returns why it does not.
 * npm 10 removes this link along with the packages of the other platforms, whose programs have the same name.
 */
export function linkNode(root) {
  const name = NODE_PACKAGES[`${process.platform}-${process.arch}`];
  const [node, link] = [join(root, `node_modules/${name}/bin/node`), join(root, 'node_modules/.bin/node')];
  if (!existsSync(node)) return `npm did not install ${name}. Check that your registry has it, and try again.`;
  const { status, stderr, error } = spawnSync(node, ['--version'], { encoding: 'utf8' });
  if (status === 0 && existsSync(link) && realpathSync(link) === realpathSync(node)) return undefined;
  rmSync(link, { force: true });
  if (status !== 0) {
    const advice = stderr?.includes('libatomic') ? '\nOn Debian and Ubuntu, run: apt-get install libatomic1' : '';
    return `The installed Node does not start: ${error?.message ?? stderr.trim()}${advice}`;
  }
  mkdirSync(dirname(link), { recursive: true });
  symlinkSync(relative(dirname(link), node), link);
  return undefined;
}
