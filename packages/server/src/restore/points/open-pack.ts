import { segmentCovers } from '@meridian/core/protocol/backup-names';
import { readSegmentsInOrder } from '../../node/backup/concurrent-requests.ts';
import type { Segment } from '../../node/backup/listing.ts';
import { type StoredSegment, unpackSegments } from '../../node/backup/pack-file.ts';
import type { BackupTarget } from '../../ports/backup-target.ts';

/*
 * Opens packs. A pack is an archive of several small backup objects (*segments*). The type `Segment` describes
 * both. In a pack, the field `pack` is set, and `pack.segments` is the number of its segments (*members*).
 * A pack's *originals* are the separate objects within its range of sequences and times. The node normally deletes them
 * after packing. They remain if it may not delete them, or has found the pack corrupt, and then replace corrupt parts
 * of the pack. If two nodes of a shared store wrote concurrently, an original may never have been in the pack.
 */

/**
 * A pack's segments, in order. `stored` has the pack's bytes, if it still exists. Segments that the pack has lost, or
 * never had, are taken from its originals.
 * @throws BackupTargetError
 */
export async function openPack(
  target: BackupTarget,
  pack: Segment,
  stored: Uint8Array | undefined,
): Promise<readonly StoredSegment[]> {
  const { originals } = pack;
  const members = stored ? unpackSegments({ ...pack, stored }) : [];
  if (!originals) return members;
  const hasAllMembers = members.length === pack.pack?.segments;
  const memberEnds = new Set(members.map(endKeyOf));
  const originalsToRead = hasAllMembers
    ? originals.filter((original) => !memberEnds.has(endKeyOf(original)))
    : originals;
  const all = [...(await readStoredSegments(target, originalsToRead)), ...members];
  return [...new Map(all.map((member) => [member.object.name, { ...member, originals }])).values()].sort((a, b) =>
    a.object.name < b.object.name ? -1 : 1,
  );
}

/** Identifies a segment by its last sequence and its time. A pack gets the same string as its last segment. */
const endKeyOf = ({ upTo, atMs }: Segment): string => `${upTo} ${atMs}`;

/**
 * Reads the duplicates of a packed segment from the pack's originals, to replace a corrupt one.
 * @throws BackupTargetError
 */
export async function readSegmentDuplicates(target: BackupTarget, segment: Segment): Promise<readonly StoredSegment[]> {
  const coveringOriginals = segment.originals?.filter((original) => segmentCovers(original, segment)) ?? [];
  return (await readStoredSegments(target, coveringOriginals)).filter(
    ({ object }) => object.name === segment.object.name,
  );
}

async function readStoredSegments(
  target: BackupTarget,
  objects: readonly Segment[],
): Promise<readonly StoredSegment[]> {
  const found: (readonly StoredSegment[])[] = [];
  for await (const [segment, stored] of readSegmentsInOrder(target, objects))
    if (stored) found.push(segment.pack ? unpackSegments({ ...segment, stored }) : [{ ...segment, stored }]);
  return found.flat();
}
