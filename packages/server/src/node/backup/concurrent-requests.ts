// Reads and removes the objects of a backup target (a directory or bucket) with concurrent requests.

import { type BackupTarget, BackupTargetError } from '../../ports/backup-target.ts';
import type { Segment } from './listing.ts';

/* A request to a bucket takes about 30 ms, however small its object is, so many requests are sent concurrently. */

const REQUESTS_MAX = 32;
const BYTES_AHEAD_MAX = 32 * 1024 * 1024;

/**
 * Yields each segment (backup file) in order with its stored bytes, which are `undefined` if the object no longer
 * exists.
 * @throws BackupTargetError
 */
export async function* readSegmentsInOrder(
  target: BackupTarget,
  segments: readonly Segment[],
): AsyncGenerator<readonly [Segment, Uint8Array | undefined]> {
  const prefetched: Promise<Uint8Array | undefined>[] = [];
  let [requestedCount, bytesAhead] = [0, 0];
  for (const segment of segments) {
    for (
      ;
      requestedCount < segments.length && prefetched.length < REQUESTS_MAX && bytesAhead < BYTES_AHEAD_MAX;
      requestedCount++
    ) {
      const next = segments[requestedCount] as Segment;
      // A segment that was extracted from an archive already has its bytes, in `stored`.
      const reading = next.stored ? Promise.resolve(next.stored) : readIfExists(target, next.object.name);
      // Avoid an unhandled rejection. The error is thrown when this read is awaited.
      reading.catch(() => undefined);
      prefetched.push(reading);
      bytesAhead += next.object.bytes;
    }
    yield [segment, await prefetched.shift()];
    bytesAhead -= segment.object.bytes;
  }
}

/** @throws BackupTargetError other than NOT_FOUND */
export function readIfExists(target: BackupTarget, name: string): Promise<Uint8Array | undefined> {
  return target.read(name).catch((error: unknown) => {
    if (error instanceof BackupTargetError && error.problem === 'NOT_FOUND') return undefined;
    throw error;
  });
}

/**
 * Removes objects in groups, in the given order. `beforeGroup` can abort the work by throwing.
 * @throws BackupTargetError
 */
export async function removeAll(
  target: BackupTarget,
  names: readonly string[],
  beforeGroup: (removed: number) => void,
): Promise<void> {
  for (let at = 0; at < names.length; at += REQUESTS_MAX) {
    beforeGroup(at);
    await Promise.all(names.slice(at, at + REQUESTS_MAX).map((name) => target.remove(name)));
  }
}
