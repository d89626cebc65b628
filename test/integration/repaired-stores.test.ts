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
import {
  expectRepaired,
  lookedUp,
  NO_FAULTS,
  openAsReleased,
  optionsFor,
  scanned,
  streamed,
  type Versions,
  write,
  writeAffectedStore,
} from '../engine/affected-store.ts';
import { onSmallDisk } from '../support/disks/small-disk.ts';
import { StoreProcess } from '../support/disks/store-process.ts';

const [RETURNED, OUTDATED] = ['key:11', 'key:14'] as [RecordKey, RecordKey];

describe('a store in which release 0.5.0 reads old values and removed rows', () => {
  let directory: string;
  let path: string;
  let acknowledged: Versions;
  const rowsDirectory = () => join(path, 'leveldb', 'rows');
  const report = () => join(path, 'leveldb', 'damage.json');

  async function copyAffected(): Promise<void> {
    await rm(path, { recursive: true, force: true });
    await cp(join(directory, 'affected'), path, { recursive: true });
  }

  const expectRight = (expected = acknowledged) => expectRepaired(path, expected);

  beforeAll(async () => {
    directory = await mkdtemp(join(tmpdir(), 'meridian-repair-'));
    path = join(directory, 'store');
    acknowledged = await writeAffectedStore(join(directory, 'affected'));
  });
  beforeEach(copyAffected);
  afterAll(() => rm(directory, { recursive: true }));

  it('is repaired once, and inspected again after a rollback', async () => {
    let released = await openAsReleased(path);
    expect(await lookedUp(released)).toEqual({ ...acknowledged, [RETURNED]: 1, [OUTDATED]: 1 });
    await released.close();
    await copyAffected();
    expect(await expectRight()).toEqual({ outdatedRows: 1, returnedRows: 1, strayIndexEntries: 0, endangeredKeys: 1 });
    expect(await expectRight()).toBeUndefined();
    released = await openAsReleased(path);
    expect(await lookedUp(released)).toEqual(acknowledged);
    await write(released, OUTDATED, 4);
    await released.close();
    expect(await expectRight({ ...acknowledged, [OUTDATED]: 4 })).toEqual(NO_FAULTS);
  });

  it.each([4, undefined])(
    'loses the index entry that was left when the old value was replaced by %s',
    async (version) => {
      const released = await openAsReleased(path);
      for (const key of [OUTDATED, RETURNED]) await write(released, key, version);
      await released.close();
      const faults = await expectRight({ ...acknowledged, [OUTDATED]: version, [RETURNED]: version });
      expect(faults).toMatchObject({ strayIndexEntries: 1 });
    },
  );

  it('opens again after that release has stopped it as corrupt, but not after this one has', async () => {
    const released = await openAsReleased(path);
    await expect(streamed(released)).rejects.toThrow('damaged');
    await released.close();
    await expect(openAsReleased(path)).rejects.toThrow('restore a backup');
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
