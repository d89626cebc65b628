import type { RecordKey, Sequence } from '@meridian/core/base/ids';
import { afterEach, expect, it, onTestFinished, vi } from 'vitest';
import { temporaryDirectory } from '../temporary-directory.testing.ts';
import { Database } from './database.ts';
import { encodeKeyNumber, KEY_PREFIX } from './stored-form.ts';
import { VerifiedTables } from './verified/verified-tables.ts';

afterEach(() => vi.restoreAllMocks());

const LIMITS = { cacheBytes: 1 << 20, bufferBytes: 1 << 20, fileBytes: 1 << 20 };
const KEYS = Array.from({ length: 600 }, (_none, at) => `a key \u4e16 ${at}` as RecordKey);
const [LATE, ABSENT] = ['late', 'absent'] as [RecordKey, RecordKey];

async function write(database: Database, keys: readonly RecordKey[], firstSequence: number): Promise<void> {
  const batch = database.batch();
  const row = { record: Uint8Array.of(1), replacedSequence: 0 as Sequence, replacedRowDeadFromMs: undefined };
  for (const [at, key] of keys.entries()) batch.applyRow({ ...row, key, sequence: (firstSequence + at) as Sequence });
  await batch.write();
  await database.flushToTables();
}

/** Returns a database that has `KEYS`, and no filter of them yet. */
async function reopened(): Promise<Database> {
  const path = temporaryDirectory();
  const first = await Database.open(path, LIMITS, true);
  await write(first, KEYS, 1);
  await first.close();
  const database = await Database.open(path, LIMITS, false);
  onTestFinished(() => database.close());
  return database;
}

it('filters all keys, also those that are written meanwhile, without reading a record', async () => {
  const database = await reopened();
  const checkScan = vi.spyOn(VerifiedTables.prototype, 'checkScan');
  database.refreshKeyFilter();
  await write(database, [LATE], 1_000);
  await expect.poll(() => database.mayHold(ABSENT), { interval: 5 }).toBe(false);
  expect([...KEYS, LATE].filter((key) => !database.mayHold(key))).toEqual([]);
  expect(new Set(checkScan.mock.calls.map(([first]) => first[0]))).toEqual(new Set([KEY_PREFIX.index]));
});

it('uses no filter if the index lacks a key', async () => {
  const database = await reopened();
  await database.applyRepairs([Buffer.from(KEY_PREFIX.index + encodeKeyNumber(1))], new Map(), []);
  database.refreshKeyFilter();
  // This waits for the filter.
  await database.compactor.eraseRemoved();
  expect(database.mayHold(KEYS[0] as RecordKey)).toBe(true);
});
