// Measures the machine's disk sync latency and the process's open files.

import { open, readdir, readFile, rm } from 'node:fs/promises';
import { join } from 'node:path';

const SYNCS = 5;
const PAGE = new Uint8Array(4096);

/** Times a few syncs of a temporary file in this directory, and returns the median. Returns `null` if the directory is not writable. */
export async function measureDiskSyncMs(directory: string): Promise<number | null> {
  const path = join(directory, 'sync-test');
  const file = await open(path, 'w', 0o600).catch(() => undefined);
  if (!file) return null;
  try {
    const times: number[] = [];
    while (times.length < SYNCS) {
      const startedAtMs = performance.now();
      await file.write(PAGE, 0, PAGE.length, 0);
      await file.datasync();
      times.push(performance.now() - startedAtMs);
    }
    return Math.round(100 * (times.sort((one, other) => one - other)[SYNCS >> 1] as number)) / 100;
  } catch {
    return null;
  } finally {
    await file.close();
    await rm(path, { force: true });
  }
}

/** The number of open files and their limit. Only Linux reports them. */
export async function openFileStats(): Promise<{
  readonly openFiles: number | null;
  readonly openFilesMax: number | null;
}> {
  const [files, limits] = await Promise.all([
    readdir('/proc/self/fd').catch(() => undefined),
    readFile('/proc/self/limits', 'utf8').catch(() => ''),
  ]);
  const limit = /^Max open files +(\d+)/m.exec(limits)?.[1];
  return { openFiles: files?.length ?? null, openFilesMax: limit === undefined ? null : Number(limit) };
}
