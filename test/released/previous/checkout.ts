import { execFileSync, spawnSync } from 'node:child_process';
import { globSync } from 'node:fs';
import { mkdir, readdir, rm, symlink } from 'node:fs/promises';
import { join } from 'node:path';
import { MissingError } from '../../support/missing-error.ts';
import { ROOT } from '../../tiers/tiers.ts';
import { COMMITS, NEWEST } from '../releases.ts';

/** The files through which the old tests reach the product. Runbook commands run in the test's own process. */
const UNDER_TEST = [
  'bin/meridian',
  'packages/client/src/**/!(*.test|*.testing).ts',
  'packages/server/src/cli/command-line.testing.ts',
  'packages/server/src/serve/assemble-node.ts',
];

/**
 * Extracts the previous release below `directory`, and returns its root. Only `UNDER_TEST` and the third-party libraries
 * are today's, so moving other files does not affect the old tests.
 * @throws MissingError if the commit of the release is not in this clone
 */
export async function checkOutPrevious(directory: string): Promise<string> {
  const commit = COMMITS[NEWEST];
  if (spawnSync('git', ['cat-file', '-e', `${commit}^{commit}`], { cwd: ROOT }).status !== 0)
    throw new MissingError(`The tests of ${NEWEST} need git and commit ${commit}. Use a clone with the full history.`);
  const checkout = join(directory, NEWEST);
  const workspaces = join(checkout, 'node_modules/@meridian');
  await mkdir(workspaces, { recursive: true });
  execFileSync('git', ['archive', '--output', `${checkout}.tar`, commit], { cwd: ROOT });
  execFileSync('tar', ['-xf', `${checkout}.tar`, '-C', checkout]);
  for (const name of await readdir(join(checkout, 'packages')))
    await symlink(join(checkout, 'packages', name), join(workspaces, name));
  // Node resolves all other packages in the parent directory.
  await symlink(join(ROOT, 'node_modules'), join(directory, 'node_modules'));
  for (const file of globSync(UNDER_TEST, { cwd: checkout })) {
    await rm(join(checkout, file));
    // Node follows the link, so the module's own imports are today's too.
    await symlink(join(ROOT, file), join(checkout, file));
  }
  return checkout;
}
