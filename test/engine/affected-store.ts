import { randomBytes, randomUUID } from 'node:crypto';
import { globSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { NO_SEQUENCE, type RecordKey, type StoreName } from '@meridian/core/base/ids';
import type { EmbeddedStoreOptions } from '@meridian/server/adapters/leveldb/embedded-store';
import { openEmbeddedStore } from '@meridian/server/adapters/leveldb/open-store';
import { inspectTables, type SnapshotBugFaults } from '@meridian/server/adapters/leveldb/repair/inspect-tables';
import { EMPTY_VALUE, FIRST_KEY, KEY_PREFIX, LAST_KEY } from '@meridian/server/adapters/leveldb/stored-form';
import { REPAIRED_METADATA, type Store } from '@meridian/server/ports/store';
import { ClassicLevel } from 'classic-level';
import { expect, vi } from 'vitest';
import { releasedProgram } from '../released/program.ts';
import { systemRandom } from '../support/system-random.ts';
import { BEYOND, FIRST, WHOLE } from './checked-store.ts';

const MEBIBYTE = 1024 * 1024;
/** Version 0 of a key fills a table. Of later versions a table takes four, so it mostly ends between two of one key. */
const FILLING = randomBytes(1_200_000);
const KEYS = Array.from({ length: 8 }, (_, at) => `key:${10 + at}` as RecordKey);

export function optionsFor(path: string): EmbeddedStoreOptions {
  const limits = { rowsMax: 1, segmentBytes: MEBIBYTE };
  return { path, storeName: 'us-1' as StoreName, random: systemRandom, reserveBytes: 0, limits };
}

/** In 0.5.0, `setMetadataEntry` was called `setNote`. */
type ReleasedStore = Store & { readonly setNote: Store['setMetadataEntry'] };

/** Opens a store with the code of release 0.5.0. */
export async function openAsReleased(path: string): Promise<ReleasedStore> {
  const [file] = globSync(join(dirname(await releasedProgram('0.5.0')), 'dist/open-store-*.js'));
  const released = (await import(file as string)) as { openEmbeddedStore: typeof openEmbeddedStore };
  return (await released.openEmbeddedStore(optionsFor(path))) as ReleasedStore;
}

export function write(store: Store, key: RecordKey, version: number | undefined): Promise<void> {
  const record =
    version === undefined
      ? null
      : Buffer.concat([version === 0 ? FILLING : FILLING.subarray(0, FILLING.length / 4), Buffer.of(version)]);
  return store.update([key], () => ({ writes: [{ key, record }], result: undefined }));
}

export type Versions = Record<string, number | undefined>;

export async function lookedUp(store: Store): Promise<Versions> {
  return Object.fromEntries(await Promise.all(KEYS.map(async (key) => [key, (await store.get(key))?.at(-1)])));
}

export async function scanned(store: Store): Promise<Versions> {
  return Object.fromEntries(
    (await store.scan(FIRST, BEYOND, WHOLE)).rows.map(({ key, record }) => [key, record.at(-1)]),
  );
}

export async function streamed(store: Store): Promise<string[]> {
  return (await store.changes(NO_SEQUENCE, WHOLE)).rows.map(({ key }) => key).sort();
}

/**
 * Lets release 0.5.0 write three versions of each key while a slow reader has an iterator open, and returns what it has acknowledged. The third
 * version of some keys is their removal. To get there within a second, LevelDB's tables are made small, and its compactions are asked for.
 */
export async function writeAffectedStore(path: string): Promise<Versions> {
  const open = Reflect.get(ClassicLevel.prototype, 'open') as (options: object) => Promise<void>;
  const opening = vi.spyOn(ClassicLevel.prototype, 'open').mockImplementation(function (this: ClassicLevel, options) {
    return open.call(this, { ...options, maxFileSize: MEBIBYTE });
  });
  const store = await openAsReleased(path);
  const level = opening.mock.contexts.at(-1) as ClassicLevel<string, Buffer>;
  opening.mockRestore();
  const acknowledged: Versions = {};
  const writeAll = async (version: number) => {
    for (const [at, key] of KEYS.entries()) {
      acknowledged[key] = version === 3 && at % 2 === 1 ? undefined : version;
      await write(store, key, acknowledged[key]);
    }
    // Each commit starts a flush, unless one is running.
    while (KEYS.some((key) => level.getSync(KEY_PREFIX.record + key)?.at(-1) !== acknowledged[key]))
      await store.setNote('turn', randomUUID());
  };
  await writeAll(0);
  await level.compactRange(FIRST_KEY, LAST_KEY);
  const reader = level.iterator();
  for (const version of [1, 2, 3]) await writeAll(version);
  do {
    for (const key of [FIRST_KEY, LAST_KEY]) await level.put(key, EMPTY_VALUE);
    await level.compactRange('', '');
  } while (level.getProperty('leveldb.num-files-at-level0') !== '0');
  await reader.close();
  for (const key of ['key:10', 'key:13']) await level.compactRange(KEY_PREFIX.record + key, KEY_PREFIX.record + key);
  await store.close();
  return acknowledged;
}

export const NO_FAULTS = { outdatedRows: 0, returnedRows: 0, strayIndexEntries: 0, endangeredKeys: 0 };

/** Opens the store, checks all ways to read it, and returns what a repair has reported. */
export async function expectRepaired(path: string, expected: Versions): Promise<SnapshotBugFaults | undefined> {
  let faults: SnapshotBugFaults | undefined;
  const store = await openEmbeddedStore({
    ...optionsFor(path),
    onRepaired: (found) => {
      faults = found;
    },
  });
  const keys = Object.keys(expected).filter((key) => expected[key] !== undefined);
  expect([await lookedUp(store), await scanned(store), await streamed(store)]).toEqual([expected, expected, keys]);
  expect((await store.metrics()).records).toBe(keys.length);
  expect(store.metadataEntry(REPAIRED_METADATA)).toBeTruthy();
  await store.close();
  expect((await inspectTables(join(path, 'leveldb', 'rows'))).faults).toEqual(NO_FAULTS);
  return faults;
}
