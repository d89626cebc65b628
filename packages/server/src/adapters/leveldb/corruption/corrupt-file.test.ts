import { randomBytes } from 'node:crypto';
import { open, readdir } from 'node:fs/promises';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { temporaryDirectory } from '../../temporary-directory.testing.ts';
import { LevelHandle } from '../level-handle.ts';
import { findTableCorruption } from './corrupt-file.ts';

/** Has LevelDB write a table with one random value, and returns its path. */
async function randomTable(bytes: number): Promise<string> {
  const directory = temporaryDirectory();
  const level = await LevelHandle.open(directory, {});
  await level.put('a', randomBytes(bytes));
  await level.compact('a', 'b');
  await level.close();
  return join(directory, (await readdir(directory)).find((name) => name.endsWith('.ldb')) as string);
}

async function corruptionIn(path: string) {
  await using file = await open(path);
  return await findTableCorruption(path, file, (await file.stat()).size);
}

it('checks that run at the same time do not read into the same buffer', async () => {
  const tables = await Promise.all([5_000, 8_000].map(randomTable));
  for (let round = 0; round < 3; round++)
    expect((await Promise.all([...tables, ...tables, ...tables].map(corruptionIn))).filter(Boolean)).toEqual([]);
});
