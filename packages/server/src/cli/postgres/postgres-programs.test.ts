import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { requireLinux } from '../../../../../test/support/requirements.ts';
import { folderWith } from '../fixtures.testing.ts';
import { folderFor, linkLibraries } from './postgres-programs.ts';
import { PostgresServer } from './postgres-server.ts';

it('links the libraries of a package whose install script did not run', () => {
  const folder = mkdtempSync(join(tmpdir(), 'meridian-links-'));
  try {
    mkdirSync(join(folder, 'native/lib'), { recursive: true });
    writeFileSync(join(folder, 'native/lib/libpq.so.5.18'), 'library');
    const link = { source: 'native/lib/libpq.so.5.18', target: 'native/lib/libpq.so.5' };
    writeFileSync(join(folder, 'native/pg-symlinks.json'), JSON.stringify([link]));
    linkLibraries(folder);
    linkLibraries(folder);
    expect(readFileSync(join(folder, link.target), 'utf8')).toBe('library');
  } finally {
    rmSync(folder, { recursive: true });
  }
});

it("gives each data folder a substitute of its own, but only if the server's user may not enter it", () => {
  const [closed, user] = [join(folderWith(), 'demo/us'), { uid: 1, gid: 1 }];
  expect([folderFor(closed, undefined), folderFor('/nonexistent/us', user)]).toEqual([closed, '/nonexistent/us']);
  expect(folderFor(closed, user)).toMatch(/^\/var\/tmp\/meridian-postgres-/);
  expect(folderFor(closed, user)).not.toBe(folderFor(`${closed}-2`, user));
});

it('does not take another process for the server because it has got its id', () => {
  requireLinux('/proc');
  const folder = folderWith({ 'postmaster.pid': `${process.pid}\n` });
  expect(new PostgresServer({ folder, port: 0, password: '' }).pid).toBeUndefined();
});
