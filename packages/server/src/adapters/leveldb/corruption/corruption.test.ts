// @module-tag ci

import { existsSync } from 'node:fs';
import { cp, mkdtemp, open as openFile, readdir, readFile, rename, rm, truncate, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { compareKeys, type RecordKey, type Sequence, type StoreId, type StoreName } from '@meridian/core/base/ids';
import { PROTOCOL_VERSION, PROTOCOL_VERSION_MIN } from '@meridian/core/protocol/protocol';
import { ClassicLevel } from 'classic-level';
import { afterAll, afterEach, beforeAll, beforeEach, describe, expect, it, vi } from 'vitest';
import { PROTOCOL_METADATA, parseSalvage, SALVAGE_METADATA, type Salvage, type Store } from '../../../ports/store.ts';
import { systemRandom } from '../../system/system-random.ts';
import { Database } from '../database.ts';
import type { EmbeddedStoreOptions } from '../embedded-store.ts';
import { openEmbeddedStore } from '../open-store.ts';
import { readIndex, type TableBlock } from '../sstable/table-file.ts';
import { HEAD_KEY, type StoredHead } from '../stored-form.ts';

const KEYS = Array.from({ length: 600 }, (_none, at) => `cart-\u00e4${1_000 + at}` as RecordKey);
const ALL = { rowsMax: 10_000, bytesMax: 1 << 24 };
const NEVER = { startBytes: 0, againAfterMs: Number.POSITIVE_INFINITY };
const SOON = { againAfterMs: 0, listEveryMs: 1 };
const FAILED = { name: 'StoreFailedError' };

let directory: string;
let path: string;
let formerId: StoreId;
const opened: Store[] = [];

const inRows = (name = '') => join(path, 'leveldb', 'rows', name);
const textOf = (key: string) => `the value of ${key}, `.repeat(5);

async function open(more: Partial<EmbeddedStoreOptions> = {}): Promise<Store> {
  const limits = { rowsMax: 10_000, segmentBytes: 128 * 1024 };
  const options = { path, storeName: 'us-1' as StoreName, random: systemRandom, reserveBytes: 0, limits };
  const store = await openEmbeddedStore({ ...options, ...more });
  opened.push(store);
  return store;
}

function write(store: Store, keys: readonly RecordKey[], text: (key: string) => string | null): Promise<void> {
  const writes = keys.map((key) => ({ key, record: text(key) === null ? null : Buffer.from(text(key) as string) }));
  return store.update(keys, () => ({ writes, result: undefined }));
}

/** The name of the largest file that fits. */
async function fileLike(pattern: RegExp): Promise<string> {
  const names = (await readdir(inRows())).filter((name) => pattern.test(name));
  const sized = await Promise.all(names.map(async (name) => [name, (await readFile(inRows(name))).length] as const));
  return sized.sort((one, other) => other[1] - one[1])[0]?.[0] as string;
}

/** Changes a file in place, as a disk would. */
async function change(file: string, how: (bytes: Buffer) => unknown): Promise<void> {
  const bytes = await readFile(file);
  how(bytes);
  await writeFile(file, bytes, { flag: 'r+' });
}

const flip = (at: number) => (bytes: Buffer) => {
  const place = at < 0 ? bytes.length + at : at;
  bytes.writeUInt8(bytes.readUInt8(place) ^ 4, place);
};

async function blocksOf(table: string): Promise<readonly TableBlock[]> {
  const file = await openFile(inRows(table));
  const index = await readIndex(file, (await file.stat()).size);
  await file.close();
  return index?.blocks ?? [];
}

/** LevelDB takes a block of zeros for an empty one. `kind`: the first character of the keys in the block. */
async function zeroBlock(table: string, kind: 'r' | 'i' = 'r'): Promise<void> {
  const blocks = (await blocksOf(table)).filter(({ first, last }) => first[0] === kind && last[0] === kind);
  const { at, bytes } = blocks[blocks.length >> 1] as TableBlock;
  await change(inRows(table), (all) => all.fill(0, at, at + bytes + 5));
}

async function filesIn(top: string): Promise<ReadonlyMap<string, string>> {
  const entries = (await readdir(top, { recursive: true, withFileTypes: true })).filter((entry) => entry.isFile());
  const files = entries.map(({ parentPath, name }) => join(parentPath, name));
  return new Map(await Promise.all(files.map(async (file) => [file, await readFile(file, 'base64')] as const)));
}

/** Opens the store as one of several. Each key must have its correct value, or be recorded as lost. Returns the keys that are missing. */
async function expectSalvaged(text: (key: string) => string | null = textOf) {
  const store = await open({ hasOtherStores: true });
  const salvage = parseSalvage(store.metadataEntry(SALVAGE_METADATA)) as Salvage;
  expect([store.id === formerId, store.positions.size, salvage.stage]).toEqual([false, 0, 'salvaged']);
  const { rows } = await store.changes(0 as Sequence, ALL);
  expect((await store.metrics()).records).toBe(rows.length);
  const found = new Map(rows.map(({ key, record }) => [key, Buffer.from(record).toString()]));
  const isLost = (key: RecordKey) =>
    salvage.lost.some(({ from, to }) => compareKeys(from, key) <= 0 && compareKeys(key, to) < 0);
  for (const [key, value] of found) expect(value).toBe(text(key));
  const missing = KEYS.filter((key) => !found.has(key) && text(key) !== null);
  expect(missing.filter((key) => !isLost(key))).toEqual([]);
  return { store, missing, lost: KEYS.filter(isLost), files: salvage.files };
}

async function storedFormat(): Promise<number | undefined> {
  const level = new ClassicLevel<string, StoredHead>(inRows(), { valueEncoding: 'json' });
  const head = await level.get(HEAD_KEY);
  await level.close();
  return head?.format;
}

beforeAll(async () => {
  directory = await mkdtemp(join(tmpdir(), 'meridian-damage-'));
  path = join(directory, 'whole');
  const store = await open();
  formerId = store.id;
  await write(store, KEYS, textOf);
  const position = { cursor: 7 as Sequence, applied: 7 as Sequence, isFilled: true };
  const positions = new Map([['eu-1.a' as StoreId, position]]);
  await store.update([], () => ({
    writes: [],
    positions,
    metadataEntries: new Map([['kept', 'yes']]),
    result: undefined,
  }));
  await store.close();
});
beforeEach(async () => {
  path = await mkdtemp(join(directory, 'store-'));
  await cp(join(directory, 'whole'), path, { recursive: true });
});
afterEach(async () => {
  vi.restoreAllMocks();
  for (const store of opened.splice(0)) await store.close();
});
afterAll(() => rm(directory, { recursive: true }));

const TABLE = /\.ldb$/;
const endOfBlocks = async (table: string) => {
  const { at, bytes } = (await blocksOf(table)).at(-1) as TableBlock;
  return at + bytes + 5;
};

describe('a store that was corrupted while it was closed', () => {
  const cases: readonly (readonly [string, RegExp, (name: string) => Promise<void>, 'none' | 'some' | 'all'])[] = [
    ['a block of zeros', TABLE, zeroBlock, 'some'],
    ['a bit of a record', TABLE, async (name) => change(inRows(name), flip((await endOfBlocks(name)) - 2_000)), 'some'],
    ['a block of the index by sequence', TABLE, (name) => zeroBlock(name, 'i'), 'none'],
    ['a bit of a filter', TABLE, async (name) => change(inRows(name), flip((await endOfBlocks(name)) + 9)), 'none'],
    ['a bit of the index of a table', TABLE, (name) => change(inRows(name), flip(-60)), 'all'],
    [
      'a footer',
      TABLE,
      (name) => change(inRows(name), (bytes) => bytes.fill(0xff, bytes.length - 48, bytes.length - 8)),
      'all',
    ],
    ['a truncated table', TABLE, (name) => truncate(inRows(name), 4_096), 'all'],
    ['a missing table', TABLE, (name) => rm(inRows(name)), 'all'],
    ['a bit of the manifest', /^MANIFEST/, (name) => change(inRows(name), flip(12)), 'none'],
    ['a bit in the last change of the manifest', /^MANIFEST/, (name) => change(inRows(name), flip(-3)), 'none'],
    ['a missing manifest', /^MANIFEST/, (name) => rm(inRows(name)), 'none'],
    ['a bit of CURRENT', /^CURRENT$/, (name) => change(inRows(name), flip(2)), 'none'],
  ];

  it.each(cases)('names the file and changes nothing, or is salvaged: %s', async (_what, pattern, damage, loss) => {
    const name = await fileLike(pattern);
    await damage(name);
    // Without the log, which still has the latest commits.
    for (const log of ['commits-0.log', 'commits-1.log'])
      await change(join(path, 'leveldb', log), (all) => all.fill(0));
    const before = await filesIn(join(path, 'leveldb'));
    await expect(open()).rejects.toMatchObject({ problem: 'UNREADABLE', message: expect.stringContaining(name) });
    expect(await filesIn(join(path, 'leveldb'))).toEqual(before);
    const { store, missing, lost, files } = await expectSalvaged();
    expect(files).toEqual([name]);
    const share = (keys: readonly string[]) => (keys.length === 0 ? 'none' : keys.length < 100 ? 'some' : 'all');
    expect([share(missing), share(lost)]).toEqual([loss, loss]);
    expect(store.metadataEntry('kept')).toBe(loss === 'all' ? undefined : 'yes');
    const kept = await readFile(join(path, 'leveldb-damaged', 'rows', name), 'base64').catch(() => undefined);
    expect(kept).toBe(before.get(inRows(name)));
    expect(await store.olderCopies?.()).toEqual(['leveldb-damaged']);
  });

  it('keeps later writes and removals, from the log', async () => {
    const later = new Map<string, string | null>();
    const writeLater = (store: Store, step: number, text: string | null) => {
      const keys = KEYS.filter((_key, at) => at % step === 0);
      for (const key of keys) later.set(key, text);
      return write(store, keys, () => text);
    };
    const crashed = await open();
    await writeLater(crashed, 3, 'in the log');
    await writeLater(crashed, 11, null);
    await cp(path, `${path}-crashed`, { recursive: true });
    path += '-crashed';
    await zeroBlock(await fileLike(TABLE));
    const { store, missing } = await expectSalvaged((key) => (later.has(key) ? (later.get(key) ?? null) : textOf(key)));
    expect(missing.length).toBeGreaterThan(0);
    expect(missing.filter((key) => later.has(key))).toEqual([]);
    expect(store.sequence).toBe(crashed.sequence);
  });

  it('keeps the commits around a corrupt one, and records that any key may be lost', async () => {
    const store = await open();
    for (const key of KEYS.slice(0, 3)) await write(store, [key], () => 'later');
    await cp(path, `${path}-crashed`, { recursive: true });
    path += '-crashed';
    await change(join(path, 'leveldb', 'commits-0.log'), flip(512 + 40));
    await expect(open()).rejects.toMatchObject({ message: expect.stringContaining('commits-0.log') });
    const { lost, files } = await expectSalvaged((key) => (key === KEYS[0] || key === KEYS[2] ? 'later' : textOf(key)));
    expect([lost.length, files]).toEqual([KEYS.length, ['commits-0.log']]);
  });

  it('loses nothing if a batch in the log of LevelDB is corrupt, and the state behind it is whole', {
    tags: 'ci',
  }, async () => {
    const store = await open({ limits: { rowsMax: 10_000, segmentBytes: 1 << 20 } });
    const keys = Array.from({ length: 4_600 }, (_none, at) => `later-${at}` as RecordKey);
    await write(store, keys, textOf);
    // The process ends before LevelDB has written a table.
    const copied = `${path}-crashed`;
    vi.spyOn(Database.prototype, 'flushToTables').mockImplementationOnce(() => cp(path, copied, { recursive: true }));
    await store.close();
    vi.restoreAllMocks();
    path = copied;
    await change(inRows(await fileLike(/\.log$/)), flip(1_000));
    expect((await (await open()).changes(0 as Sequence, ALL)).rows).toHaveLength(KEYS.length + keys.length);
  });

  it('goes on alone, with all old files kept, once the operator accepts the loss', async () => {
    await zeroBlock(await fileLike(TABLE));
    const before = await readdir(inRows());
    await writeFile(join(path, 'accept-loss'), '');
    const store = await open();
    expect(parseSalvage(store.metadataEntry(SALVAGE_METADATA))?.lost).toEqual([]);
    expect((await store.metrics()).records).toBeGreaterThan(500);
    expect(await readdir(join(path, 'leveldb-damaged', 'rows'))).toEqual(before);
    expect(existsSync(join(path, 'accept-loss'))).toBe(false);
  });

  it('remembers its former ids through two salvages', async () => {
    await zeroBlock(await fileLike(TABLE));
    const { store } = await expectSalvaged();
    await store.close();
    await change(inRows('CURRENT'), flip(2));
    const again = await open({ hasOtherStores: true });
    expect(parseSalvage(again.metadataEntry(SALVAGE_METADATA))?.formerIds).toEqual([formerId, store.id]);
  });

  it.each([
    { needed: PROTOCOL_VERSION_MIN, hasOtherStores: false, format: 12 },
    { needed: PROTOCOL_VERSION, hasOtherStores: true, format: 13 },
    { needed: undefined, hasOtherStores: true, format: 7 },
    { needed: undefined, hasOtherStores: false, format: 13 },
  ])('gets a format although its head is lost: %o', async ({ needed, hasOtherStores, format }) => {
    const store = await open();
    if (needed) await store.setMetadataEntry(PROTOCOL_METADATA, JSON.stringify({ needed }));
    await store.close();
    for (const name of await readdir(inRows())) if (TABLE.test(name)) await rm(inRows(name));
    await writeFile(join(path, 'accept-loss'), '');
    await (await open({ hasOtherStores })).close();
    expect(await storedFormat()).toBe(format);
  });

  it('is not salvaged for another store, nor on a disk without room', async () => {
    const table = await fileLike(TABLE);
    await zeroBlock(table);
    const before = await filesIn(path);
    const other = open({ hasOtherStores: true, storeName: 'eu-1' as StoreName });
    await expect(other).rejects.toMatchObject({ problem: 'OTHER_STORE' });
    const full = open({ hasOtherStores: true, reserveBytes: Number.MAX_SAFE_INTEGER });
    await expect(full).rejects.toMatchObject({ problem: 'NO_SPACE', message: expect.stringContaining(table) });
    expect(await filesIn(path)).toEqual(before);
  });

  it('finishes a salvage that was cut off between its two renames', async () => {
    await zeroBlock(await fileLike(TABLE));
    const { store } = await expectSalvaged();
    await store.close();
    await rename(join(path, 'leveldb'), join(path, 'leveldb-salvaged'));
    expect((await open()).id).toBe(store.id);
  });
});

describe('a store that is corrupted while it is open', () => {
  it.each([
    ['a block of zeros', zeroBlock],
    ['a missing table', (name: string) => rm(inRows(name))],
  ])('finds %s by itself, and then returns nothing', async (_what, damage) => {
    const store = await open({ monitorLimits: SOON });
    await write(store, ['late' as RecordKey], textOf);
    const table = await fileLike(TABLE);
    await damage(table);
    await expect.poll(() => store.corruptFiles).toEqual([table]);
    for (const key of ['late', KEYS[0]] as RecordKey[]) await expect(store.get(key)).rejects.toMatchObject(FAILED);
    await expect(store.scan('a' as RecordKey, 'z' as RecordKey, ALL)).rejects.toMatchObject(FAILED);
    await expect(store.changes(0 as Sequence, ALL)).rejects.toMatchObject(FAILED);
    await expect(write(store, KEYS.slice(0, 1), textOf)).rejects.toMatchObject(FAILED);
    await store.close();
    expect(await (await expectSalvaged()).store.get('late' as RecordKey)).toBeDefined();
  });

  it('stops as soon as LevelDB reports corruption, and finds the file', async () => {
    const store = await open({ monitorLimits: NEVER });
    const table = await fileLike(TABLE);
    const end = await endOfBlocks(table);
    await change(inRows(table), (bytes) => bytes.fill(0xff, end - 5, end - 4));
    await expect(store.get(KEYS.at(-1) as RecordKey)).rejects.toMatchObject(FAILED);
    await expect(store.get(KEYS[0] as RecordKey)).rejects.toMatchObject(FAILED);
    await expect.poll(() => store.corruptFiles).toEqual([table]);
  });

  it.each(['i', 'r'] as const)('leaves no rows out of its changes (a block of keys with %s)', async (kind) => {
    const store = await open({ monitorLimits: NEVER });
    await zeroBlock(await fileLike(TABLE), kind);
    await expect(store.changes(0 as Sequence, ALL)).rejects.toMatchObject(FAILED);
    expect(store.corruptFiles).toBeDefined();
  });

  it('notices a wrong value that a compaction has copied to a new table, and does not salvage it', async () => {
    const store = await open({ monitorLimits: NEVER });
    const table = await fileLike(TABLE);
    await change(inRows(table), (bytes) => flip(bytes.indexOf('the value', bytes.length >> 1))(bytes));
    await store.eraseRemoved?.().catch(() => undefined);
    expect([existsSync(inRows(table)), store.corruptFiles]).toEqual([false, [table]]);
    await store.close();
    await expect(open()).rejects.toMatchObject({ message: expect.stringContaining(table) });
    const { missing } = await expectSalvaged();
    expect(missing.length).toBeGreaterThan(0);
    expect(missing.length).toBeLessThan(100);
  });

  it('does not mistake a compaction for corruption', async () => {
    const errors: unknown[] = [];
    const store = await open({ monitorLimits: SOON, onError: (error) => errors.push(error) });
    for (let round = 0; round < 3; round++) {
      await write(store, KEYS, () => `round ${round}`);
      await Promise.all([store.eraseRemoved?.(), store.get(KEYS[0] as RecordKey), store.changes(0 as Sequence, ALL)]);
    }
    expect([store.corruptFiles, errors]).toEqual([undefined, []]);
  });
});

it.each([
  [PROTOCOL_VERSION_MIN, 12],
  [PROTOCOL_VERSION, 13],
])('a store that needs version %i keeps format %i through later writes and a salvage', async (version, format) => {
  const store = await open();
  await Promise.all([store.requireVersion(version), write(store, KEYS, textOf)]);
  await store.close();
  // A compaction that ends while the store closes leaves its old tables behind, so the largest one may be unused.
  for (const name of await readdir(inRows()))
    if (TABLE.test(name) && (await blocksOf(name)).length > 4) await zeroBlock(name);
  const salvaged = await expectSalvaged();
  await write(salvaged.store, KEYS, textOf);
  await salvaged.store.close();
  expect(await storedFormat()).toBe(format);
});

it('a corruption report that cannot be read still keeps a store closed', async () => {
  await writeFile(join(path, 'leveldb', 'damage.json'), '[{"name":');
  await expect(open()).rejects.toThrow('damaged or missing: damage.json');
});
