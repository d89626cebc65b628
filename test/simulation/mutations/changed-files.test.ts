// @module-tag ci

import { execFileSync } from 'node:child_process';
import { existsSync } from 'node:fs';
import { itFindsMutations } from './finding.testing.ts';
import { ROOT } from './source-edits.ts';
import { MUTATIONS } from './table.ts';

/** CI is not told where a submission begins. Without `SINCE=commit`, it is taken to span this long before its last commit. */
const SUBMISSION_SECONDS = 4 * 3600;
/** It shows that bugs can be planted and found, whatever has changed. */
const ALWAYS = 'acknowledge-before-sync';

const git = (...args: readonly string[]): string =>
  execFileSync('git', ['-c', 'safe.directory=*', ...args], { cwd: new URL(ROOT), encoding: 'utf8' }).trim();

/** `undefined` if the checkout lacks the history to tell. All bugs are then tried. */
function changedFiles(): readonly string[] | undefined {
  if (!existsSync(new URL('.git', ROOT))) return undefined;
  const beganAt = Number(git('log', '-1', '--format=%ct')) - SUBMISSION_SECONDS;
  const base = process.env.SINCE || git('rev-list', '-1', `--min-age=${beganAt}`, 'HEAD');
  return base === '' ? undefined : git('diff', '--name-only', base, '--').split('\n');
}

const changed = changedFiles();
itFindsMutations(
  Object.entries(MUTATIONS)
    .filter(([name, { edits }]) => name === ALWAYS || edits.some(({ file }) => changed?.includes(file) ?? true))
    .map(([name]) => name),
);
