import { execFileSync, spawnSync } from 'node:child_process';
import { mkdir, readdir, rm, symlink } from 'node:fs/promises';
import { join } from 'node:path';
import { MissingError } from '../../support/missing-error.ts';
import { ROOT } from '../../tiers/tiers.ts';
import { clientModules } from '../exported-names.ts';
import { COMMITS, NEWEST } from '../releases.ts';

/** Besides the client's modules, the old tests reach the product through these. Runbook commands run in the test's own process. */
const UNDER_TEST = [
  'bin/meridian',
  'packages/server/src/cli/command-line.testing.ts',
  'packages/server/src/serve/assemble-node.ts',
];

const TRANSPORT = join(ROOT, 'packages/client/src/transport/transport.ts');

/**
 * Extracts the previous release below `directory`, and returns its root. Only `UNDER_TEST`, the client's importable
 * modules and the third-party libraries are today's, so moving other files does not affect the old tests.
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
  const today = new Map(clientModules(ROOT));
  const links = [
    ...UNDER_TEST.map((file) => [join(checkout, file), join(ROOT, file)] as const),
    // Old tests throw this module's error class at today's code.
    [join(checkout, 'packages/client/src/internal/transport/transport.ts'), TRANSPORT] as const,
    ...clientModules(checkout).map(([name, file]) => [file, today.get(name) as string] as const),
  ];
  for (const [file, target] of links) {
    await rm(file);
    // Node follows the link, so the module's own imports are today's too.
    await symlink(target, file);
  }
  return checkout;
}
