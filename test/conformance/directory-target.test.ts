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

const newDirectory = (): string => mkdtempSync(join(tmpdir(), 'meridian-backups-'));

describeBackupTarget('a directory', async () => {
  const parent = newDirectory();
  return {
    connect: () => openBackupTarget(pathToFileURL(join(parent, 'back ups')).href),
    dispose: async () => rmSync(parent, { recursive: true }),
  };
});

describe('a directory for backups', () => {
  let directory: string;
  beforeEach(() => {
    directory = newDirectory();
  });
  afterEach(() => {
    rmSync(directory, { recursive: true, force: true });
  });

  const bytes = new Uint8Array(3);

  it('is created, but not without its parent', async () => {
    await (await openBackupTarget(join(directory, 'new'))).write('a', bytes);
    expect(existsSync(join(directory, 'new/a'))).toBe(true);
    await expect(openBackupTarget(join(directory, 'disk/backups'))).rejects.toMatchObject({
      problem: 'UNREACHABLE',
      message: `Cannot use the backup directory ${join(directory, 'disk/backups')}: it is missing, probably because its disk is not mounted.`,
    });
    expect(existsSync(join(directory, 'disk'))).toBe(false);
  });

  it('is not written to while its disk is not mounted', async () => {
    const target = await openBackupTarget(directory);
    await target.write('a', bytes);
    rmSync(directory, { recursive: true });
    await expect(target.write('b', bytes)).rejects.toMatchObject({ problem: 'UNREACHABLE' });
    await expect(target.read('a')).rejects.toMatchObject({ problem: 'UNREACHABLE' });
    mkdirSync(directory);
    await expect(target.write('b', bytes)).rejects.toMatchObject({ problem: 'UNREACHABLE' });
    expect(readdirSync(directory)).toEqual([]);
  });

  it('removes unfinished objects of crashed nodes after a day', async () => {
    await (await openBackupTarget(directory)).write('a', bytes);
    const [old, recent] = ['old', 'recent'].map((file) => join(directory, '.partial', file)) as [string, string];
    for (const path of [old, recent]) writeFileSync(path, 'partial');
    const twoDaysAgo = Date.now() / 1_000 - 2 * 86_400;
    utimesSync(old, twoDaysAgo, twoDaysAgo);
    const target = await openBackupTarget(directory);
    expect(await listed(target)).toEqual([{ name: 'a', bytes: 3 }]);
    await target.write('b', bytes);
    expect(readdirSync(join(directory, '.partial'))).toEqual(['recent']);
  });

  it('does not list what is no object', async () => {
    const target = await openBackupTarget(directory);
    await target.write('a', bytes);
    for (const file of ['.hidden', 'my notes.txt', 'ä']) writeFileSync(join(directory, file), '');
    mkdirSync(join(directory, 'lost+found'));
    writeFileSync(join(directory, 'lost+found/b'), '');
    symlinkSync(join(directory, 'missing'), join(directory, 'link'));
    expect(await listed(target)).toEqual([{ name: 'a', bytes: 3 }]);
  });

  it('says that a file is in the way', async () => {
    const file = join(directory, 'file');
    writeFileSync(file, '');
    const message = `Cannot use the backup directory ${file}: there is a file where a directory should be.`;
    await expect(openBackupTarget(file)).rejects.toMatchObject({ problem: 'INVALID', message });
    const target = await openBackupTarget(directory);
    await expect(target.write('file/a', bytes)).rejects.toMatchObject({ problem: 'INVALID' });
    mkdirSync(join(directory, 'a'));
    await expect(target.write('a', bytes)).rejects.toMatchObject({ problem: 'INVALID' });
    expect(readdirSync(join(directory, '.partial'))).toEqual([]);
  });
});
