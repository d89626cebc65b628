import { join } from 'node:path';
import { NO_SEQUENCE, type RecordKey, type StoreName } from '@meridian/core/base/ids';
import type { EmbeddedStoreOptions } from '@meridian/server/adapters/leveldb/embedded-store';
import { openEmbeddedStore } from '@meridian/server/adapters/leveldb/open-store';
import { inspectTables, type SnapshotBugFaults } from '@meridian/server/adapters/leveldb/repair/inspect-tables';
import { REPAIRED_METADATA, type Store } from '@meridian/server/ports/store';
import { expect } from 'vitest';
import { unpack } from '../released/stores.ts';
import { systemRandom } from '../support/system-random.ts';
import { BEYOND, FIRST, WHOLE } from './checked-store.ts';

const MEBIBYTE = 1024 * 1024;
const KEYS = Array.from({ length: 8 }, (_, at) => `key:${10 + at}` as RecordKey);

export function optionsFor(path: string): EmbeddedStoreOptions {
  const limits = { rowsMax: 1, segmentBytes: MEBIBYTE };
  return { path, storeName: 'us-1' as StoreName, random: systemRandom, reserveBytes: 0, limits };
}

export type Versions = Record<string, number | undefined>;

async function lookedUp(store: Store): Promise<Versions> {
  return Object.fromEntries(await Promise.all(KEYS.map(async (key) => [key, (await store.get(key))?.at(-1)])));
}

export async function scanned(store: Store): Promise<Versions> {
  return Object.fromEntries(
    (await store.scan(FIRST, BEYOND, WHOLE)).rows.map(({ key, record }) => [key, record.at(-1)]),
  );
}

async function streamed(store: Store): Promise<string[]> {
  return (await store.changes(NO_SEQUENCE, WHOLE)).rows.map(({ key }) => key).sort();
}

/** The last byte of a record is its version. The third version of every second key was its removal. */
export const ACKNOWLEDGED: Versions = Object.fromEntries(KEYS.map((key, at) => [key, at % 2 === 1 ? undefined : 3]));

/**
 * Unpacks stores in which release 0.5.0 wrote three versions of each key while a slow reader had an iterator open. In
 * `affected`, it then read version 1 of `key:11` and `key:14`. The others are copies that it went on with: in `rewritten`
 * it wrote version 4 of both keys, in `removed` it removed them, and `stopped` it closed as corrupt.
 */
export function unpackAffectedStores(directory: string): void {
  unpack('0.5.0', 'affected-stores.tar.zst', directory);
}

const NO_FAULTS = { outdatedRows: 0, returnedRows: 0, strayIndexEntries: 0, endangeredKeys: 0 };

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
