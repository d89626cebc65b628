import { readdir, readFile, writeFile } from 'node:fs/promises';
import { join } from 'node:path';

const SECTOR_BYTES = 4_096;

/** Overwrites a sector in the largest table of an embedded store, at this share of its length. Returns the name of the file. */
export async function zeroSector(storeDirectory: string, share = 0.6): Promise<string> {
  const rows = join(storeDirectory, 'leveldb', 'rows');
  const names = (await readdir(rows)).filter((name) => name.endsWith('.ldb'));
  const tables = await Promise.all(names.map(async (name) => ({ name, bytes: await readFile(join(rows, name)) })));
  const { name, bytes } = tables.reduce((one, other) => (other.bytes.length > one.bytes.length ? other : one));
  const at = Math.floor((share * bytes.length) / SECTOR_BYTES) * SECTOR_BYTES;
  await writeFile(join(rows, name), bytes.fill(0, at, at + SECTOR_BYTES), { flag: 'r+' });
  return name;
}
