// @module-tag ci

import { execFileSync } from 'node:child_process';
import { existsSync } from 'node:fs';
import { itFindsMutations } from './finding.testing.ts';
import { type Changes, parseDiff, selectMutations } from './selection.ts';
import { ROOT, sourceOf } from './source-edits.ts';
import { MUTATIONS } from './table.ts';

/** CI is not told where a submission begins. Without `SINCE=commit`, it is taken to span this long before its last commit. */
const SUBMISSION_SECONDS = 4 * 3600;
/** It shows that bugs can be planted and found, whatever has changed. */
const ALWAYS = 'acknowledge-before-sync';
/** For all other bugs together, however much has changed. */
const CPU_SECONDS_MAX = 60;
const NAMES_SHOWN = 10;

const git = (...args: readonly string[]): string =>
  execFileSync('git', ['-c', 'safe.directory=*', ...args], {
    cwd: new URL(ROOT),
    encoding: 'utf8',
    maxBuffer: Number.POSITIVE_INFINITY,
  }).trim();

/** Empty if the history is too short, or if there is no repository, no commit or no git. */
function baseCommit(): string {
  if (!existsSync(new URL('.git', ROOT))) return '';
  try {
    const beganAt = Number(git('log', '-1', '--format=%ct')) - SUBMISSION_SECONDS;
    return git('rev-list', '-1', `--min-age=${beganAt}`, 'HEAD');
  } catch {
    return '';
  }
}

/** The options override whatever the user's configuration says about the format. */
function changesSince(commit: string): Changes {
  const format = ['--unified=0', '--find-renames', '--no-color', '--no-ext-diff', '--src-prefix=a/', '--dst-prefix=b/'];
  return parseDiff(git('diff', ...format, commit, '--'));
}

const base = process.env.SINCE || baseCommit();
const { [ALWAYS]: _always, ...others } = MUTATIONS;
const { selected, deferred } = selectMutations(
  others,
  base ? changesSince(base) : undefined,
  sourceOf,
  CPU_SECONDS_MAX,
);

if (deferred.length > 0) {
  const which = base ? `are in files changed since ${base.slice(0, 12)}` : 'may be affected (no git history to tell)';
  // The reporter hides the console output of tests that pass.
  process.stderr.write(
    `CI plants ${selected.length + 1} bugs. Another ${deferred.length} ${which}, and are left to "make test-release PART=bugs". ` +
      `Next in line: ${deferred.slice(0, NAMES_SHOWN).join(', ')}.\n`,
  );
}

itFindsMutations([ALWAYS, ...selected]);
