import { execFileSync } from 'node:child_process';
import { createHash } from 'node:crypto';
import { mkdirSync, mkdtempSync, readdirSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { parse } from 'yaml';
import { readClusterFile } from '../../config/cluster-file.ts';
import { readSecret } from '../../config/secret-file.ts';
import { runCommand } from '../command-line.testing.ts';
import type { ServeOptions } from '../dependencies.ts';

let directory: string;
beforeEach(() => {
  directory = mkdtempSync(join(tmpdir(), 'meridian-init-'));
});
afterEach(() => rmSync(directory, { recursive: true }));

const FILES = ['admin.token', 'cluster.secret', 'cluster.yaml'];

describe('meridian init', () => {
  it('writes a closed cluster of one node, and prints the token of its administrator last', async () => {
    const { code, out, err } = await runCommand(['init', 'shop'], { folder: directory });
    expect(code).toBe(0);
    expect(out).toMatch(/^mrd_[\w-]{43}\n$/);
    expect(readdirSync(join(directory, 'shop'))).toEqual(['.gitignore', ...FILES]);
    const path = (file: string) => join(directory, 'shop', file);
    for (const file of ['admin.token', 'cluster.secret']) expect(statSync(path(file)).mode & 0o777).toBe(0o600);
    expect(readFileSync(path('admin.token'), 'utf8')).toBe(out);
    const cluster = readClusterFile(path('cluster.yaml'));
    expect(cluster).toMatchObject({ cluster: 'shop', secretFile: path('cluster.secret') });
    expect(readSecret(cluster.secretFile)).toMatchObject({ warnings: [] });
    const sha256 = createHash('sha256').update(out.trim()).digest('hex');
    expect(cluster.access).toMatchObject({ mode: 'enforce', tokens: [{ name: 'admin', sha256, roles: ['admin'] }] });
    expect(readFileSync(path('cluster.yaml'), 'utf8')).not.toContain(out.trim());
    expect(err).toContain('  meridian serve --cluster shop/cluster.yaml\n');
    expect(err).toContain('  meridian put hello world --token-file shop/admin.token\n');
    expect(err).not.toContain(out.trim());
  });

  it.each([
    ['on this machine', [], ['cluster.yaml']],
    ['on hosts', ['--host', 'us=127.0.0.1', '--backup', 'file:///srv/b'], ['ca.pem', 'cluster.yaml', 'meridian.yaml']],
    [
      'with a webhook',
      ['--host', 'us=127.0.0.1', '--alert-webhook', 'http://127.0.0.1/s'],
      ['ca.pem', 'meridian.yaml'],
    ],
  ])(
    'keeps the secrets of a cluster %s out of git, and what git ignored before',
    { tags: 'ci' },
    async (_kind, flags, taken) => {
      const git = (...words: string[]) => execFileSync('git', words, { cwd: directory, encoding: 'utf8' });
      git('init', '--quiet');
      writeFileSync(join(directory, '.gitignore'), 'notes.txt');
      expect((await runCommand(['init', ...flags], { folder: directory })).code).toBe(0);
      for (const file of ['notes.txt', 'cart.token']) writeFileSync(join(directory, file), 'mine');
      expect(git('ls-files', '--others', '--exclude-standard').trim().split('\n')).toEqual(['.gitignore', ...taken]);
    },
  );

  it('prints JSON for programs', async () => {
    const { out, err } = await runCommand(['init', '--json'], { folder: directory });
    expect([JSON.parse(out), err]).toEqual([
      {
        clusterFile: join(directory, 'cluster.yaml'),
        secretFile: join(directory, 'cluster.secret'),
        tokenFile: join(directory, 'admin.token'),
        node: 'node-1',
        endpoint: 'http://127.0.0.1:8001',
        token: readFileSync(join(directory, 'admin.token'), 'utf8').trim(),
      },
      '',
    ]);
  });

  it.each(FILES)('overwrites nothing if there is a file %s', async (file) => {
    writeFileSync(join(directory, file), 'mine');
    expect(await runCommand(['init'], { folder: directory })).toEqual({
      code: 2,
      out: '',
      err: `meridian: ${join(directory, file)}: exists already, so nothing was written; choose another directory for the new cluster\n`,
    });
    expect(readdirSync(directory)).toEqual([file]);
    expect(readFileSync(join(directory, file), 'utf8')).toBe('mine');
  });

  it('gives a cluster another name if the directory has one that it cannot have', async () => {
    mkdirSync(join(directory, 'My shop'));
    const { err } = await runCommand(['init', 'My shop'], { folder: directory });
    expect(err).toContain("  meridian serve --cluster 'My shop/cluster.yaml'\n");
    expect(readClusterFile(join(directory, 'My shop', 'cluster.yaml')).cluster).toBe('meridian');
  });

  it('makes a cluster that "meridian serve" starts without flags', async () => {
    await runCommand(['init'], { folder: directory });
    let served: ServeOptions | undefined;
    const serve = (options: ServeOptions) => {
      served = options;
      return Promise.reject(new Error('enough'));
    };
    await runCommand(['serve'], { folder: directory, serve });
    expect(served?.nodeName).toBe('node-1');
  });
});

describe('meridian secret --token', () => {
  it('writes a token, and prints what the cluster file needs to know it', async () => {
    const { code, out } = await runCommand(['secret', '--token'], { folder: directory });
    expect(code).toBe(0);
    const token = readFileSync(join(directory, 'admin.token'), 'utf8').trim();
    const { access } = parse(out.slice(out.indexOf('access:'))) as { access: unknown };
    const sha256 = createHash('sha256').update(token).digest('hex');
    expect(access).toEqual({ tokens: [{ name: 'admin', sha256, roles: ['admin'] }] });
  });
});

it('meridian init makes the directories above its own, and keeps what git ignored before', async () => {
  expect((await runCommand(['init', 'a/b/c'], { folder: directory })).code).toBe(0);
  writeFileSync(join(directory, '.gitignore'), 'notes.txt');
  await runCommand(['init'], { folder: directory });
  expect(readFileSync(join(directory, '.gitignore'), 'utf8').split('\n')).toEqual(
    expect.arrayContaining(['notes.txt', '/*.token', '/*.secret', '/meridian-import-*', '/data/']),
  );
});

it('meridian init writes no secret that it cannot keep out of git', async () => {
  mkdirSync(join(directory, '.gitignore'));
  expect([(await runCommand(['init'], { folder: directory })).code, readdirSync(directory)]).toEqual([
    2,
    ['.gitignore'],
  ]);
});
