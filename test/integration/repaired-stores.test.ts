// @module-tag ci

import { existsSync } from 'node:fs';
import { cp, mkdir, mkdtemp, readFile, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { RecordKey } from '@meridian/core/base/ids';
import { readManifest } from '@meridian/server/adapters/leveldb/manifest';
import { openEmbeddedStore } from '@meridian/server/adapters/leveldb/open-store';
import { tableFileName } from '@meridian/server/adapters/leveldb/sstable/table-file';
import { KEY_PREFIX, rangeOfPrefix } from '@meridian/server/adapters/leveldb/stored-form';
import { ClassicLevel } from 'classic-level';
import { afterAll, beforeAll, beforeEach, describe, expect, it } from 'vitest';
import { ACKNOWLEDGED, expectRepaired, optionsFor, scanned, unpackAffectedStores } from '../engine/affected-store.ts';
import { onSmallDisk } from '../support/disks/small-disk.ts';
import { StoreProcess } from '../support/disks/store-process.ts';

const [RETURNED, OUTDATED] = ['key:11', 'key:14'] as [RecordKey, RecordKey];

describe('a store in which release 0.5.0 read old values and removed rows', () => {
  let directory: string;
  let path: string;
  const rowsDirectory = () => join(path, 'leveldb', 'rows');
  const report = () => join(path, 'leveldb', 'damage.json');

  async function copy(store: string): Promise<void> {
    await rm(path, { recursive: true, force: true });
    await cp(join(directory, store), path, { recursive: true });
  }

  const expectRight = (expected = ACKNOWLEDGED) => expectRepaired(path, expected);

  beforeAll(async () => {
    directory = await mkdtemp(join(tmpdir(), 'meridian-repair-'));
    path = join(directory, 'store');
    unpackAffectedStores(directory);
  });
  beforeEach(() => copy('affected'));
  afterAll(() => rm(directory, { recursive: true }));

  it('is repaired once', async () => {
    expect(await expectRight()).toEqual({ outdatedRows: 1, returnedRows: 1, strayIndexEntries: 0, endangeredKeys: 1 });
    expect(await expectRight()).toBeUndefined();
  });

  it.each([
    ['rewritten', 4],
    ['removed', undefined],
  ])('loses the index entry that was left when the old value was %s', async (store, version) => {
    await copy(store);
    const faults = await expectRight({ ...ACKNOWLEDGED, [OUTDATED]: version, [RETURNED]: version });
    expect(faults).toMatchObject({ strayIndexEntries: 1 });
  });

  it('opens again after that release has stopped it as corrupt, but not after this one has', async () => {
    await copy('stopped');
    const reported = await readFile(report());
    await expectRight();
    expect(existsSync(report())).toBe(false);
    await expectRight();
    await writeFile(report(), reported);
    await expect(openEmbeddedStore(optionsFor(path))).rejects.toThrow('restore a backup');
  });

  it('stays closed if its files are really corrupt', async () => {
    const [number] = [...(await readManifest(rowsDirectory())).tables].find(([, bytes]) => bytes > 100_000)!;
    const table = join(rowsDirectory(), tableFileName(number));
    await writeFile(table, (await readFile(table)).fill(0, 50_000, 50_100));
    await writeFile(report(), '[]');
    await expect(openEmbeddedStore(optionsFor(path))).rejects.toThrow('restore a backup');
    expect(existsSync(report())).toBe(true);
  });

  it('keeps the rows whose index entries were lost in another way', async () => {
    const level = new ClassicLevel(rowsDirectory());
    await level.clear(rangeOfPrefix(KEY_PREFIX.index));
    await level.close();
    await expect(openEmbeddedStore(optionsFor(path))).rejects.toThrow('restore a backup');
    const salvaged = await openEmbeddedStore({ ...optionsFor(path), hasOtherStores: true });
    expect(await scanned(salvaged)).toMatchObject({ 'key:10': 3, [OUTDATED]: 3 });
    await salvaged.close();
  });

  it.each([
    [3_000_000, 'opened'],
    [1_500_000, 'then start the node to try again (the disk has too little room'],
  ])('needs room only for the wrong rows: with %i bytes free', async (freeBytes, outcome) => {
    const disk = join(directory, 'disk');
    await mkdir(disk, { recursive: true });
    const fill = `cat /dev/zero > "$1/filler"; truncate -s -${freeBytes} "$1/filler"`;
    const under = [...onSmallDisk(disk), 'sh', '-c', `cp -r "$0" "$1"; ${fill}; shift; exec "$@"`, path, disk];
    const store = new StoreProcess({ path: join(disk, 'store'), under });
    expect(await store.opened).toContain(outcome);
    if (outcome === 'opened') expect((await store.ask({ do: 'get', key: RETURNED })).value).toBeNull();
    await store.stop();
  });
});
