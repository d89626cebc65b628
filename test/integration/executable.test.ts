import { spawnSync } from 'node:child_process';
import { cpSync, mkdirSync, mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import manifest from '../../package.json' with { type: 'json' };

const BIN = join(import.meta.dirname, '../../bin');

it('runs also if a package manager gives it to Node, as Yarn does', () => {
  const run = (...args: readonly string[]) =>
    spawnSync(process.execPath, [join(BIN, 'meridian'), ...args], { encoding: 'utf8' });
  expect(run('--version')).toMatchObject({ status: 0, stdout: `${manifest.version}\n`, stderr: '' });
  expect(run('get')).toMatchObject({ status: 2, stdout: '' });
});

it('says in one line that its package was not built, as with Bun and a git URL', () => {
  const directory = mkdtempSync(join(tmpdir(), 'meridian-executable-'));
  try {
    const installed = join(directory, 'node_modules/meridian');
    cpSync(BIN, join(installed, 'bin'), { recursive: true });
    mkdirSync(join(installed, 'packages/server/src'), { recursive: true });
    const { status, stderr } = spawnSync(join(installed, 'bin/meridian'), ['--version'], { encoding: 'utf8' });
    expect([status, stderr]).toEqual([1, expect.stringMatching(/^meridian: .* 'make package' .*\n$/)]);
  } finally {
    rmSync(directory, { recursive: true });
  }
});
