// @module-tag release/storage

import { randomBytes } from 'node:crypto';
import { cpSync } from 'node:fs';
import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import type { RecordKey, StoreId, StoreName } from '@meridian/core/base/ids';
import type { StreamPosition } from '@meridian/core/replication/change-stream';
import { randomSource } from '@meridian/core/replication/stream-run.testing';
import { afterEach, beforeEach, expect, it, vi } from 'vitest';
import { filesWith } from '../../../../../test/support/files-below.ts';
import type { Store } from '../../ports/store.ts';
import { systemRandom } from '../system/system-random.ts';
import { Batch } from './batch.ts';
import { Compactor } from './compactor.ts';
import { CommitLog } from './log/commit-log.ts';
import { openEmbeddedStore } from './open-store.ts';

/** Texts that no file contains by chance. */
const REMOVED = 'removed-4be1c07f9a35';
const KEPT = 'kept-90d2a6e8f7b1';
const ORIGIN = 'eu-1.0123456789abcdef' as StoreId;
const POSITION = { cursor: 7, applied: 7, isFilled: true } as StreamPosition;

let directory: string;
let path: string;
beforeEach(async () => {
  directory = await mkdtemp(join(tmpdir(), 'meridian-new-files-'));
  path = join(directory, 'store');
});
afterEach(() => rm(directory, { recursive: true, force: true }));

const open = (at = path, onError: (error: unknown) => void = () => undefined) =>
  openEmbeddedStore({
    onError,
    path: at,
    storeName: 'us-1' as StoreName,
    random: systemRandom,
    reserveBytes: 0,
    limits: { rowsMax: 300, segmentBytes: 64 * 1024 },
  });

function write(store: Store, keys: readonly string[], record: (key: string) => Uint8Array | null): Promise<void> {
  const writes = keys.map((key) => ({ key: key as RecordKey, record: record(key) }));
  const positions = new Map([[ORIGIN, POSITION]]);
  return store.update(
    writes.map(({ key }) => key),
    () => ({ writes, positions, result: undefined }),
  );
}

const bytesOf = (key: string) => Buffer.from(`${key} has this value`);
const keysOf = (prefix: string) => Array.from({ length: 1_000 }, (_none, at) => `${prefix}-${at}`);

/** Has 1,000 rows, as many removed ones, a position and a metadata entry. */
async function filledStore(): Promise<Store> {
  const store = await open();
  for (const prefix of [REMOVED, KEPT]) await write(store, keysOf(prefix), bytesOf);
  await write(store, keysOf(REMOVED), bytesOf);
  await write(store, keysOf(REMOVED), () => null);
  await store.setMetadataEntry('name', 'text');
  return store;
}

async function erase(store: Store): Promise<void> {
  await store.eraseRemoved?.();
}

function isOnDisk(text: string): boolean {
  return filesWith(text, path).length > 0;
}

async function expectKept(store: Store): Promise<void> {
  for (const key of keysOf(KEPT)) expect(Buffer.from((await store.get(key as RecordKey)) ?? [])).toEqual(bytesOf(key));
  expect((await store.metrics()).records).toBe(1_000);
  expect((await store.changes(0 as never, { rowsMax: 5_000, bytesMax: 1e9 })).rows).toHaveLength(1_000);
  expect([store.metadataEntry('name'), store.positions.get(ORIGIN)]).toEqual(['text', POSITION]);
}

it('leaves nothing of removed records on the disk, and keeps all else', async () => {
  const store = await filledStore();
  expect(isOnDisk(REMOVED)).toBe(true);
  const { sequence, fileCreationTime, id } = store;
  await erase(store);
  expect(isOnDisk(REMOVED)).toBe(false);
  await expectKept(store);
  expect(store.id).toBe(id);
  await store.close();
  const again = await open();
  await expectKept(again);
  expect([again.id, again.sequence, again.fileCreationTime]).toEqual([id, sequence, fileCreationTime]);
  await again.close();
});

it('serves reads and takes writes and removals meanwhile, also while LevelDB takes them', async () => {
  const store = await filledStore();
  const expected = new Map(keysOf(KEPT).map((key) => [key, bytesOf(key)]));
  let isDone = false;
  let count = 0;
  const eraseRemoved = Reflect.get(Compactor.prototype, 'eraseRemoved') as (this: Compactor) => Promise<void>;
  vi.spyOn(Compactor.prototype, 'eraseRemoved').mockImplementationOnce(async function (this: Compactor) {
    // Enough for two rotations of the log, however fast the disk is.
    const enough = count + 12;
    await expect.poll(() => count).toBeGreaterThan(enough);
    await eraseRemoved.call(this);
  });
  const erased = erase(store).finally(() => {
    isDone = true;
  });
  const random = randomSource(7);
  for (; !isDone; count++) {
    // Some are copied already and some are not; some are new.
    const keys = Array.from({ length: 50 }, () => `${KEPT}-${Math.floor(random() * 1_500)}`);
    const value = random() < 0.3 ? null : Buffer.from(`value ${count}`);
    await write(store, [...new Set(keys)], () => value);
    for (const key of keys) {
      if (value) expected.set(key, value);
      else expected.delete(key);
    }
    const found = await store.get(keys[0] as RecordKey);
    expect(found && Buffer.from(found)).toEqual(value ?? undefined);
  }
  await erased;
  await expectRows(store, expected);
  await store.close();
  const again = await open();
  await expectRows(again, expected);
  await again.close();
});

/** Looks for exactly these, by key and in the order of their changes. */
async function expectRows(store: Store, expected: ReadonlyMap<string, Uint8Array>): Promise<void> {
  const limits = { rowsMax: 5_000, bytesMax: 1e9 };
  const { rows: byKey } = await store.scan('\0' as RecordKey, '\u{10ffff}' as RecordKey, limits);
  const { rows: changed } = await store.changes(0 as never, limits);
  for (const rows of [byKey, changed])
    expect(new Map(rows.map(({ key, record }) => [key, Buffer.from(record).toString()]))).toEqual(
      new Map([...expected].map(([key, record]) => [key, Buffer.from(record).toString()])),
    );
  expect((await store.metrics()).records).toBe(expected.size);
}

it('opens with every acknowledged write after a crash that follows this beside writes', async () => {
  for (let round = 0; round < 6; round++) {
    path = join(directory, `store-${round}`);
    const store = await openEmbeddedStore({ path, storeName: 'us-1' as StoreName, random: systemRandom });
    let isErased = false;
    let count = 0;
    const writing = (async () => {
      for (; !isErased; count++) await write(store, [`${KEPT}-${count}`], bytesOf);
    })();
    await erase(store);
    isErased = true;
    await writing;
    const crashed = join(directory, `crashed-${round}`);
    cpSync(path, crashed, { recursive: true });
    await store.close();
    const again = await open(crashed);
    expect((await again.metrics()).records).toBe(count);
    await again.close();
  }
});

it('leaves nothing of removed records although the disk fails once meanwhile', async () => {
  const failures = [
    () => vi.spyOn(CommitLog.prototype, 'zeroInactiveSegment').mockRejectedValueOnce(new Error('EIO')),
    () => vi.spyOn(Batch.prototype, 'write').mockRejectedValueOnce(new Error('EIO')),
  ];
  for (const failOnce of failures) {
    const store = await filledStore();
    failOnce();
    await erase(store).catch(() => erase(store));
    expect(isOnDisk(REMOVED)).toBe(false);
    await expectKept(store);
    await store.close();
    await rm(path, { recursive: true });
  }
});

it('leaves nothing of records that were removed since the last time, although nothing was written', async () => {
  const store = await open();
  // So many bytes that LevelDB has several files, each of which it records with its first and last key.
  const removed = keysOf(REMOVED).slice(0, 40);
  await write(store, removed, () => randomBytes(1024 * 1024));
  await erase(store);
  await write(store, removed, () => null);
  await erase(store);
  expect(isOnDisk(REMOVED)).toBe(false);
  await store.close();
});

it('leaves nothing of records that were removed while LevelDB lagged behind', async () => {
  const store = await open();
  const removed = keysOf(REMOVED).slice(0, 250);
  await write(store, removed, bytesOf);
  const commits = vi.spyOn(Batch.prototype, 'write').mockRejectedValue(new Error('EIO'));
  // The log rotates, and the flush to LevelDB fails.
  await write(store, keysOf(KEPT).slice(0, 100), bytesOf);
  await expect.poll(() => commits.mock.calls.length).toBeGreaterThan(0);
  await sleep(20);
  commits.mockRestore();
  await write(store, removed, () => null);
  await erase(store);
  expect(isOnDisk(REMOVED)).toBe(false);
  await store.close();
});

it('reports nothing as failed where the store is closed meanwhile', async () => {
  const errors: unknown[] = [];
  const store = await open(path, (error) => errors.push(error));
  await write(store, keysOf(KEPT), bytesOf);
  const erased = erase(store).catch(() => undefined);
  await store.close();
  await erased;
  expect(errors).toEqual([]);
});
