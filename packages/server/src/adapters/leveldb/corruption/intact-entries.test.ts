import { createHash } from 'node:crypto';
import { readdirSync, statSync } from 'node:fs';
import { mkdtemp, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { ClassicLevel } from 'classic-level';
import { expect, it, onTestFinished } from 'vitest';
import { requireLinux } from '../../../../../../test/support/requirements.ts';
import { temporaryDirectory } from '../../temporary-directory.testing.ts';
import { ALL_KEYS } from '../sstable/table-file.ts';
import { readIntactEntries } from './intact-entries.ts';
import { surveyCorruption } from './survey.ts';

/** Bytes that cannot be compressed, and then a long repetition. */
function bytesFor(seed: string, length: number): Buffer {
  const noise = createHash('shake128', { outputLength: length }).update(seed).digest();
  return Buffer.concat([noise, Buffer.from(seed.repeat(length % 90)), noise.subarray(0, 40)]);
}

it('reads the same from overlapping tables as LevelDB does', async () => {
  const path = await mkdtemp(join(tmpdir(), 'meridian-entries-'));
  onTestFinished(() => rm(path, { recursive: true }));
  const level = new ClassicLevel<string, Buffer>(path, { valueEncoding: 'buffer' });
  // Each opening turns the log into a table. Three are too few for a compaction.
  for (const step of [1, 3, 7]) {
    await level.open();
    const batch = level.batch();
    for (let at = step * 10; at < 400; at += step) {
      if (at % (step + 4) === 0) batch.del(`key-${at}`);
      else batch.put(`key-${at}`, bytesFor(`${step}/${at}`, at === 333 ? 70_000 : at));
    }
    await batch.write();
    await level.close();
  }
  await level.open();
  const expected = (await level.iterator().all()).map(([key, value]) => [key, value.toString('base64')]);
  await level.close();
  const { tables, corruptNames } = await surveyCorruption(path, []);
  expect([tables.length, corruptNames]).toEqual([3, []]);
  const found: string[][] = [];
  for await (const { key, value } of readIntactEntries(tables, ALL_KEYS)) found.push([key, value.toString('base64')]);
  expect(found).toEqual(expected);
});

function isOpen(path: string): boolean {
  const { dev, ino } = statSync(path);
  return readdirSync('/proc/self/fd').some((descriptor) => {
    const file = statSync(`/proc/self/fd/${descriptor}`, { throwIfNoEntry: false });
    return file?.dev === dev && file.ino === ino;
  });
}

it('closes its tables if the reader stops early', async () => {
  requireLinux('/proc');
  const level = new ClassicLevel(temporaryDirectory());
  for (const key of ['a', 'b']) await level.put(key, 'value');
  await level.compactRange('a', 'b');
  await level.close();
  const { tables } = await surveyCorruption(level.location, []);
  const entries = readIntactEntries(tables, ALL_KEYS);
  await entries.next();
  expect(tables.map(({ path }) => isOpen(path))).toEqual([true]);
  await entries.return(undefined);
  expect(tables.map(({ path }) => isOpen(path))).toEqual([false]);
});

it('reports a table whose index has become unreadable since the survey', async () => {
  const level = new ClassicLevel(temporaryDirectory());
  await level.put('a', 'value');
  await level.compactRange('a', 'b');
  await level.close();
  const { tables } = await surveyCorruption(level.location, []);
  for (const { path, bytes } of tables) await writeFile(path, Buffer.alloc(bytes));
  await expect(readIntactEntries(tables, ALL_KEYS).next()).rejects.toThrow(/are damaged: \d+\.ldb$/);
});
