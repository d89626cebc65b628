// @module-tag release/recovery

import { createHash } from 'node:crypto';
import { existsSync } from 'node:fs';
import files, { cp, open as openFile, readdir, readFile, rename, rm, truncate } from 'node:fs/promises';
import { syncBuiltinESMExports } from 'node:module';
import { join } from 'node:path';
import { NO_SEQUENCE, type StoreName } from '@meridian/core/base/ids';
import { Batch } from '@meridian/server/adapters/leveldb/batch';
import { Database } from '@meridian/server/adapters/leveldb/database';
import { openEmbeddedStore } from '@meridian/server/adapters/leveldb/open-store';
import { LegacyLmdbStore } from '@meridian/server/adapters/lmdb/legacy-lmdb-store';
import type { Store } from '@meridian/server/ports/store';
import { open as openLmdb } from 'lmdb';
import { afterAll, afterEach, beforeAll, beforeEach, describe, expect, it, vi } from 'vitest';
import { ALL, FIRST, LAST } from '../../conformance/store/moves.ts';
import { LAST_WITH_LMDB } from '../../released/releases.ts';
import { embeddedStores } from '../../released/stores.ts';
import type { Cluster } from '../../support/cluster.ts';
import { systemRandom } from '../../support/system-random.ts';

/** Whether the process is killed when it has removed one file of the next directory. */
const removal = { isCutOff: false };

const { rm: removeAll } = files;
files.rm = async (directory, options) => {
  const file = join(String(directory), 'CURRENT');
  if (!removal.isCutOff || !existsSync(file)) return removeAll(directory, options);
  await files.unlink(file);
  throw new Error('killed');
};
syncBuiltinESMExports();

const digestOf = (bytes: Buffer) => createHash('sha256').update(bytes).digest('hex');

describe('an embedded store in LMDB', () => {
  let cluster: Cluster;
  let original: string;
  let path: string;
  let storeName: StoreName;
  const open = (name = storeName) => openEmbeddedStore({ path, storeName: name, random: systemRandom });

  beforeAll(async () => {
    // It was killed, so its log has what its trees lack.
    cluster = await embeddedStores(LAST_WITH_LMDB, 'lmdb-killed.tar.gz');
    storeName = cluster.nodes[0] as StoreName;
    original = cluster.storeDirectory(storeName);
  });
  afterAll(() => cluster.remove());
  beforeEach(async () => {
    path = join(cluster.directory, 'copy');
    await cp(original, path, { recursive: true });
  });
  afterEach(async () => {
    vi.restoreAllMocks();
    await rm(path, { recursive: true, force: true });
  });

  async function contentsOf(store: Store): Promise<unknown> {
    const [{ rows }, changes, { records }] = await Promise.all([
      store.scan(FIRST, LAST, ALL),
      store.changes(NO_SEQUENCE, ALL),
      store.metrics(),
    ]);
    expect(records).toBe(rows.length);
    expect(changes.rows.toSorted((left, right) => (left.key < right.key ? -1 : 1))).toEqual(
      rows.toSorted((left, right) => (left.key < right.key ? -1 : 1)),
    );
    return { id: store.id, sequence: store.sequence, positions: store.positions, rows };
  }

  /** The files that the release itself needs, so that it can go on from them. */
  async function releasedFiles(): Promise<ReadonlyMap<string, string>> {
    const names = (await readdir(path)).filter((name) => name === 'data.mdb' || name.startsWith('commits-'));
    return new Map(
      await Promise.all(names.map(async (name) => [name, digestOf(await readFile(join(path, name)))] as const)),
    );
  }

  it('is taken over whole, wherever the first start is cut off, and left as it was', async () => {
    const before = await releasedFiles();
    expect(before.size).toBe(3);
    const write = vi.spyOn(Batch.prototype, 'write');
    const first = await open();
    const expected = await contentsOf(first);
    expect(first.isNew).toBe(false);
    await first.close();
    const after = await releasedFiles();
    for (const log of ['commits-0.log', 'commits-1.log']) expect(after.get(log)).toBe(before.get(log));
    const steps = write.mock.calls.length;
    expect(steps).toBeGreaterThan(1);
    for (let step = 0; step < steps; step++) {
      await rm(join(path, 'leveldb'), { recursive: true });
      vi.restoreAllMocks();
      failAt(step);
      await expect(open()).rejects.toMatchObject({ problem: 'NOT_WRITABLE', message: expect.stringContaining(path) });
      // The previous release may need the room.
      expect(await readdir(join(path, 'leveldb'))).toEqual([]);
      vi.restoreAllMocks();
      const again = await open();
      expect(await contentsOf(again)).toEqual(expected);
      await again.close();
    }
  });

  it('is taken over although a start was killed while it removed what the one before had left', async () => {
    const copied = join(cluster.directory, 'killed');
    const write = Reflect.get(Batch.prototype, 'write') as (this: Batch) => Promise<void>;
    vi.spyOn(Batch.prototype, 'write').mockImplementation(async function (this: Batch) {
      await write.call(this);
      if (!existsSync(copied)) await cp(path, copied, { recursive: true });
    });
    await (await open()).close();
    vi.restoreAllMocks();
    await rm(path, { recursive: true });
    await rename(copied, path);
    removal.isCutOff = true;
    await expect(open()).rejects.toThrow('killed');
    removal.isCutOff = false;
    await (await open()).close();
  });

  /** The write to LevelDB with this number fails, and with it the start. */
  function failAt(step: number): void {
    const write = Reflect.get(Batch.prototype, 'write') as (this: Batch) => Promise<void>;
    let count = 0;
    vi.spyOn(Batch.prototype, 'write').mockImplementation(function (this: Batch) {
      return count++ === step ? Promise.reject(new Error('the disk failed')) : write.call(this);
    });
  }

  it('is taken for an earlier copy by the release, if that goes on from it', async () => {
    await (await open()).close();
    const root = openLmdb<string, string>({
      path,
      noSubdir: false,
      maxDbs: 3,
      encoding: 'string',
      keyEncoding: 'binary',
    });
    expect(root.get(Buffer.from('note/lies-in') as never)).toBe('taken-over');
    await root.close();
  });

  it('does not count any more once a node has begun to serve', async () => {
    // The release was killed while it copied its rows into new files.
    await cp(join(path, 'data.mdb'), join(path, 'new-files', 'data.mdb'));
    const store = await open();
    const expected = await contentsOf(store);
    await store.requireVersion(12);
    await store.close();
    // The killed release has left the journal, because it took its lock through SQLite.
    expect((await readdir(path)).sort()).toEqual(['data.mdb', 'leveldb', 'owner.lock', 'owner.lock-journal']);
    const again = await open();
    expect(await contentsOf(again)).toEqual(expected);
    await again.close();
    await rm(join(path, 'leveldb'), { recursive: true });
    await expect(open()).rejects.toMatchObject({ problem: 'UNREADABLE', message: expect.stringContaining('leveldb') });
  });

  it('is rejected by the previous release as soon as what that writes would not count', async () => {
    const store = await open();
    const expected = await contentsOf(store);
    vi.spyOn(Database.prototype, 'markMigrationFinal').mockRejectedValueOnce(new Error('killed'));
    await expect(store.requireVersion(12)).rejects.toThrow('killed');
    await store.close();
    expect([...(await releasedFiles()).keys()]).toEqual(['data.mdb']);
    const again = await open();
    expect(await contentsOf(again)).toEqual(expected);
    await again.close();
  });

  it('keeps what was written to LevelDB each time before the previous release went on', async () => {
    const directories: string[] = [];
    const openReleased = LegacyLmdbStore.open.bind(LegacyLmdbStore);
    for (let turn = 0; turn < 3; turn++) {
      vi.spyOn(LegacyLmdbStore, 'open').mockImplementation(async (at) => {
        const released = await openReleased(at);
        return released && Object.assign(released, { lastCommit: `commit ${turn}` });
      });
      const onMovedAside = (directory: string) => directories.push(directory);
      await (await openEmbeddedStore({ path, storeName, random: systemRandom, onMovedAside })).close();
    }
    expect(new Set(directories).size).toBe(2);
    for (const directory of directories) expect(await readdir(directory)).toContain('rows');
  });

  it('may be corrupt once it was taken over, unless the previous release has written to it since', async () => {
    const store = await open();
    const expected = await contentsOf(store);
    await store.close();
    await truncate(join(path, 'data.mdb'), 5_000);
    const again = await open();
    expect(await contentsOf(again)).toEqual(expected);
    await again.close();
    const log = await openFile(join(path, 'commits-1.log'), 'r+');
    await log.write('a commit');
    await log.close();
    await expect(open()).rejects.toMatchObject({ problem: 'UNREADABLE' });
  });

  it('is like a copy where the previous release went on, because peers may have seen more of it', async () => {
    const first = await open();
    await first.close();
    const openReleased = LegacyLmdbStore.open.bind(LegacyLmdbStore);
    vi.spyOn(LegacyLmdbStore, 'open').mockImplementation(async (at) => {
      const released = await openReleased(at);
      return released && Object.assign(released, { lastCommit: 'another commit' });
    });
    const second = await open();
    await second.close();
    const again = await open();
    await again.close();
    expect(second.fileCreationTime).not.toBe(first.fileCreationTime);
    expect(again.fileCreationTime).toBe(second.fileCreationTime);
  });

  it('keeps its birth, so that it is not taken for a copy', async () => {
    const store = await open();
    const { fileCreationTime } = store;
    await store.close();
    const again = await open();
    expect(again.fileCreationTime).toBe(fileCreationTime);
    await again.close();
    const other = join(cluster.directory, 'other');
    await cp(path, other, { recursive: true });
    await rm(path, { recursive: true });
    path = other;
    const copy = await open();
    expect(copy.fileCreationTime).not.toBe(fileCreationTime);
    await copy.close();
  });

  it('is rejected if it belongs to another node, or is corrupt', async () => {
    await expect(open('other-1' as StoreName)).rejects.toMatchObject({ problem: 'OTHER_STORE' });
    await truncate(join(path, 'data.mdb'), 5_000);
    await expect(open()).rejects.toMatchObject({ problem: 'UNREADABLE' });
  });
});
