import { chainDirectoryOf, parseSegmentName } from '@meridian/core/protocol/backup-names';
import { createTar } from 'nanotar';
import type { Segment } from './listing.ts';

/*
 * Builds and parses *packs*. A pack is a plain tar file of backup segments (files of rows), exactly as they are stored,
 * which may be encrypted. So a node needs no secret key to create a pack, and `tar` can extract it.
 */

const BLOCK_BYTES = 512;
/** A tar header starts with the file name, and contains the size in octal digits. */
const [NAME_BYTES, SIZE_FROM, SIZE_TO] = [100, 124, 136];
/** Two empty blocks end a tar file. */
const END_BYTES = 2 * BLOCK_BYTES;

/** A segment, or a pack if `pack` is set, with its bytes as they are stored in the backup. */
export type StoredSegment = Segment & { readonly stored: Uint8Array };

/** The space that a segment, or all segments of a smaller pack, take in a pack. */
export function bytesInPack({ object, pack }: Segment): number {
  return pack ? object.bytes - END_BYTES : BLOCK_BYTES * (1 + Math.ceil(object.bytes / BLOCK_BYTES));
}

/** The tar blocks that represent a segment, or all segments of a smaller pack, in a pack. */
export function toTarBlocks(segment: StoredSegment): Uint8Array {
  const { object, stored, pack, atMs } = segment;
  const name = object.name.slice(chainDirectoryOf(segment).length);
  const file = pack ? stored : createTar([{ name, data: stored, attrs: { mtime: atMs, mode: '600' } }]);
  return file.subarray(0, bytesInPack(segment));
}

export function buildPack(blocks: readonly Uint8Array[]): Uint8Array {
  return Buffer.concat([...blocks, new Uint8Array(END_BYTES)]);
}

/** The segments in a pack. If the pack is corrupt, there are fewer than its name states. */
export function unpackSegments(pack: StoredSegment): readonly StoredSegment[] {
  const directory = chainDirectoryOf(pack);
  return parseTarFiles(pack.stored).flatMap(({ name: file, data }) => {
    const name = parseSegmentName(directory + file);
    return name ? [Object.assign(name, { object: { name: directory + file, bytes: data.length }, stored: data })] : [];
  });
}

/** Whether a pack contains all its segments and nothing else. Otherwise it would make the rest of a larger pack unreadable. */
export function isPackIntact(pack: StoredSegment): boolean {
  const segments = unpackSegments(pack);
  const bytes = segments.reduce((sum, segment) => sum + bytesInPack(segment), END_BYTES);
  return segments.length === pack.pack?.segments && bytes === pack.stored.length;
}

/**
 * Parses the names and sizes in the tar headers, up to the first corrupt header. The library's reader takes longer for a
 * header than zstd takes for a small segment, and returns nothing at all for a truncated pack.
 */
function parseTarFiles(pack: Uint8Array): readonly { readonly name: string; readonly data: Uint8Array }[] {
  const bytes = Buffer.from(pack.buffer, pack.byteOffset, pack.length);
  const files = [];
  for (let at = 0; at + BLOCK_BYTES <= bytes.length;) {
    const [name = ''] = bytes.toString('latin1', at, at + NAME_BYTES).split('\0', 1);
    const size = Number.parseInt(bytes.toString('latin1', at + SIZE_FROM, at + SIZE_TO), 8);
    at += BLOCK_BYTES;
    if (name === '' || !(size > 0 && at + size <= bytes.length)) break;
    files.push({ name, data: pack.subarray(at, at + size) });
    at += BLOCK_BYTES * Math.ceil(size / BLOCK_BYTES);
  }
  return files;
}
