import { createHash } from 'node:crypto';
import { closeSync, openSync, readFileSync, writeFileSync } from 'node:fs';
import { mkdtemp, open, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { isDeepStrictEqual } from 'node:util';
import { ClassicLevel } from 'classic-level';
import { afterEach, beforeEach, expect, it, onTestFinished } from 'vitest';
import { CorruptReadError } from '../corruption/corrupt-file.ts';
import { liveTableSpans, readManifest } from '../manifest.ts';
import { readIndex, type TableIndex, tableFileName } from '../sstable/table-file.ts';
import { type KnownTables, VerifiedTables } from './verified-tables.ts';

let directory: string;
let level: ClassicLevel<string, Buffer>;

const noise = (seed: string, bytes: number) => createHash('shake128', { outputLength: bytes }).update(seed).digest();
const flush = () => level.compactRange('', '');

/** The cache is so small that it is overwritten many times. */
function reader(known?: KnownTables): VerifiedTables {
  const describeTables = () => level.getProperty('leveldb.sstables');
  const tables = new VerifiedTables({ directory, cacheBytes: 32 * 1024, describeTables, ...known });
  tables.refreshTableList();
  return tables;
}

beforeEach(async () => {
  directory = await mkdtemp(join(tmpdir(), 'meridian-tables-'));
  level = new ClassicLevel(directory, { valueEncoding: 'buffer', blockSize: 1024, maxFileSize: 1 << 20, cacheSize: 0 });
  await level.open();
});
afterEach(async () => {
  await level.close();
  await rm(directory, { recursive: true });
});

it('finds what was written last, on all levels and while compactions delete its tables', { tags: 'ci' }, async () => {
  const keys = Array.from({ length: 1_500 }, (_none, at) => `k${'\u00e4\n'.repeat(at % 4)}${at}`);
  const written = new Map<string, Buffer | undefined>();
  const tables = reader();
  const expectWritten = () => {
    const isRight = (key: string) => isDeepStrictEqual(tables.find(key), written.get(key));
    expect(['', 'k', 'z', ...keys, ...keys.map((key) => `${key}-`)].filter((key) => !isRight(key))).toEqual([]);
  };
  for (let round = 0; round < 7; round++) {
    const batch = level.batch();
    for (let step = 0; step < 1_000; step++) {
      const dice = noise(`${round} ${step}`, 4);
      // One key has so many entries that they fill several blocks.
      const key = keys[step % 10 === 0 ? 7 : dice.readUInt16LE() % keys.length] as string;
      // The first round has several tables on one level. Some values are empty, and some are too large for the cache.
      const pattern = noise(key + step, step % 20 === 1 ? (round === 0 ? 90_000 : 3_000) : 1 + (step % 40));
      const value = dice.readUInt8(2) < 50 ? undefined : Buffer.concat(Array(dice.readUInt8(3) % 4).fill(pattern));
      written.set(key, value);
      if (value) batch.put(key, value);
      else batch.del(key);
    }
    await batch.write();
    await flush();
    tables.refreshTableList();
    if (round === 1) await level.compactRange('k', 'l');
    if (round === 1 || round === 4) expectWritten();
    await tables.checkScan('k', 'l', round % 2 === 0);
  }
  expectWritten();
  expect(level.getProperty('leveldb.sstables')).toMatch(/^ \d+:.*\n \d+:/m);
});

it('reads only the table that has a key, from the first lookup on', async () => {
  const groups = ['a', 'b\0', 'z', '\u00e4', '\u4e16', '\u{1f30d}'].map((start) => [start, `${start}1`, `${start}2`]);
  for (const keys of groups) {
    await level.batch(keys.map((key) => ({ type: 'put', key, value: Buffer.from(key) })));
    await flush();
  }
  const keyRanges = liveTableSpans(await readManifest(directory));
  expect(keyRanges.size).toBe(groups.length);
  for (const key of groups.flat()) {
    const asked = new Set<number>();
    const heldTables = {
      openTableSizes: () => new Map(),
      descriptorOf: (number: number) => void asked.add(number),
      isLikelyInPageCache: () => false,
    };
    expect(String(reader({ keyRanges, heldTables }).find(key))).toBe(key);
    expect(asked.size).toBe(1);
  }
});

const KEYS = Array.from({ length: 200 }, (_none, at) => `key-${100 + at}`);

/** Writes all keys twice, and returns the table with the newer values. */
async function newerTable() {
  for (const age of ['old', 'new']) {
    await level.batch(
      KEYS.map((key) => ({ type: 'put', key, value: Buffer.from(`${age} ${noise(key, 9).toString('hex')}`) })),
    );
    await flush();
  }
  const sizes = reader().refreshTableList();
  const number = Math.max(...sizes.keys());
  const path = join(directory, tableFileName(number));
  const bytes = readFileSync(path);
  const file = await open(path);
  const { blocks } = (await readIndex(file, bytes.length)) as TableIndex;
  await file.close();
  const flip = (at: number) => {
    bytes.writeUInt8(bytes.readUInt8(at) ^ (1 << (at % 8)), at);
    writeFileSync(path, bytes, { flag: 'r+' });
  };
  return { number, path, bytes, blocks, flip };
}

it('gives the right value or an error, whichever byte of a table is corrupt', async () => {
  const { bytes, flip } = await newerTable();
  const right = KEYS.map((key) => level.getSync(key)).join();
  let unused = 0;
  // The end of the file has its filters, its index and its footer.
  for (let at = 0; at < bytes.length; at += at < bytes.length - 600 ? 37 : 3) {
    flip(at);
    try {
      const tables = reader();
      expect(KEYS.map((key) => tables.find(key)).join()).toBe(right);
      unused += 1;
    } catch (error) {
      expect(error).toBeInstanceOf(CorruptReadError);
    }
    flip(at);
  }
  // Only the padding of the footer is never read.
  expect(unused).toBeLessThan(15);
});

it('checks the blocks of a scan, the next one in its direction, and the index', async () => {
  const { bytes, blocks, flip } = await newerTable();
  const key = `${blocks[2]?.first}-`;
  const noticed = async (at: number) => {
    const tables = reader();
    for (const one of KEYS) tables.find(one);
    flip(at);
    const checks = await Promise.allSettled([false, true].map((isReverse) => tables.checkScan(key, key, isReverse)));
    flip(at);
    return checks.map(({ status }) => (status === 'rejected' ? 'x' : '-')).join('');
  };
  const found: string[] = [];
  for (const { at } of [...blocks.slice(0, 5), { at: bytes.length - 60 }]) found.push(await noticed(at + 1));
  expect(found).toEqual(['--', '-x', 'xx', 'x-', '--', 'xx']);
});

it('does not trust what a compaction has copied from a corrupt table', async () => {
  const { number, path, bytes, flip } = await newerTable();
  const descriptor = openSync(path, 'r');
  onTestFinished(() => closeSync(descriptor));
  const tables = reader({
    heldTables: {
      isLikelyInPageCache: () => false,
      openTableSizes: () => new Map([[number, bytes.length]]),
      descriptorOf: (one) => (one === number ? descriptor : undefined),
    },
  });
  const key = KEYS[0] as string;
  const right = tables.find(key) as Buffer;
  flip(bytes.indexOf(right.subarray(-8)));
  await level.compactRange('k', 'l');
  expect(level.getSync(key)).not.toEqual(right);
  tables.refreshTableList();
  expect(() => tables.find(key)).toThrow(CorruptReadError);
  await expect(tables.checkScan(key, key, false)).rejects.toThrow(CorruptReadError);
});
