import { appendFile, mkdtemp, readFile, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { RecordKey, Sequence } from '@meridian/core/base/ids';
import { afterEach, beforeEach, expect, it } from 'vitest';
import { Database } from './database.ts';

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
  batch.change({ key: KEY, sequence: 1 as Sequence, record, replaces: 0 as Sequence, replacesDeadFromMs: undefined });
  await batch.write();
  await database.settle();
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

it('refuses a database with a damaged change before others', async () => {
  const bytes = await readFile(list);
  await writeFile(list, Buffer.from(bytes).fill(0, 10, 20));
  await expect(Database.open(path, LIMITS, false)).rejects.toThrow('checksum mismatch');
  expect((await readFile(list)).length).toBe(bytes.length);
});
