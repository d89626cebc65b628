import { appendFile, mkdtemp, readFile, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { RecordKey, Sequence } from '@meridian/core/base/ids';
import { afterEach, beforeEach, expect, it } from 'vitest';
import { Database } from './database.ts';
import { readManifest, truncateLevelDbLogs } from './manifest.ts';

const LIMITS = { cacheBytes: 1024 * 1024, bufferBytes: 1024 * 1024, fileBytes: 1024 * 1024 };
const KEY = 'key' as RecordKey;

let path: string;
/** LevelDB's list of its files. */
let list: string;
/** The first change in it. */
let change: Buffer;

beforeEach(async () => {
  path = await mkdtemp(join(tmpdir(), 'meridian-file-list-'));
  const database = await Database.open(path, LIMITS, true);
  const batch = database.batch();
  const record = Buffer.from('value');
  batch.applyRow({
    key: KEY,
    sequence: 1 as Sequence,
    record,
    replacedSequence: 0 as Sequence,
    replacedRowDeadFromMs: undefined,
  });
  await batch.write();
  await database.flushToTables();
  await database.close();
  list = join(path, (await readFile(join(path, 'CURRENT'), 'utf8')).trim());
  const bytes = await readFile(list);
  change = bytes.subarray(0, 7 + bytes.readUInt16LE(4));
});
afterEach(() => rm(path, { recursive: true }));

it.each([
  ['beginning', 0, 3],
  ['middle', 10, 20],
  ['end', 20, undefined],
])(
  'opens a database after a power loss has torn off the %s of the last change of its files',
  async (_what, from, to) => {
    await appendFile(list, Buffer.from(change).fill(0, from, to));
    const database = await Database.open(path, LIMITS, false);
    expect(Buffer.from(database.read(KEY)?.record ?? []).toString()).toBe('value');
    await database.close();
  },
);

it('rejects a database with a corrupt change before others', async () => {
  const bytes = await readFile(list);
  await writeFile(list, Buffer.from(bytes).fill(0, 10, 20));
  await expect(Database.open(path, LIMITS, false)).rejects.toThrow('checksum mismatch');
  expect((await readFile(list)).length).toBe(bytes.length);
});

it('opens a database whose manifest goes on behind a failed write, if no file was deleted since', async () => {
  await appendFile(list, Buffer.concat([change.subarray(0, 12), change]));
  expect((await readManifest(path)).tables.size).toBe(1);
  const database = await Database.open(path, LIMITS, false);
  expect(database.read(KEY)).toBeDefined();
  await database.close();
});

it('does not cut off a corrupt flush, whose log is gone', async () => {
  const bytes = await readFile(list);
  await writeFile(list, Buffer.concat([bytes.fill(0xff, bytes.length - 3), change]));
  await expect(readManifest(path)).rejects.toThrow('is damaged or missing');
  await expect(Database.open(path, LIMITS, false)).rejects.toThrow('checksum mismatch');
});

it('leaves LevelDB only one log to replay, so that it cannot skip one and apply the next', async () => {
  const logs = ['000100.log', '000101.log'].map((name) => join(path, name));
  for (const log of logs) await writeFile(log, change);
  await truncateLevelDbLogs(path, { ...(await readManifest(path)), logNumber: 100 });
  expect(await Promise.all(logs.map((log) => readFile(log)))).toEqual([change, Buffer.alloc(0)]);
});
