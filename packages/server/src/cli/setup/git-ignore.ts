import { appendFileSync, existsSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { SettingError } from '../../config/setting-error.ts';
import { NAMES } from './new-files.ts';

const HEADING = '# The secrets and the data of a Meridian cluster.';
/** They also cover the tokens, keys and secrets that the manual has an operator make later, and the keys that an import names. */
const SECRETS = ['/*.key', '/*.token', '/*.secret', '/*.credentials', '/meridian-import-*'];

/** What git must not take from the folder of a cluster on this machine. */
export const PRIVATE_ON_THIS_MACHINE = [...SECRETS, '/data/'];

/** The same for a cluster on other machines. The URL of a webhook is a secret, so a cluster file that has one is left out too. */
export function privateOnHosts(hasWebhook: boolean): readonly string[] {
  return [...SECRETS, `/${NAMES.nodes}/`, ...(hasWebhook ? [`/${NAMES.cluster}`, '/cluster-*.yaml'] : [])];
}

/**
 * Adds those of the patterns to the folder's `.gitignore` that it lacks. The folder need not be in a repository yet.
 * @throws SettingError
 */
export function keepOutOfGit(directory: string, patterns: readonly string[]): void {
  const file = join(directory, '.gitignore');
  try {
    const before = existsSync(file) ? readFileSync(file, 'utf8') : '';
    const lines = before.split(/\r?\n/);
    const missing = patterns.filter((pattern) => !lines.includes(pattern));
    if (missing.length > 0) appendFileSync(file, `${before === '' ? '' : '\n'}${[HEADING, ...missing].join('\n')}\n`);
  } catch (error) {
    const { code } = error as NodeJS.ErrnoException;
    throw new SettingError(file, `cannot be written (${code}), so git would track the secrets beside it`);
  }
}
