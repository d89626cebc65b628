import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { requireLinux } from '../../../../../test/support/requirements.ts';
import { directoryWith } from '../fixtures.testing.ts';
import { linkLibraries, resolveAccessibleDirectory } from './postgres-programs.ts';
import { PostgresServer } from './postgres-server.ts';

it('links the libraries of a package whose install script did not run', () => {
  const directory = mkdtempSync(join(tmpdir(), 'meridian-links-'));
  try {
    mkdirSync(join(directory, 'native/lib'), { recursive: true });
    writeFileSync(join(directory, 'native/lib/libpq.so.5.18'), 'library');
    const link = { source: 'native/lib/libpq.so.5.18', target: 'native/lib/libpq.so.5' };
    writeFileSync(join(directory, 'native/pg-symlinks.json'), JSON.stringify([link]));
    linkLibraries(directory);
    linkLibraries(directory);
    expect(readFileSync(join(directory, link.target), 'utf8')).toBe('library');
  } finally {
    rmSync(directory, { recursive: true });
  }
});

it("gives each data directory a substitute of its own, but only if the server's user may not enter it", () => {
  const [closed, user] = [join(directoryWith(), 'demo/us'), { uid: 1, gid: 1 }];
  expect([resolveAccessibleDirectory(closed, undefined), resolveAccessibleDirectory('/nonexistent/us', user)]).toEqual([
    closed,
    '/nonexistent/us',
  ]);
  expect(resolveAccessibleDirectory(closed, user)).toMatch(/^\/var\/tmp\/meridian-postgres-/);
  expect(resolveAccessibleDirectory(closed, user)).not.toBe(resolveAccessibleDirectory(`${closed}-2`, user));
});

it('does not take another process for the server because it has got its id', () => {
  requireLinux('/proc');
  const directory = directoryWith({ 'postmaster.pid': `${process.pid}\n` });
  expect(new PostgresServer({ directory, port: 0, password: '' }).pid).toBeUndefined();
});
