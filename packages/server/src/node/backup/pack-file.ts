import { folderOf, parseSegmentName } from '@meridian/core/protocol/backup-names';
import { createTar } from 'nanotar';
import type { Segment } from './listing.ts';

/* A pack is a plain tar file of segments as they were stored. So a node needs no secret key to make one, and `tar` can take it apart. */

const BLOCK_BYTES = 512;
/** A header begins with the name of its file. It has the size in octal digits. */
const [NAME_BYTES, SIZE_FROM, SIZE_TO] = [100, 124, 136];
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
  const directory = folderOf(pack);
  return filesIn(pack.stored).flatMap(({ name: file, data }) => {
    const name = parseSegmentName(directory + file);
    return name ? [Object.assign(name, { object: { name: directory + file, bytes: data.length }, stored: data })] : [];
  });
}

/** Whether a pack has all its segments and nothing else. One that has not would make the rest of a larger pack unreadable. */
export function isIntact(pack: StoredSegment): boolean {
  const segments = segmentsOfPack(pack);
  const bytes = segments.reduce((sum, segment) => sum + bytesInPack(segment), END_BYTES);
  return segments.length === pack.pack?.segments && bytes === pack.stored.length;
}

/**
 * Reads the names and sizes in the headers, up to the first damaged one. The library's reader takes longer for a header than zstd for a
 * small segment, and returns nothing at all of a pack that was cut short.
 */
function filesIn(pack: Uint8Array): readonly { readonly name: string; readonly data: Uint8Array }[] {
  const bytes = Buffer.from(pack.buffer, pack.byteOffset, pack.length);
  const files = [];
  for (let at = 0; at + BLOCK_BYTES <= bytes.length; ) {
    const [name = ''] = bytes.toString('latin1', at, at + NAME_BYTES).split('\0', 1);
    const size = Number.parseInt(bytes.toString('latin1', at + SIZE_FROM, at + SIZE_TO), 8);
    at += BLOCK_BYTES;
    if (name === '' || !(size > 0 && at + size <= bytes.length)) break;
    files.push({ name, data: pack.subarray(at, at + size) });
    at += BLOCK_BYTES * Math.ceil(size / BLOCK_BYTES);
  }
  return files;
}
