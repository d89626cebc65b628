// @module-tag ci

import { randomBytes } from 'node:crypto';
import { cp, mkdir, mkdtemp, readdir, rename, rm, truncate, unlink, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import type { RecordKey, Sequence, StoreName } from '@meridian/core/base/ids';
import { encodeRecord } from '@meridian/core/record/codec/record-codec';
import { dot, record, sibling } from '@meridian/core/record/entries/record.testing';
import { ClassicLevel } from 'classic-level';
import { afterEach, beforeEach, describe, expect, it, vi } from 'vitest';
import type { Store } from '../../ports/store.ts';
import { systemRandom } from '../system/system-random.ts';
import { Batch } from './batch.ts';
import { Compactor } from './compactor.ts';
import { Database } from './database.ts';
import { FREE_SPACE_CACHE_MS } from './directory/disk-space.ts';
import type { EmbeddedStoreOptions } from './embedded-store.ts';
import { CommitLog } from './log/commit-log.ts';
import { type FlushLimits, LoggedDatabase } from './logged-database.ts';
import { openEmbeddedStore } from './open-store.ts';

/** What the syncs to come fail with, one after another; `undefined` for one that does not. */
const failures: (string | undefined)[] = [];
/** Whether plain writes fail; those of long commits go another way. */
const writes = { failing: false };
/** Free bytes that the disk claims; `undefined` where it tells the truth. */
const disk: { free: number | undefined } = { free: undefined };

/** Directories that were synced. */
const synced: unknown[] = [];

vi.mock('node:fs/promises', async (original) => {
  const fs = await original<typeof import('node:fs/promises')>();
  const open: typeof fs.open = async (path, ...more) => {
    const handle = await fs.open(path, ...more);
    if ((await handle.stat()).isDirectory()) {
      vi.spyOn(handle, 'sync').mockImplementation(async () => {
        await handle.datasync();
        synced.push(String(path).startsWith('/proc/') ? await fs.realpath(path) : path);
      });
    }
    return handle;
  };
  return { ...fs, default: fs, open };
});

vi.mock('node:fs', async (original) => {
  const fs = await original<typeof import('node:fs')>();
  const fdatasync: typeof fs.fdatasync = ((fd: number, done: (error: Error | null) => void) => {
    const code = failures.shift();
    if (code === undefined) fs.fdatasync(fd, done);
    else setImmediate(() => done(Object.assign(new Error(code), { code })));
  }) as typeof fs.fdatasync;
  const writeSync: typeof fs.writeSync = ((...call: Parameters<typeof fs.writeSync>) => {
    if (writes.failing) throw Object.assign(new Error('EIO'), { code: 'EIO' });
    return fs.writeSync(...call);
  }) as typeof fs.writeSync;
  const statfsSync = (path: string) => {
    const real = fs.statfsSync(path);
    return disk.free === undefined
      ? real
      : Object.assign(real, { bsize: 256, frsize: 1, blocks: disk.free, bavail: disk.free });
  };
  return { ...fs, default: fs, fdatasync, writeSync, statfsSync };
});

/**
 * LevelDB takes writes after one that reached its log in part, and does not find them when it is opened again. Returns whether it has come
 * to that.
 */
function tearNextWrite(): () => boolean {
  const torn = new WeakSet<object>();
  let isTorn = false;
  const lose = (level: object): boolean => {
    if (isTorn) return torn.has(level);
    isTorn = true;
    torn.add(level);
    throw Object.assign(new Error('No space left on device'), { code: 'LEVEL_IO_ERROR' });
  };
  const batch = Reflect.get(ClassicLevel.prototype, 'batch') as (...call: unknown[]) => unknown;
  vi.spyOn(ClassicLevel.prototype, 'batch').mockImplementation(function (this: ClassicLevel, ...call: unknown[]) {
    if (call.length > 0) return lose(this) ? Promise.resolve() : Reflect.apply(batch, this, call);
    const chained = Reflect.apply(batch, this, []) as ReturnType<ClassicLevel['batch']>;
    const write = chained.write.bind(chained) as (...options: unknown[]) => Promise<void>;
    chained.write = async (...options: unknown[]) => (lose(this) ? undefined : write(...options));
    return chained;
  } as never);
  return () => isTorn;
}

const MEBIBYTE = 1024 * 1024;
/** After this, a store asks again how much room the disk has. A timer may fire almost a millisecond early. */
const ASKED_AGAIN_MS = FREE_SPACE_CACHE_MS + 1;
const SMALL: FlushLimits = { rowsMax: 1_000, segmentBytes: 64 * 1024 };

describe('an embedded store', () => {
  let directory: string;
  let path: string;
  const open = (more: Partial<EmbeddedStoreOptions> = {}) =>
    openEmbeddedStore({
      path,
      storeName: 'us-1' as StoreName,
      random: systemRandom,
      reserveBytes: 0,
      limits: SMALL,
      ...more,
    });
  const put = (store: Store, name: string, bytes = 20) => {
    const key = name as RecordKey;
    return store.update([key], ({ nextSequence }) => ({
      writes: [{ key, record: new Uint8Array(bytes) }],
      result: nextSequence,
    }));
  };

  /** Puts keys that fill the memtable, and waits until they are flushed. No other flush happens before. */
  async function putAndFlush(store: Store, names: readonly string[]): Promise<void> {
    const trimmed = vi.spyOn(CommitLog.prototype, 'trimInactiveSegment');
    for (const name of names) await put(store, name);
    await expect.poll(() => trimmed.mock.settledResults.map(({ type }) => type)).toEqual(['fulfilled']);
  }

  beforeEach(async () => {
    failures.length = 0;
    writes.failing = false;
    disk.free = undefined;
    directory = await mkdtemp(join(tmpdir(), 'meridian-store-'));
    path = join(directory, 'store');
  });
  afterEach(() => vi.restoreAllMocks());
  afterEach(() => rm(directory, { recursive: true, force: true }));

  it('tells the preallocated part of its log from its data', async () => {
    const store = await open({ limits: { rowsMax: 1_000, segmentBytes: MEBIBYTE } });
    await put(store, 'a', 100_000);
    const { bytesUsed, bytesPreallocated = 0 } = await store.metrics();
    await store.close();
    expect(bytesUsed).toBeGreaterThan(2 * MEBIBYTE);
    expect(bytesUsed - bytesPreallocated).toBeGreaterThanOrEqual(100_000);
    expect(bytesUsed - bytesPreallocated).toBeLessThan(200_000);
  });

  it('flushes early when the index of dead rows lists only removed ones, but not for each such page', {
    tags: 'ci',
  }, async () => {
    const limits = { rowsMax: 100_000, segmentBytes: 4 * MEBIBYTE };
    const keys = Array.from({ length: 2_100 }, (_, at) => `key-${at}` as RecordKey);
    const writeAll = (store: Store, bytes: Uint8Array | null) =>
      store.update(keys, () => ({ writes: keys.map((key) => ({ key, record: bytes })), result: null }));
    const before = await open({ limits });
    await writeAll(before, encodeRecord(record([sibling(dot('us-1.a', 1), 1, { expiresAtMs: 500 })])));
    await before.close();
    const store = await open({ limits });
    await writeAll(store, null);
    const drain = vi.spyOn(LoggedDatabase.prototype, 'flushMemtables');
    const firstPage = () => store.deadRows(1_000, undefined, { rowsMax: 10, bytesMax: MEBIBYTE });
    for (const page of await Promise.all([firstPage(), firstPage()])) expect(page.next).toBeDefined();
    await expect.poll(firstPage).toEqual({ rows: [], next: undefined });
    expect(drain).toHaveBeenCalledTimes(1);
    await store.close();
  });

  it('reads the index of dead rows about once for all of its pages', async () => {
    const limits = { rowsMax: 100_000, segmentBytes: 4 * MEBIBYTE };
    const keys = Array.from({ length: 600 }, (_, at) => `key-${at}` as RecordKey);
    const expired = encodeRecord(record([sibling(dot('us-1.a', 1), 1, { expiresAtMs: 500 })]));
    const write = (store: Store, some: readonly RecordKey[]) =>
      store.update(some, () => ({ writes: some.map((key) => ({ key, record: expired })), result: null }));
    const before = await open({ limits });
    await write(before, keys);
    await before.close();
    const store = await open({ limits });
    await write(store, keys.slice(0, 10));
    const dead = Reflect.get(Database.prototype, 'scanDeadIndex');
    let entriesRead = 0;
    const spy = vi.spyOn(Database.prototype, 'scanDeadIndex').mockImplementation(async function* (
      this: Database,
      ...asked
    ) {
      for await (const entries of dead.apply(this, asked)) {
        entriesRead += entries.length;
        yield entries;
      }
    });
    const found: RecordKey[] = [];
    let place: string | undefined;
    do {
      const { rows, next } = await store.deadRows(1_000, place, { rowsMax: 100, bytesMax: MEBIBYTE });
      found.push(...rows.map(({ key }) => key));
      place = next;
    } while (place);
    spy.mockRestore();
    await store.close();
    expect(found).toEqual([...keys.slice(10), ...keys.slice(0, 10)]);
    expect(entriesRead / keys.length).toBeCloseTo(1, 0);
  });

  it('says of a commit that could not be taken back that it is in doubt, also where the disk is full', async () => {
    const store = await open();
    failures.push('ENOSPC', 'ENOSPC');
    await expect(put(store, 'a')).rejects.toMatchObject({ name: 'StoreFailedError', isDoubtful: true });
    failures.push('ENOSPC');
    await store.close();
  });

  it('leaves out rows of a scan if it may, from its log and from LevelDB', async () => {
    const store = await open();
    for (const name of ['a', 'b', 'c', 'd']) await put(store, name);
    await store.close();
    const again = await open();
    for (const name of ['b', 'e']) await put(again, name, 30);
    const limits = { rowsMax: 4, bytesMax: MEBIBYTE };
    const page = await again.scan('a' as RecordKey, 'z' as RecordKey, limits, (name) => 'bd'.includes(name));
    expect([page.rows.map(({ key }) => key), page.isComplete, page.leftOutUpTo]).toEqual([['a', 'c'], false, 'd']);
    await again.close();
  });

  it('forgets a row that it has read once a later one of its key has left the log', async () => {
    const limits = { ...SMALL, rowsMax: 2 };
    const before = await open({ limits });
    for (const name of ['changed', 'removed']) await put(before, name);
    await before.close();
    const store = await open({ limits });
    const keys = ['changed', 'removed', 'new'] as RecordKey[];
    const lengths = () => Promise.all(keys.map(async (key) => (await store.get(key))?.length));
    expect(await lengths()).toEqual([20, 20, undefined]);
    const writes = keys.map((key) => ({ key, record: key === 'removed' ? null : new Uint8Array(30) }));
    const trimmed = vi.spyOn(CommitLog.prototype, 'trimInactiveSegment');
    await store.update(keys, () => ({ writes, result: undefined }));
    for (let more = 0; trimmed.mock.settledResults.length < 3; more++) {
      expect(await lengths()).toEqual([30, undefined, 30]);
      await put(store, `other-${more}`);
    }
    await store.close();
  });

  it('calls a disk full that could not take a commit, where nothing of it is left', async () => {
    const store = await open();
    failures.push('ENOSPC');
    await expect(put(store, 'a')).rejects.toMatchObject({ name: 'StoreFullError' });
    await store.close();
  });

  it('fails writes as a store does where its directory was moved away, and takes them once it is back', async () => {
    const store = await open();
    await rename(path, join(directory, 'elsewhere'));
    await sleep(ASKED_AGAIN_MS);
    await expect(put(store, 'a')).rejects.toMatchObject({ name: 'StoreFailedError', isDoubtful: false });
    await rename(join(directory, 'elsewhere'), path);
    expect(await put(store, 'a')).toBe(1);
    await store.close();
  });

  it('takes writes as long as there is room, however many rows LevelDB has still to take', async () => {
    // Room for some thousand rows by the most that each may take; on the disk they take next to nothing.
    disk.free = 128 * MEBIBYTE;
    const limits = { rowsMax: 1_000_000, segmentBytes: 8 * MEBIBYTE };
    const store = await open({ reserveBytes: 64 * MEBIBYTE, limits });
    for (let round = 0; round < 12; round++)
      await Promise.all(Array.from({ length: 1_000 }, (_none, at) => put(store, `k${at}`)));
    expect(store.sequence).toBe(12_000);
    disk.free = 32 * MEBIBYTE;
    await expect(put(store, 'a')).rejects.toMatchObject({ name: 'StoreFullError' });
    await store.close();
  });

  it('has LevelDB take what is pending early where the disk has little room left', async () => {
    const store = await open();
    const commit = vi.spyOn(Batch.prototype, 'write');
    for (let at = 0; at < 100; at++) await put(store, `k${at}`);
    expect(commit).not.toHaveBeenCalled();
    disk.free = 66 * MEBIBYTE;
    await sleep(ASKED_AGAIN_MS);
    await put(store, 'k100');
    await expect.poll(() => commit.mock.calls.length).toBeGreaterThan(0);
    await store.close();
  });

  it('writes nothing into LevelDB that the disk may not hold, nor takes the room that an opening needs', async () => {
    const store = await open();
    for (let at = 0; at < 10; at++) await put(store, `k${at}`);
    const commit = vi.spyOn(Batch.prototype, 'write');
    disk.free = MEBIBYTE + 1_000;
    await store.close();
    await expect(open()).rejects.toMatchObject({
      problem: 'NO_SPACE',
      message: expect.stringMatching(/^the store at .+ cannot be opened: .+ too little room/) as string,
    });
    expect(commit).not.toHaveBeenCalled();
    disk.free = 2 * MEBIBYTE;
    const again = await open();
    expect((await again.metrics()).records).toBe(10);
    await again.close();
  });

  it('syncs the parent of every directory that was created for it', async () => {
    path = join(directory, 'a', 'b', 'store');
    synced.length = 0;
    await (await open()).close();
    const above = [join(path, 'leveldb'), path, join(directory, 'a', 'b')];
    const made = ['rows-new', 'rows'].map((name) => join(path, 'leveldb', name));
    expect(synced).toEqual([...made, ...above, join(directory, 'a'), directory]);
    await rm(path, { recursive: true });
    synced.length = 0;
    await (await open()).close();
    expect(synced).toEqual([...made, ...above]);
  });

  it('opens after a crash in the first append behind a clean stop, whatever a failed commit had left', async () => {
    const store = await open();
    await put(store, 'a');
    failures.push('EIO');
    writes.failing = true;
    await expect(put(store, 'b', 300 * 1024)).rejects.toMatchObject({ isDoubtful: true });
    writes.failing = false;
    await store.close();
    await writeFile(join(path, 'leveldb', 'commits-0.log'), Buffer.alloc(512, 'torn'), { flag: 'r+' });
    const again = await open();
    expect(again.sequence).toBe(1);
    await again.close();
  });

  it('leaves a commit that cannot be taken back to the next opening, and lets nothing else take its number', async () => {
    const store = await open();
    await put(store, 'a');
    failures.push('EIO');
    writes.failing = true;
    await expect(put(store, 'b', 300 * 1024)).rejects.toMatchObject({ isDoubtful: true });
    await store.close();
    writes.failing = false;
    const again = await open();
    expect(again.sequence).toBe(2);
    expect(await again.get('b' as RecordKey)).toHaveLength(300 * 1024);
    await again.close();
  });

  it('opens LevelDB anew after a write to it that failed, and loses nothing', async () => {
    const errors: unknown[] = [];
    const store = await open({ limits: { ...SMALL, rowsMax: 2 }, onError: (error) => errors.push(error) });
    await put(store, 'a');
    const reopened = vi.spyOn(Database, 'open');
    vi.spyOn(Batch.prototype, 'write').mockRejectedValueOnce(new Error('the disk failed'));
    await put(store, 'b');
    await expect.poll(() => errors).toHaveLength(1);
    expect(await store.get('a' as RecordKey)).toHaveLength(20);
    for (const name of ['c', 'd', 'e', 'f']) await put(store, name);
    expect(reopened).toHaveBeenCalledTimes(1);
    const { rows } = await store.changes(0 as Sequence, { rowsMax: 100, bytesMax: MEBIBYTE });
    expect(rows.map(({ key }) => key).join('')).toBe('abcdef');
    expect((await store.metrics()).records).toBe(6);
    await store.close();
  });

  it.each([
    ['a nearly full disk', fillDisk],
    ['eraseRemoved', (store: Store) => store.eraseRemoved?.()],
  ])('loses nothing where %s follows a write to LevelDB that the disk took in part', async (_name, next) => {
    const store = await open({ limits: { ...SMALL, rowsMax: 4 }, reserveBytes: 64 * MEBIBYTE });
    const isTorn = tearNextWrite();
    for (const name of ['a', 'b', 'c', 'd']) await put(store, name);
    await expect.poll(isTorn).toBe(true);
    await sleep(20);
    await next(store);
    for (const name of ['e', 'f', 'g', 'h', 'i']) await put(store, name);
    await store.close();
    const again = await open();
    const { rows } = await again.changes(0 as Sequence, { rowsMax: 100, bytesMax: MEBIBYTE });
    expect(rows.map(({ key }) => key).join('')).toBe('abcdefghi');
    await again.close();
  });

  async function fillDisk(store: Store): Promise<void> {
    disk.free = 100 * MEBIBYTE;
    await sleep(ASKED_AGAIN_MS);
    await expect(put(store, 'refused')).rejects.toMatchObject({ name: 'StoreFullError' });
    disk.free = undefined;
  }

  it('does not hold up removals on a full disk with writes for which they make too little room', async () => {
    const store = await open({ reserveBytes: 64 * MEBIBYTE });
    for (const name of ['a', 'b', 'c']) await put(store, name);
    disk.free = 60 * MEBIBYTE;
    await sleep(ASKED_AGAIN_MS);
    const makeRoom = vi.spyOn(LoggedDatabase.prototype, 'makeRoom');
    for (const key of ['a', 'b', 'c'] as RecordKey[]) {
      await store.update([key], () => ({ writes: [{ key, record: null }], result: undefined }));
      await expect(put(store, 'd')).rejects.toMatchObject({ name: 'StoreFullError' });
    }
    expect(makeRoom).toHaveBeenCalledTimes(3);
    await store.close();
  });

  it('has LevelDB merge no files for which the disk has too little room', async () => {
    const store = await open({ reserveBytes: 64 * MEBIBYTE });
    await put(store, 'a');
    const merged = vi.spyOn(ClassicLevel.prototype, 'compactRange');
    disk.free = 5 * MEBIBYTE;
    await sleep(ASKED_AGAIN_MS);
    await expect(put(store, 'b')).rejects.toMatchObject({ name: 'StoreFullError' });
    await expect(store.eraseRemoved?.()).rejects.toMatchObject({ name: 'StoreFailedError' });
    expect(merged).not.toHaveBeenCalled();
    await store.close();
  });

  it('makes room on a full disk also where records were removed before a restart', async () => {
    const store = await open();
    for (const name of ['a', 'b', 'c']) await put(store, name);
    await store.update(['a', 'b'] as RecordKey[], () => ({
      writes: (['a', 'b'] as RecordKey[]).map((key) => ({ key, record: null })),
      result: undefined,
    }));
    await store.close();
    const again = await open({ reserveBytes: 128 * MEBIBYTE });
    disk.free = 120 * MEBIBYTE;
    await sleep(ASKED_AGAIN_MS);
    const erase = Reflect.get(Compactor.prototype, 'eraseRemoved') as (this: Compactor) => Promise<void>;
    vi.spyOn(Compactor.prototype, 'eraseRemoved').mockImplementation(async function (this: Compactor) {
      await erase.call(this);
      disk.free = undefined;
    });
    await put(again, 'd');
    await again.close();
  });

  it('can be read and takes removals while the disk has no room to open LevelDB anew', async () => {
    const store = await open({ limits: { ...SMALL, rowsMax: 3 } });
    await putAndFlush(store, ['a', 'b', 'c']);
    const written = vi.spyOn(Batch.prototype, 'write').mockRejectedValueOnce(new Error('No space left on device'));
    await put(store, 'd', 5 * MEBIBYTE);
    await expect.poll(() => written.mock.settledResults.some(({ type }) => type === 'rejected')).toBe(true);
    const opened = vi.spyOn(Database, 'open').mockRejectedValue(new Error('No space left on device'));
    disk.free = 3 * MEBIBYTE;
    await sleep(ASKED_AGAIN_MS);
    await store.update(['a'] as RecordKey[], () => ({
      writes: [{ key: 'a' as RecordKey, record: null }],
      result: undefined,
    }));
    expect(await store.get('b' as RecordKey)).toHaveLength(20);
    disk.free = undefined;
    opened.mockRestore();
    await put(store, 'e');
    expect((await store.metrics()).records).toBe(4);
    await store.close();
  });

  it('keeps the rows of a flush that LevelDB has skipped without an error', async () => {
    const errors: string[] = [];
    const store = await open({ limits: { ...SMALL, rowsMax: 2 }, onError: (error) => errors.push(String(error)) });
    const skipped = vi.spyOn(ClassicLevel.prototype, 'compactRange').mockResolvedValue();
    for (const name of ['a', 'b']) await put(store, name);
    await expect.poll(() => errors.join()).toContain('LevelDB has not flushed its memtable');
    for (const name of ['c', 'd', 'e', 'f']) await put(store, name);
    expect(await store.get('a' as RecordKey)).toBeDefined();
    skipped.mockRestore();
    await put(store, 'g');
    expect((await store.metrics()).records).toBe(7);
    await store.close();
  });

  it('opens LevelDB anew in the end, although it cannot be read at first', async () => {
    const store = await open({ limits: { ...SMALL, rowsMax: 2 } });
    const written = vi.spyOn(Batch.prototype, 'write').mockRejectedValueOnce(new Error('the disk failed'));
    for (const name of ['a', 'b']) await put(store, name);
    await expect.poll(() => written.mock.settledResults.some(({ type }) => type === 'rejected')).toBe(true);
    vi.spyOn(ClassicLevel.prototype, 'approximateSize').mockRejectedValueOnce(new Error('the disk failed'));
    await expect(put(store, 'c')).rejects.toMatchObject({ name: 'StoreFailedError' });
    await expect.poll(() => Promise.resolve(store.get('absent' as RecordKey)).then(() => true, String)).toBe(true);
    await put(store, 'd');
    await store.close();
  });

  it('never takes an empty database for its own where its rows are gone when LevelDB is opened anew', async () => {
    const store = await open({ limits: { ...SMALL, rowsMax: 2 } });
    const rows = join(path, 'leveldb', 'rows');
    await putAndFlush(store, ['a', 'b']);
    await put(store, 'c');
    const written = vi.spyOn(Batch.prototype, 'write').mockRejectedValueOnce(new Error('the disk failed'));
    await put(store, 'd');
    await expect.poll(() => written.mock.settledResults.some(({ type }) => type === 'rejected')).toBe(true);
    await rename(rows, join(directory, 'elsewhere'));
    await expect(put(store, 'e')).rejects.toMatchObject({ name: 'StoreFailedError' });
    await expect(store.get('absent' as RecordKey)).rejects.toMatchObject({ name: 'StoreFailedError' });
    await rm(rows, { recursive: true });
    await rename(join(directory, 'elsewhere'), rows);
    await expect.poll(() => Promise.resolve(store.get('a' as RecordKey)).catch(() => undefined)).toHaveLength(20);
    await put(store, 'f');
    const { rows: kept } = await store.changes(0 as Sequence, { rowsMax: 100, bytesMax: MEBIBYTE });
    expect(kept.map(({ key }) => key).join('')).toBe('abcdf');
    await store.close();
  });

  it('finds long keys whose characters have several bytes', async () => {
    const store = await open();
    const names = [20, 21, 22, 60, 200, 650].flatMap((length) =>
      ['', '-', '--'].map((start) => start + '漢'.repeat(length)),
    );
    for (const name of names) await put(store, name);
    await store.close();
    const again = await open();
    expect(names.filter((name) => again.get(name as RecordKey) === undefined)).toEqual([]);
    await again.close();
  });

  it('finishes scans before it closes', async () => {
    const store = await open({ limits: { ...SMALL, rowsMax: 100 } });
    await Promise.all(Array.from({ length: 2_000 }, (_none, at) => put(store, `k${at}`)));
    await store.close();
    const again = await open();
    const limits = { rowsMax: 5_000, bytesMax: MEBIBYTE };
    const pages = [again.scan('a' as RecordKey, 'z' as RecordKey, limits), again.changes(0 as Sequence, limits)];
    const closed = again.close();
    for (const { rows } of await Promise.all(pages)) expect(rows).toHaveLength(2_000);
    await closed;
  });

  it('fences earlier releases before it closes, or not at all', async () => {
    const store = await open();
    const required = store.requireVersion(12).then(() => 'required');
    await store.close();
    const files = await readdir(path);
    expect(await required).toBe('required');
    expect(await readdir(path)).toEqual(files);
  });

  it('leaves nothing open if it is closed while LevelDB cannot be opened anew', async () => {
    const store = await open({ limits: { ...SMALL, rowsMax: 2 } });
    const written = vi.spyOn(Batch.prototype, 'write').mockRejectedValueOnce(new Error('the disk failed'));
    for (const name of ['a', 'b']) await put(store, name);
    await expect.poll(() => written.mock.settledResults.some(({ type }) => type === 'rejected')).toBe(true);
    const approximateSize = Reflect.get(ClassicLevel.prototype, 'approximateSize') as (...range: unknown[]) => unknown;
    let opened = 0;
    vi.spyOn(ClassicLevel.prototype, 'approximateSize').mockImplementation(async function (
      this: ClassicLevel,
      ...range: unknown[]
    ) {
      await sleep(50);
      if (++opened < 3) throw new Error('the disk failed');
      return Reflect.apply(approximateSize, this, range) as Promise<number>;
    } as never);
    await expect(put(store, 'c')).rejects.toMatchObject({ name: 'StoreFailedError' });
    const reads = [1, 2].map(async () => store.get('absent' as RecordKey));
    const closed = store.close();
    await Promise.allSettled(reads);
    await closed;
    await sleep(200);
    const again = await open();
    expect(again.sequence).toBe(2);
    await again.close();
  });

  it.each([
    [MEBIBYTE, { rowsMax: 100, bytesMax: 2 * MEBIBYTE }],
    [20, { rowsMax: 2, bytesMax: MEBIBYTE }],
  ])('reads no more records of %i bytes than a page of changes needs', async (bytes, limits) => {
    const store = await open();
    for (let at = 0; at < 20; at++) await put(store, `k${at}`, bytes);
    await store.close();
    const again = await open();
    const getMany = vi.spyOn(ClassicLevel.prototype, 'getMany');
    const { rows } = await again.changes(0 as Sequence, limits);
    expect(rows).toHaveLength(2);
    expect(getMany.mock.calls.flatMap(([keys]) => keys).length).toBeLessThan(4);
    await again.close();
  });

  it.each([false, true])(
    'fails a page if LevelDB leaves out rows that it cannot read (reverse: %s)',
    async (isReverse) => {
      // LevelDB writes small files for a small disk.
      disk.free = 512 * MEBIBYTE;
      const store = await open();
      const keys = Array.from({ length: 128 }, (_none, at) => `k${at + 100}` as RecordKey);
      const writes = keys.map((key) => ({ key, record: randomBytes(64 * 1024) }));
      await store.update(keys, () => ({ writes, result: undefined }));
      await store.eraseRemoved?.();
      await store.close();
      const again = await open();
      const rows = join(path, 'leveldb', 'rows');
      const files = (await readdir(rows)).filter((name) => name.endsWith('.ldb')).sort();
      expect(files.length).toBeGreaterThan(6);
      // Each of the first eight files has 16 rows.
      await unlink(join(rows, files[4] as string));
      // The page goes beyond that file, but not to the end.
      const page = again.scan('a' as RecordKey, 'z' as RecordKey, { rowsMax: 80, bytesMax: 64 * MEBIBYTE, isReverse });
      await expect(page).rejects.toMatchObject({ name: 'StoreFailedError' });
      await again.close();
    },
  );

  it('says where it cannot be made, and can be made later', async () => {
    vi.spyOn(Batch.prototype, 'write').mockRejectedValueOnce(new Error('Input/output error'));
    await expect(open()).rejects.toMatchObject({
      problem: 'NOT_WRITABLE',
      message: `failed to create a new store in the directory ${path}; check its permissions and free space (Input/output error)`,
    });
    const store = await open();
    expect(store.isNew).toBe(true);
    await store.close();
  });

  it('is not made anew over a log whose rows are gone', async () => {
    const store = await open();
    await put(store, 'a');
    await store.close();
    await rm(join(path, 'leveldb', 'rows'), { recursive: true });
    for (let attempt = 0; attempt < 2; attempt++)
      await expect(open()).rejects.toMatchObject({
        problem: 'UNREADABLE',
        message: expect.stringContaining('commits'),
      });
  });

  it.each(['CURRENT', /^MANIFEST/, /ldb$/])('fails to open if LevelDB lacks its file %s', async (name) => {
    const store = await open({ limits: { ...SMALL, rowsMax: 2 } });
    for (let at = 0; at < 50; at++) await put(store, `k${at}`);
    await store.eraseRemoved?.();
    await store.close();
    const rows = join(path, 'leveldb', 'rows');
    const file = (await readdir(rows)).find((one) => (typeof name === 'string' ? one === name : name.test(one)));
    await unlink(join(rows, file as string));
    await expect(open()).rejects.toMatchObject({ problem: 'UNREADABLE' });
    await expect(open()).rejects.toMatchObject({ problem: 'UNREADABLE' });
  });

  it.each([0, 512, SMALL.segmentBytes - 1])('fails to open if %i bytes are left of its log', async (left) => {
    const store = await open();
    await put(store, 'a');
    await put(store, 'b');
    await cp(path, join(directory, 'crashed'), { recursive: true });
    await store.close();
    path = join(directory, 'crashed');
    await truncate(join(path, 'leveldb', 'commits-0.log'), left);
    await expect(open()).rejects.toMatchObject({
      problem: 'UNREADABLE',
      message: expect.stringContaining(`commits-0.log has ${left} bytes of the ${SMALL.segmentBytes}`) as string,
    });
  });

  it('is opened with higher and with lower flush limits than it was made with', async () => {
    for (const segmentBytes of [SMALL.segmentBytes / 4, SMALL.segmentBytes * 4, SMALL.segmentBytes]) {
      const store = await open({ limits: { rowsMax: 4, segmentBytes } });
      for (let at = 0; at < 10; at++) await put(store, `${segmentBytes}-${at}`, 3_000);
      await store.close();
    }
    const store = await open();
    expect(store.sequence).toBe(30);
    await store.close();
  });

  it('does not depend on the log of LevelDB, in which corruption goes unnoticed', async () => {
    const store = await open({ limits: { ...SMALL, rowsMax: 100 } });
    for (let at = 0; at < 1_000; at++) await put(store, `k${at}`, 100);
    await store.close();
    const rows = join(path, 'leveldb', 'rows');
    for (const name of await readdir(rows)) if (name.endsWith('.log')) await writeFile(join(rows, name), 'damaged');
    const again = await open();
    expect((await again.changes(0 as Sequence, { rowsMax: 2_000, bytesMax: MEBIBYTE })).rows).toHaveLength(1_000);
    await again.close();
  });

  it('says which file it cannot lock', async () => {
    await (await open()).close();
    await rm(join(path, 'owner.lock'));
    await mkdir(join(path, 'owner.lock'));
    await expect(open()).rejects.toMatchObject({
      name: 'StoreOpenError',
      message: expect.stringContaining('owner.lock') as string,
    });
  });
});
