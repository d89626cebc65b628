import { folderOf, parseSegmentName } from '@meridian/core/wire/backup-names';
import { createTar, type ParsedTarFileItem, parseTar } from 'nanotar';
import type { Segment } from './listing.ts';

/* A pack is a plain tar file of segments as they were stored. So a node needs no secret key to make one, and `tar` can take it apart. */

const BLOCK_BYTES = 512;
/** Two empty blocks end a tar file. */
const END_BYTES = 2 * BLOCK_BYTES;

export type StoredSegment = Segment & { readonly stored: Uint8Array };

/** The room that a segment, or all segments of a smaller pack, take in a pack. */
export function bytesInPack({ object, pack }: Segment): number {
  return pack ? object.bytes - END_BYTES : BLOCK_BYTES * (1 + Math.ceil(object.bytes / BLOCK_BYTES));
}

/** The blocks that stand for a segment in a pack, or for all segments of a smaller pack. */
export function blocksOf(segment: StoredSegment): Uint8Array {
  const { object, stored, pack, atMs } = segment;
  const name = object.name.slice(folderOf(segment).length);
  const file = pack ? stored : createTar([{ name, data: stored, attrs: { mtime: atMs, mode: '600' } }]);
  return file.subarray(0, bytesInPack(segment));
}

export function packOf(blocks: readonly Uint8Array[]): Uint8Array {
  return Buffer.concat([...blocks, new Uint8Array(END_BYTES)]);
}

/** The segments in a pack. If the pack is damaged, these are fewer than its name says. */
export function segmentsOfPack(pack: StoredSegment): readonly StoredSegment[] {
  const folder = folderOf(pack);
  return filesIn(pack.stored).flatMap(({ name: file, data }) => {
    const name = parseSegmentName(folder + file);
    return name && data ? [{ ...name, object: { name: folder + file, bytes: data.length }, stored: data }] : [];
  });
}

/** Whether a pack has all its segments and nothing else. One that has not would make the rest of a larger pack unreadable. */
export function isIntact(pack: StoredSegment): boolean {
  const segments = segmentsOfPack(pack);
  const bytes = segments.reduce((sum, segment) => sum + bytesInPack(segment), END_BYTES);
  return segments.length === pack.pack?.segments && bytes === pack.stored.length;
}

function filesIn(bytes: Uint8Array): readonly ParsedTarFileItem[] {
  try {
    // The library reads the whole buffer of an array, so it gets a copy.
    return parseTar(new Uint8Array(bytes));
  } catch (error) {
    // A damaged header may name a size beyond the end of the file.
    if (error instanceof RangeError) return [];
    throw error;
  }
}
