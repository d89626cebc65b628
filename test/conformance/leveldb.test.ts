// @module-tag ci

import { cp, mkdtemp, rename, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { RecordKey, StoreName } from '@meridian/core/base/ids';
import { openEmbeddedStore } from '@meridian/server/adapters/leveldb/open-store';
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { requireLinux } from '../support/requirements.ts';
import { runs } from '../support/runs.ts';
import { systemRandom } from '../support/system-random.ts';
import { describeStore, STORE_NAME } from './store.ts';

/** Holds all that these tests write. Each new store fills its log with zeros, so a larger one takes longer. */
const ROOMY_LOG = { rowsMax: 65_536, segmentBytes: 1024 * 1024 };

const temporaryDirectory = () => mkdtemp(join(tmpdir(), 'meridian-leveldb-'));

describeStore(
  'leveldb',
  async () => {
    const path = await temporaryDirectory();
    return {
      open: () => openEmbeddedStore({ path, storeName: STORE_NAME, random: systemRandom, limits: ROOMY_LOG }),
      dispose: () => rm(path, { recursive: true, force: true }),
    };
  },
  { isExclusive: true, propertyRuns: runs(30) },
);

describe('with a tiny log', () => {
  describeStore(
    'leveldb',
    async () => {
      const path = await temporaryDirectory();
      const limits = { rowsMax: 3, segmentBytes: 8 * 1024 };
      return {
        open: () => openEmbeddedStore({ path, storeName: STORE_NAME, random: systemRandom, limits }),
        dispose: () => rm(path, { recursive: true, force: true }),
      };
    },
    { isExclusive: true, propertyRuns: runs(30) },
  );
});

describe('opening an embedded store', () => {
  let directory: string;
  const open = (path: string, storeName = STORE_NAME) => openEmbeddedStore({ path, storeName, random: systemRandom });

  beforeEach(async () => {
    directory = await temporaryDirectory();
  });
  afterEach(() => rm(directory, { recursive: true, force: true }));

  it('creates the directories it needs, also with a dot in the name', async () => {
    const path = join(directory, 'a', 'us-1.data');
    const store = await open(path);
    expect(store.isNew).toBe(true);
    await store.close();
    const again = await open(path);
    expect(again.isNew).toBe(false);
    await again.close();
  });

  it('gives a copy another birth mark, but keeps it after writes and moves', async () => {
    const birthOf = async (path: string): Promise<string | undefined> => {
      const store = await open(path);
      await store.setMetadataEntry('written', String(Math.random()));
      await store.close();
      return store.fileCreationTime;
    };
    const [former, moved, copy] = ['former', 'moved', 'copy'].map((name) => join(directory, name)) as [
      string,
      string,
      string,
    ];
    const birth = await birthOf(former);
    expect(birth).toMatch(/^\d+$/);
    await rename(former, moved);
    expect(await birthOf(moved)).toBe(birth);
    await cp(moved, copy, { recursive: true, preserveTimestamps: true });
    const ofCopy = await birthOf(copy);
    expect(ofCopy).toMatch(/^\d+$/);
    expect(ofCopy).not.toBe(birth);
    expect(await birthOf(copy)).toBe(ofCopy);
  });

  it('rejects a path that is a file', async () => {
    const path = join(directory, 'file');
    await writeFile(path, 'text');
    await expect(open(path)).rejects.toMatchObject({
      problem: 'NOT_A_DIRECTORY',
      message: expect.stringContaining(path),
    });
    await expect(open(join(path, 'below'))).rejects.toMatchObject({ problem: 'NOT_A_DIRECTORY' });
  });

  it('rejects a path where the system allows no new directories', async () => {
    requireLinux('/proc');
    await expect(open('/proc/none/store')).rejects.toMatchObject({ problem: 'NOT_WRITABLE' });
  });

  it('rejects the data of another store, and does not change it', async () => {
    await (await open(directory)).close();
    await expect(open(directory, 'eu-1' as StoreName)).rejects.toMatchObject({
      problem: 'OTHER_STORE',
      message: expect.stringMatching(/belongs to the store us-1, not to eu-1: /),
    });
    const store = await open(directory);
    expect(store.isNew).toBe(false);
    await store.close();
  });

  it.each([0, 'x'])('rejects a data file filled with %j', async (filling) => {
    await writeFile(join(directory, 'data.mdb'), Buffer.alloc(64 * 1024, filling));
    await expect(open(directory)).rejects.toMatchObject({ problem: 'UNREADABLE' });
  });

  it('creates a new store if the data file is empty, as after a crash while it was created', async () => {
    await writeFile(join(directory, 'data.mdb'), '');
    const store = await open(directory);
    expect(store.isNew).toBe(true);
    await store.close();
  });

  it('rejects only keys that are empty or too long', async () => {
    const store = await open(directory);
    const write = (key: string) =>
      store.update([key as RecordKey], () => ({
        writes: [{ key: key as RecordKey, record: new Uint8Array(3) }],
        result: 'written',
      }));
    const results = await Promise.allSettled([write('a'), write('\u20ac'.repeat(660)), write(''), write('b')]);
    expect(results.map((result) => result.status)).toEqual(['fulfilled', 'rejected', 'rejected', 'fulfilled']);
    expect(store.sequence).toBe(2);
    await store.close();
  });
});
