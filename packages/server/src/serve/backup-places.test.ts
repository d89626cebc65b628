import {
  chmodSync,
  existsSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  rmSync,
  statSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { StoreId } from '@meridian/core/base/ids';
import { BACKUP_FORMAT, BACKUP_MARKER } from '@meridian/core/protocol/backup-names';
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { ensureAllowed } from '../adapters/backup/open-target.ts';
import { parseClusterFile } from '../config/cluster-file.ts';
import { createBackupTargetOpener, openBackup } from './open-backup-target.ts';

const NOT_LISTED = 'The cluster file does not allow backups in this location.';

let directory: string;
let formerUmask: number;
beforeEach(() => {
  formerUmask = process.umask(0o002);
  directory = mkdtempSync(join(tmpdir(), 'meridian-places-'));
  for (const name of ['store', 'backups', 'backups-2', 'private']) mkdirSync(join(directory, name));
});
afterEach(() => {
  process.umask(formerUmask);
  rmSync(directory, { recursive: true, force: true });
});

const clusterFile = (backup?: object) => {
  const nodes = [{ name: 'us-1', http: '127.0.0.1:1', peer: '127.0.0.1:2', store: './store' }];
  const regions = [{ name: 'us', latitude: 0, longitude: 0, nodes }];
  const text = JSON.stringify({ cluster: 'shop', secretFile: 'secret', regions, backup });
  return parseClusterFile(join(directory, 'cluster.yaml'), text);
};
const open = (target: string, backup?: object) =>
  createBackupTargetOpener(clusterFile(backup))(
    { target },
    { store: 'us-1.a' as StoreId, isOfSameCluster: () => true, mayInitialize: true },
  );

describe('the directory of a store', () => {
  it('takes no backup, by whatever path it is named', async () => {
    symlinkSync(join(directory, 'store'), join(directory, 'link'));
    for (const path of ['store', 'store/copy', 'link/copy', 'backups/../store/copy'])
      for (const scheme of ['', 'file://'])
        await expect(open(`${scheme}${directory}/${path}`), path).rejects.toThrow('in the directory of a store');
    const targets = [{ name: 'nightly', url: `${directory}/store/copy` }];
    await expect(open('nightly', { targets })).rejects.toThrow('in the directory of a store');
    expect(readdirSync(join(directory, 'store'))).toEqual([]);
  });

  it('can have one beside it', async () => {
    await open(`${directory}/store-copy`);
    expect(existsSync(join(directory, 'store-copy'))).toBe(true);
  });
});

describe('the places of the cluster file', () => {
  it('allow backups in them and below them', async () => {
    const places = [`file://${directory}/backups/`, `${directory}/backups-2`];
    await open(`file://${directory}/backups/monday`, { places });
    await open(`file://${directory}/backups-2`, { places });
    expect(existsSync(join(directory, 'backups/monday'))).toBe(true);
  });

  it('reject all other directories in the same words, whether they exist or not', async () => {
    symlinkSync(join(directory, 'private'), join(directory, 'backups/link'));
    for (const path of ['private', 'none', 'none/below', 'backups-2', 'backups/../private', 'backups/link/copy'])
      await expect(open(`${directory}/${path}`, { places: [`${directory}/backups`] }), path).rejects.toThrow(
        NOT_LISTED,
      );
    expect([existsSync(join(directory, 'none')), readdirSync(join(directory, 'private'))]).toEqual([false, []]);
  });

  it('allow only the named targets if the list is empty', async () => {
    const backup = { places: [], targets: [{ name: 'nightly', url: `${directory}/backups` }] };
    await open('nightly', backup);
    await expect(open(`${directory}/backups-2`, backup)).rejects.toThrow(NOT_LISTED);
  });

  it('compare buckets and whole parts of prefixes', async () => {
    const rules = { stores: [], places: ['s3://backups/shop', 's3://whole'] };
    for (const url of ['s3://backups/shop', 's3://backups/shop/monday/', 's3://whole/any'])
      await expect(ensureAllowed(url, rules), url).resolves.toBeUndefined();
    const others = ['s3://backups', 's3://backups/shop-2', 's3://whole-2', 's3://backups/shop%2F..%2Fbank', '/whole'];
    for (const url of others) await expect(ensureAllowed(url, rules), url).rejects.toThrow(NOT_LISTED);
  });

  it('must be URLs of directories or buckets', () => {
    expect(() => clusterFile({ places: ['/backups', './backups'] })).toThrow('backup.places[1]: expected file:///');
  });
});

describe('the files of a backup', () => {
  /** The permissions of all files and directories in a new backup. */
  const modesIn = async (root: string): Promise<string[]> => {
    await (await open(root)).target.write('stores/us-1.a/object', Buffer.from('secret'));
    const paths = readdirSync(root, { recursive: true, encoding: 'utf8' }).map((name) => join(root, name));
    return [...new Set(paths.map((path) => (statSync(path).mode & 0o777).toString(8)))].sort();
  };

  it("are for the node's user alone", async () => {
    expect(await modesIn(join(directory, 'backups'))).toEqual(['600', '700']);
    expect(await modesIn(join(directory, 'new'))).toEqual(['600', '700']);
    expect(statSync(join(directory, 'new')).mode & 0o777).toBe(0o700);
  });

  it('are shared with the group of a directory that has the setgid bit, and with nobody else', async () => {
    chmodSync(join(directory, 'backups'), 0o2755);
    expect(await modesIn(join(directory, 'backups'))).toEqual(['640', '750']);
    chmodSync(join(directory, 'backups-2'), 0o2777);
    expect(await modesIn(join(directory, 'backups-2'))).toEqual(['660', '770']);
  });
});

describe('a place to restore from', () => {
  it.each([
    ['no backup', 'photo.jpg', '', 'There is no backup in'],
    ['a corrupt marker', BACKUP_MARKER, '{"format":', 'is corrupt'],
    ['a later format', BACKUP_MARKER, `{"format":${BACKUP_FORMAT + 1}}`, 'written by a newer version'],
  ])('is rejected with %s', async (_what, name, text, problem) => {
    const url = join(directory, 'backups');
    writeFileSync(join(url, name), text);
    await expect(openBackup({ url })).rejects.toThrow(problem);
    writeFileSync(join(url, BACKUP_MARKER), `{"format":${BACKUP_FORMAT}}`);
    await openBackup({ url });
  });

  it('is not created if it is missing', async () => {
    const url = join(directory, 'mistyped');
    await expect(openBackup({ url })).rejects.toMatchObject({ name: 'BackupTargetError' });
    expect(existsSync(url)).toBe(false);
  });
});
