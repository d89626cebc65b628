import { execFileSync, spawnSync } from 'node:child_process';
import { mkdir, readdir, rm, symlink } from 'node:fs/promises';
import { join } from 'node:path';
import type { MeridianClient } from '@meridian/client';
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
  const checkout = await extract(directory);
  const workspaces = join(checkout, 'node_modules/@meridian');
  await mkdir(workspaces, { recursive: true });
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
  for (const [file, target] of links) await replaceByLink(file, target);
  return checkout;
}

/** The previous release's client. It throws today's error classes, so that the same checks can judge both. */
export async function previousClient(directory: string): Promise<typeof MeridianClient> {
  const checkout = await extract(directory, ['package.json', 'tsconfig.base.json', 'packages/client', 'packages/core']);
  const modules = new Map(clientModules(checkout));
  await replaceByLink(modules.get('errors') as string, new Map(clientModules(ROOT)).get('errors') as string);
  return (await import(modules.get('client') as string)).MeridianClient;
}

async function extract(directory: string, paths: readonly string[] = []): Promise<string> {
  const commit = COMMITS[NEWEST];
  if (spawnSync('git', ['cat-file', '-e', `${commit}^{commit}`], { cwd: ROOT }).status !== 0)
    throw new MissingError(`The tests of ${NEWEST} need git and commit ${commit}. Use a clone with the full history.`);
  const checkout = join(directory, NEWEST);
  await mkdir(checkout, { recursive: true });
  execFileSync('git', ['archive', '--output', `${checkout}.tar`, commit, ...paths], { cwd: ROOT });
  execFileSync('tar', ['-xf', `${checkout}.tar`, '-C', checkout]);
  return checkout;
}

/** Node follows the link, so the module's own imports are the target's too. */
async function replaceByLink(file: string, target: string): Promise<void> {
  await rm(file);
  await symlink(target, file);
}
