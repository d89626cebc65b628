// @module-tag ci

import { execFileSync } from 'node:child_process';
import { existsSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { MissingError } from '../support/missing-error.ts';

const ROOT = join(import.meta.dirname, '../..');
/** What earlier releases have stored cannot be read without their secrets, which protect nothing else. */
const FIXTURES = 'test/released/';
const SECRET_NAME = /\.(key|token|secret|credentials)$|(^|\/)\.env$/;
const PRIVATE_KEY = /PRIVATE KEY-----(\s|\\n)+[\w+/]{40}|AGE-SECRET-KEY-1[0-9A-Z]{58}/;

/** The files that are committed or staged. */
function trackedFiles() {
  if (!existsSync(join(ROOT, '.git'))) throw new MissingError('This folder is not a git checkout. Use "git clone".');
  return execFileSync('git', ['-c', 'safe.directory=*', 'ls-files', '-z'], { cwd: ROOT, encoding: 'utf8' })
    .split('\0')
    .filter((file) => file !== '' && existsSync(join(ROOT, file)));
}

it('the repository has no private key or file of secrets outside its fixtures', () => {
  const isSecret = (file: string) =>
    SECRET_NAME.test(file) || PRIVATE_KEY.test(readFileSync(join(ROOT, file), 'latin1'));
  expect(trackedFiles().filter((file) => !file.startsWith(FIXTURES) && isSecret(file))).toEqual([]);
});

it.each(['bin/meridian', 'bin/node-flags', 'deploy/compose/install-secrets'])(
  'a clone on Windows has %s as a container needs it',
  (file) => {
    expect(trackedFiles()).toContain(file);
    const words = ['-c', 'safe.directory=*', '-c', 'core.autocrlf=true', 'cat-file', '--filters', `:${file}`];
    expect(execFileSync('git', words, { cwd: ROOT, encoding: 'utf8' })).not.toContain('\r');
  },
);
