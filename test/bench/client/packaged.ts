// Finds the builds of the client that users import.

import { execFileSync, spawnSync } from 'node:child_process';
import { mkdtempSync, symlinkSync } from 'node:fs';
import { join } from 'node:path';
import { COMMITS, type Release } from '../../released/releases.ts';
import { ROOT, type Session } from '../session.ts';
import { STRONG_NAMESPACE } from '../workload.ts';
import type { Library } from './application.ts';
import type { ClientLoad } from './loads.ts';

const SOURCES = ['package.json', 'tsconfig.base.json', 'bin', 'packages/client', 'packages/core'];

/** Gives the library for a load, with these options of the constructor. */
export type PackagedClient = (options: object, load?: ClientLoad) => Library;

/** The client of a checkout in which `npm run build` has run. */
export function clientOfCheckout(checkout: string): PackagedClient {
  const url = importedUrl(checkout, 'meridian/client');
  return (options, load) => ({
    kind: 'meridian',
    url,
    options: {
      ...options,
      ...(load?.isUnbatched && { autoBatch: false }),
      ...(load?.isStrong && { namespace: STRONG_NAMESPACE }),
      ...(load?.call === 'userPut' && { consistency: 'session' }),
    },
  });
}

/**
 * Builds the client of a release from its commit, because that of `program.tar.gz` is not the build that users import.
 * @throws Error if the commit is not in this clone
 */
export function clientOfRelease(session: Session, release: Release): PackagedClient {
  const commit = COMMITS[release];
  if (spawnSync('git', ['cat-file', '-e', `${commit}^{commit}`], { cwd: ROOT }).status !== 0)
    throw new Error(`The client of ${release} needs git and commit ${commit}. Use a clone with the full history.`);
  const checkout = mkdtempSync(join(session.directory, `client-${release}-`));
  execFileSync('git', ['archive', '--output', `${checkout}.tar`, commit, ...SOURCES], { cwd: ROOT });
  execFileSync('tar', ['-xf', `${checkout}.tar`, '-C', checkout]);
  symlinkSync(join(ROOT, 'node_modules'), join(checkout, 'node_modules'));
  execFileSync(process.execPath, ['bin/bundle-client.mjs'], { cwd: checkout });
  return clientOfCheckout(checkout);
}

/** The module that `import` loads in a project. `require.resolve` would apply other export conditions. */
export function importedUrl(project: string, specifier: string): string {
  const program = `console.log(import.meta.resolve(${JSON.stringify(specifier)}))`;
  const options = { cwd: project, encoding: 'utf8' } as const;
  return execFileSync(process.execPath, ['--input-type=module', '--eval', program], options).trim();
}
