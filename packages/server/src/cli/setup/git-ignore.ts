// Keeps a cluster's secrets and data out of git.

import { appendFileSync, existsSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { SettingError } from '../../config/setting-error.ts';
import { FILE_NAMES } from './new-files.ts';

const HEADING = '# The secrets and the data of a Meridian cluster.';
/**
 * These patterns also cover the tokens, keys and secrets that an operator creates later by following
 * the manual, and the files in which an import lists keys.
 */
const SECRETS = ['/*.key', '/*.token', '/*.secret', '/*.credentials', '/meridian-import-*'];

/** The patterns that git must ignore in the directory of a cluster that runs on this machine. */
export const LOCAL_CLUSTER_IGNORE_PATTERNS = [...SECRETS, '/data/'];

/**
 * The patterns for a cluster that runs on other machines. A webhook URL is a secret, so a cluster file that contains
 * one is ignored too.
 */
export function remoteClusterIgnorePatterns(hasWebhook: boolean): readonly string[] {
  return [...SECRETS, `/${FILE_NAMES.nodes}/`, ...(hasWebhook ? [`/${FILE_NAMES.cluster}`, '/cluster-*.yaml'] : [])];
}

/**
 * Appends any missing patterns to the directory's `.gitignore`. The directory need not be in a repository yet.
 * @throws SettingError
 */
export function keepOutOfGit(directory: string, patterns: readonly string[]): void {
  const file = join(directory, '.gitignore');
  try {
    const existingText = existsSync(file) ? readFileSync(file, 'utf8') : '';
    const lines = existingText.split(/\r?\n/);
    const missing = patterns.filter((pattern) => !lines.includes(pattern));
    if (missing.length > 0)
      appendFileSync(file, `${existingText === '' ? '' : '\n'}${[HEADING, ...missing].join('\n')}\n`);
  } catch (error) {
    const { code } = error as NodeJS.ErrnoException;
    throw new SettingError(
      file,
      `cannot be written (${code}), so git could track the cluster's secret files; make this file and its directory writable`,
    );
  }
}
