import { execFileSync } from 'node:child_process';
import { readFileSync, statSync } from 'node:fs';

/** Linux counts in sectors of this size, whatever the device has. */
const SECTOR_BYTES = 512;
const WRITTEN_SECTORS_AT = 6;

/**
 * The bytes that all processes have written to the device of a directory, or `undefined` if the system names no such device. The
 * `write_bytes` of a process would be too high: it counts each unit of the page cache that a write touches, which can be a megabyte for a
 * few bytes.
 */
export function deviceBytesWritten(directory: string): number | undefined {
  const { dev } = statSync(directory);
  const [major, minor] = [(dev >>> 8) & 0xfff, (dev & 0xff) | ((dev >>> 12) & 0xfff00)];
  try {
    execFileSync('sync', ['-f', directory], { stdio: 'ignore' });
    const fields = readFileSync(`/sys/dev/block/${major}:${minor}/stat`, 'utf8').trim().split(/\s+/);
    return SECTOR_BYTES * Number(fields[WRITTEN_SECTORS_AT]);
  } catch {
    return undefined;
  }
}
