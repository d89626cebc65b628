import { closeSync, fdatasyncSync, openSync, rmSync, writeSync } from 'node:fs';
import { join } from 'node:path';
import { median } from './statistics.ts';

const SYNCS = 200;
/**
 * Writes one page at increasing offsets in a file of fixed length, which is the least that a commit of a store does.
 */
const PAGE_BYTES = 4_096;

/** Returns the median time of an fdatasync after writing one page, on the disk of `directory`. */
export function measureFdatasyncMs(directory: string): number {
  const path = join(directory, 'fdatasync.probe');
  const file = openSync(path, 'w');
  const page = Buffer.alloc(PAGE_BYTES, 1);
  try {
    for (let at = 0; at < SYNCS; at++) writeSync(file, page, 0, PAGE_BYTES, at * PAGE_BYTES);
    fdatasyncSync(file);
    const tookMs = Array.from({ length: SYNCS }, (_, at) => {
      page.fill(at);
      writeSync(file, page, 0, PAGE_BYTES, at * PAGE_BYTES);
      const startedMs = performance.now();
      fdatasyncSync(file);
      return performance.now() - startedMs;
    });
    return median(tookMs);
  } finally {
    closeSync(file);
    rmSync(path);
  }
}
