// @module-tag ci

import { cp, mkdtemp, open as openFile, readdir, readFile, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { RecordKey, Sequence, StoreName } from '@meridian/core/base/ids';
import { PROTOCOL_VERSION_MIN } from '@meridian/core/protocol/protocol';
import { ClassicLevel } from 'classic-level';
import { afterAll, afterEach, beforeAll, describe, expect, it } from 'vitest';
import { parseSalvage, SALVAGE_METADATA, type Store, type StoredRow, StoreFailedError } from '../../../ports/store.ts';
import { systemRandom } from '../../system/system-random.ts';
import { openEmbeddedStore } from '../open-store.ts';
import { readIndex, type TableBlock } from '../sstable/table-file.ts';
import { FIRST_KEY, LAST_KEY } from '../stored-form.ts';

const KEYS = Array.from({ length: 400 }, (_none, at) => `account-\u00e4${1_000 + at}` as RecordKey);
const ALL = { rowsMax: 10_000, bytesMax: 1 << 24 };
const [FROM, TO] = ['a', 'z'] as [RecordKey, RecordKey];
/** Without the scrubber, only a read can find the corruption. */
const NO_SCRUBBER = { startBytes: 0, againAfterMs: Number.POSITIVE_INFINITY, listEveryMs: 3_600_000 };

let directory: string;
const opened: Store[] = [];

const rowsIn = (path: string, name = '') => join(path, 'leveldb', 'rows', name);
const textOf = (record: Uint8Array | undefined) => record && Buffer.from(record).toString();
const credit = (key: string) => `a credit of 1739582 for ${key}, `.repeat(4);
/** The newer table replaces or removes each row of the older one, so a read that overlooks an entry finds an old value. */
const latest = (key: RecordKey) => (KEYS.indexOf(key) % 5 === 0 ? undefined : credit(key));
const LIVE = KEYS.filter(latest).map((key) => [key, latest(key)]);

async function open(path: string, hasOtherStores = true): Promise<Store> {
  const limits = { rowsMax: 10_000, segmentBytes: 128 * 1024 };
  const options = { path, storeName: 'us-1' as StoreName, random: systemRandom, reserveBytes: 0, limits };
  const store = await openEmbeddedStore({ ...options, hasOtherStores, monitorLimits: NO_SCRUBBER });
  opened.push(store);
  return store;
}

function write(store: Store, text: (key: RecordKey) => string | undefined): Promise<void> {
  const writes = KEYS.map((key) => ({ key, record: text(key) === undefined ? null : Buffer.from(text(key) ?? '') }));
  return store.update(KEYS, () => ({ writes, result: undefined }));
}

async function copyOf(version: number): Promise<string> {
  const path = await mkdtemp(join(directory, 'store-'));
  await cp(join(directory, String(version)), path, { recursive: true });
  return path;
}

interface Table {
  readonly name: string;
  readonly bytes: Buffer;
  /** A block from the middle of the records. */
  readonly block: TableBlock;
}

async function tableWithCredits(path: string): Promise<Table> {
  for (const name of (await readdir(rowsIn(path))).filter((one) => one.endsWith('.ldb'))) {
    const bytes = await readFile(rowsIn(path, name));
    if (!bytes.includes('1739582')) continue;
    const file = await openFile(rowsIn(path, name));
    const blocks = (await readIndex(file, bytes.length))?.blocks ?? [];
    await file.close();
    return { name, bytes, block: blocks.at(-3) as TableBlock };
  }
  throw new Error('no table has the credits');
}

const changeValue = ({ bytes, block }: Table) => bytes.write('9', bytes.indexOf('1739582', block.at));
const DAMAGES: Readonly<Record<string, (table: Table) => unknown>> = {
  'a digit of a value': changeValue,
  'a letter of a key': ({ bytes, block }) => bytes.write('A', bytes.indexOf('account', block.at)),
  'a block of zeros': ({ bytes, block }) => bytes.fill(0, block.at, block.at + block.bytes + 5),
};

async function damage(path: string, how: (table: Table) => unknown): Promise<string> {
  const table = await tableWithCredits(path);
  how(table);
  await writeFile(rowsIn(path, table.name), table.bytes, { flag: 'r+' });
  return table.name;
}

function expectRows(rows: readonly StoredRow[], expected = LIVE): void {
  expect(rows.map(({ key, record }) => [key, textOf(record)])).toEqual(expected);
}

/** Each way reads all keys, and checks every result that it gets. */
const WAYS: Readonly<Record<string, (store: Store) => Promise<void>>> = {
  'single reads': async (store) => {
    for (const key of KEYS) expect(textOf(await store.get(key))).toBe(latest(key));
  },
  'the reads of an update': async (store) => {
    const seen = await store.update(KEYS, (view) => ({ writes: [], result: KEYS.map((_key, at) => view.record(at)) }));
    expect(seen.map(textOf)).toEqual(KEYS.map(latest));
  },
  'a scan': async (store) => expectRows((await store.scan(FROM, TO, ALL)).rows),
  'a scan in reverse': async (store) =>
    expectRows((await store.scan(FROM, TO, { ...ALL, isReverse: true })).rows, LIVE.toReversed()),
  'short scans': async (store) => {
    for (let at = 0; at < LIVE.length; at += 7)
      expectRows(
        (await store.scan(LIVE[at]?.[0] as RecordKey, TO, { ...ALL, rowsMax: 7 })).rows,
        LIVE.slice(at, at + 7),
      );
  },
  changes: async (store) => expectRows((await store.changes(0 as Sequence, ALL)).rows),
};

/** A store that requires no version has rows without checksums, as releases before 0.5.0 wrote them. */
const VERSIONS = [0, PROTOCOL_VERSION_MIN];

beforeAll(async () => {
  directory = await mkdtemp(join(tmpdir(), 'meridian-verified-'));
  for (const version of VERSIONS) {
    for (const text of [() => 'an old value', latest]) {
      const store = await open(join(directory, String(version)));
      if (version > 0) await store.requireVersion(version);
      await write(store, text);
      await store.close();
    }
    // LevelDB merges the small tables of the openings now, and not during a test.
    for (let round = 0; round < 2; round++) await (await open(join(directory, String(version)))).close();
  }
});
afterEach(async () => {
  for (const store of opened.splice(0)) await store.close();
});
afterAll(() => rm(directory, { recursive: true }));

describe.each(VERSIONS)('a store that requires protocol %i', (version) => {
  it('gives the same rows in every way while it is intact', async () => {
    const store = await open(await copyOf(version));
    for (const read of Object.values(WAYS)) await read(store);
  });

  const cases = Object.keys(DAMAGES).flatMap((what) => Object.keys(WAYS).map((way) => [what, way] as const));
  it.each(cases)('stops before %s reaches %s', async (what, way) => {
    const path = await copyOf(version);
    const store = await open(path);
    await damage(path, DAMAGES[what] as (table: Table) => unknown);
    await expect(WAYS[way]?.(store)).rejects.toBeInstanceOf(StoreFailedError);
    expect(store.corruptFiles).toBeDefined();
  });

  it('names the corrupt table, and has the lost keys refilled', async () => {
    const path = await copyOf(version);
    const store = await open(path);
    const name = await damage(path, changeValue);
    await expect(WAYS['single reads']?.(store)).rejects.toThrow('files of the store are damaged');
    expect(store.corruptFiles).toEqual([name]);
    await store.close();
    const salvage = parseSalvage((await open(path)).metadataEntry(SALVAGE_METADATA));
    expect([salvage?.files, salvage?.lost.length]).toEqual([[name], 1]);
  });
});

it('finds a wrong row in a table with valid checksums, as a compaction just before a crash leaves it', {
  tags: 'ci',
}, async () => {
  const path = await copyOf(PROTOCOL_VERSION_MIN);
  await damage(path, changeValue);
  const level = new ClassicLevel(rowsIn(path));
  await level.batch([FIRST_KEY, LAST_KEY].map((key) => ({ type: 'put', key, value: '' })));
  await level.compactRange(FIRST_KEY, LAST_KEY);
  await level.close();
  for (const read of Object.values(WAYS)) {
    const copy = await mkdtemp(join(directory, 'store-'));
    await cp(path, copy, { recursive: true });
    await expect(read(await open(copy))).rejects.toBeInstanceOf(StoreFailedError);
  }

  const store = await open(path);
  await expect(WAYS['a scan']?.(store)).rejects.toBeInstanceOf(StoreFailedError);
  await store.close();
  const salvaged = await open(path);
  const { rows } = await salvaged.scan(FROM, TO, ALL);
  expect(rows.filter(({ key, record }) => textOf(record) !== latest(key))).toEqual([]);
  expect(rows.length).toBeGreaterThan(200);
  const lost = parseSalvage(salvaged.metadataEntry(SALVAGE_METADATA))?.lost;
  expect(lost?.map(({ from, to }) => from <= FROM && to > TO)).toEqual([true]);
});
