import {
  existsSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  rmSync,
  symlinkSync,
  utimesSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { openBackupTarget } from '../../packages/server/src/adapters/backup/open-target.ts';
import { describeBackupTarget, listed } from './backup-target.ts';

const newFolder = (): string => mkdtempSync(join(tmpdir(), 'meridian-backups-'));

describeBackupTarget('a folder', async () => {
  const parent = newFolder();
  return {
    connect: () => openBackupTarget(pathToFileURL(join(parent, 'back ups')).href),
    dispose: async () => rmSync(parent, { recursive: true }),
  };
});

describe('a folder for backups', () => {
  let folder: string;
  beforeEach(() => {
    folder = newFolder();
  });
  afterEach(() => {
    rmSync(folder, { recursive: true, force: true });
  });

  const bytes = new Uint8Array(3);

  it('is created, but not without its parent', async () => {
    await (await openBackupTarget(join(folder, 'new'))).write('a', bytes);
    expect(existsSync(join(folder, 'new/a'))).toBe(true);
    await expect(openBackupTarget(join(folder, 'disk/backups'))).rejects.toMatchObject({
      problem: 'UNREACHABLE',
      message: `Cannot use the backup directory ${join(folder, 'disk/backups')}: it is missing, probably because its disk is not mounted.`,
    });
    expect(existsSync(join(folder, 'disk'))).toBe(false);
  });

  it('is not filled while its disk is not mounted', async () => {
    const target = await openBackupTarget(folder);
    await target.write('a', bytes);
    rmSync(folder, { recursive: true });
    await expect(target.write('b', bytes)).rejects.toMatchObject({ problem: 'UNREACHABLE' });
    await expect(target.read('a')).rejects.toMatchObject({ problem: 'UNREACHABLE' });
    mkdirSync(folder);
    await expect(target.write('b', bytes)).rejects.toMatchObject({ problem: 'UNREACHABLE' });
    expect(readdirSync(folder)).toEqual([]);
  });

  it('removes unfinished objects of crashed nodes after a day', async () => {
    await (await openBackupTarget(folder)).write('a', bytes);
    const [old, recent] = ['old', 'recent'].map((file) => join(folder, '.partial', file)) as [string, string];
    for (const path of [old, recent]) writeFileSync(path, 'partial');
    const twoDaysAgo = Date.now() / 1_000 - 2 * 86_400;
    utimesSync(old, twoDaysAgo, twoDaysAgo);
    const target = await openBackupTarget(folder);
    expect(await listed(target)).toEqual([{ name: 'a', bytes: 3 }]);
    await target.write('b', bytes);
    expect(readdirSync(join(folder, '.partial'))).toEqual(['recent']);
  });

  it('does not list what is no object', async () => {
    const target = await openBackupTarget(folder);
    await target.write('a', bytes);
    for (const file of ['.hidden', 'my notes.txt', 'ä']) writeFileSync(join(folder, file), '');
    mkdirSync(join(folder, 'lost+found'));
    writeFileSync(join(folder, 'lost+found/b'), '');
    symlinkSync(join(folder, 'missing'), join(folder, 'link'));
    expect(await listed(target)).toEqual([{ name: 'a', bytes: 3 }]);
  });

  it('says that a file is in the way', async () => {
    const file = join(folder, 'file');
    writeFileSync(file, '');
    const message = `Cannot use the backup directory ${file}: there is a file where a directory should be.`;
    await expect(openBackupTarget(file)).rejects.toMatchObject({ problem: 'INVALID', message });
    const target = await openBackupTarget(folder);
    await expect(target.write('file/a', bytes)).rejects.toMatchObject({ problem: 'INVALID' });
    mkdirSync(join(folder, 'a'));
    await expect(target.write('a', bytes)).rejects.toMatchObject({ problem: 'INVALID' });
    expect(readdirSync(join(folder, '.partial'))).toEqual([]);
  });
});
